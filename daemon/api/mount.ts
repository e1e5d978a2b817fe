/** Lets a plugin serve a protocol of its own on the HTTPS listener. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PluginKey } from '../../plugins/api.ts';
import type { Bus } from '../operations/bus.ts';

export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly address: string;
  readonly bus: Pick<Bus, 'run' | 'authorize'>;
  /** Counts a login toward the request limits. Throws RATE_LIMITED. */
  countLogin(this: void): void;
  /** Gives an authenticated client more time to send the request's body. */
  allowUpload(): void;
}

/** Authenticates and answers a request. */
export type Mount = (exchange: Exchange) => Promise<void>;

/** The key in `HostPart.services` for all paths that start with this segment. */
export function mountKey(segment: string): PluginKey<Mount> {
  return `/${segment}`;
}
