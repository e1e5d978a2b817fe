/** A host's desired floating addresses, and the status that it publishes about them. */
import { z } from 'zod';
import { defineFact } from '../../../crdt/facts/topic.ts';
import {
  flagOrFalse,
  numberOrZero,
  textOrEmpty,
  listOf,
  recordOf,
  type Parsed,
} from '../../../crdt/shapes.ts';

export const addressesMax = 32;

export interface DesiredAddress {
  readonly address: string;
  readonly hook: string | null;
  readonly routerId: number;
  readonly priority: number;
  /** This host's own address of the same family, or null if it has none. */
  readonly source: string | null;
  readonly peers: readonly string[];
  /** The units that must run for this host to hold the address. Empty if no other host could take over. */
  readonly needs: readonly string[];
  /** Whether this host is drained and another can take over. */
  readonly isDrained: boolean;
  /**
   * Whether another online host reports that it holds the address. A `senior` host takes precedence, and made its report
   * after this host's takeover. An earlier report may be the last one of a host that has just failed.
   */
  readonly rival: 'none' | 'other' | 'senior';
  /** Changes whenever another host has taken the address. */
  readonly takeovers: string;
}

declare module '../../api.ts' {
  interface DesiredView {
    /** The floating addresses of this host's roles. Omitted if there are none. */
    readonly floating?: readonly DesiredAddress[];
  }
}

const status = z.object({
  /** Whether keepalived runs with this address. */
  isReady: flagOrFalse,
  isHeld: flagOrFalse,
  /** When the host last took the address, or 0. */
  takenAtMs: numberOrZero,
  /** The other hosts' takeovers that this host knows of. */
  takeovers: textOrEmpty,
  /** The units that are running on the host. */
  running: listOf(z.string()),
  /** Why the host cannot hold the address, or ''. */
  reason: textOrEmpty.transform((text) => text.slice(0, 400)),
});

export type AddressStatus = Parsed<typeof status>;
export const unreported: AddressStatus = status.parse({});

export const addressTopic = defineFact('address', recordOf(status));
