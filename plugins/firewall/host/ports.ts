/**
 * What the firewall plugin needs from the rest of the daemon. Everything except `knock` is called every second and must
 * be cheap.
 */
import { z } from 'zod';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostState } from './policy.ts';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { orNull, listOf, recordOf } from '../../../crdt/shapes.ts';

/** See `witness.ts`. */
export const firewallTopic = defineFact(
  'firewall',
  z.object({
    /** The host's unconfirmed rules, and the members that it asks to test them. */
    trial: orNull(z.object({ id: z.string().regex(/^\w{1,32}$/), asks: listOf(z.string()) })),
    /** The ID of the trial that the host has tested, for each host that it has reached. */
    reached: recordOf(z.string()),
  }),
);

export interface Peer {
  readonly host: HostId;
  readonly isAlive: boolean;
  /** The IP addresses that the other host's connections currently come from. */
  readonly seenAt: readonly string[];
}

export interface FirewallPorts {
  peers(): readonly Peer[];
  /** Returns the firewall status that each of the other hosts last published. */
  said(): readonly { readonly host: HostId; readonly fact: FactOf<typeof firewallTopic> }[];
  /** Opens a new connection to a member's daemon, and returns whether it succeeded. Never rejects. */
  knock(host: HostId): Promise<boolean>;
  /** Returns the TCP ports on which the Trellis processes on this machine listen. */
  ownPorts(): readonly number[];
  /** Returns the bridges of shared container networks, or null until the engine has reported them. */
  sharedBridges(): readonly string[] | null;
  /** Returns the addresses of the hosts of all environments. */
  clusterAddresses?(): readonly string[];
  containers(): HostState['containers'];
}
