/** A host's desired servers, and the status that it publishes about them. */
import { z } from 'zod';
import type { ServerKind, Upstream } from '../schema.ts';
import { defineFact } from '../../../crdt/facts/topic.ts';
import { optional, textOrEmpty, type Parsed } from '../../../crdt/shapes.ts';

/** Contains only validated addresses and host names. */
export interface DesiredServer {
  readonly upstream: readonly Upstream[];
  /** This host's advertised address and the role's floating address. */
  readonly listen: readonly string[];
  /** The addresses of the role's other hosts. */
  readonly peers: readonly string[];
  /** All addresses of the environment's hosts. */
  readonly clients: readonly string[];
}

export interface DesiredServers {
  readonly runs: Partial<Record<ServerKind, DesiredServer>>;
  /** The servers that this host must use. */
  readonly uses: Partial<Record<ServerKind, readonly string[]>>;
  /** Whether the DNS servers know only the environment's own names. */
  readonly isDnsInternal: boolean;
  /** Whether the DNS role has hosts, but none of them reports a running server. */
  readonly isDnsPending: boolean;
  readonly records: readonly { readonly name: string; readonly address: string }[];
  /** Identifies the settings, so that a command can wait until a host has applied them. */
  readonly version: string;
}

declare module '../../api.ts' {
  interface DesiredView {
    /** Omitted if the environment has no settings for DNS, time or mail. */
    readonly servers?: DesiredServers;
  }
}

const status = z.object({
  state: z.enum(['installing', 'starting', 'running', 'failed']).catch('starting'),
  reason: textOrEmpty.transform((text) => text.slice(0, 400)),
});
const server = optional(status);

export type ServerStatus = Parsed<typeof status>;
export const serversTopic = defineFact(
  'servers',
  z.object({ dns: server, time: server, mail: server, version: textOrEmpty }),
);
