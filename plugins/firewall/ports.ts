/** Questions of the firewall to the rest of the daemon. All but `knock` are asked every second, and must be cheap. */
import type { HostId } from '../../crdt/ids.ts';
import type { Surroundings } from './policy.ts';

export interface Peer {
  readonly host: HostId;
  readonly isAlive: boolean;
  /** Addresses from which its connections come now. */
  readonly seenAt: readonly string[];
}

export interface FirewallPorts {
  /** The other members of the cluster. */
  peers(): readonly Peer[];
  /** Facts of this plugin on other members. */
  said(): readonly { readonly host: HostId; readonly fact: unknown }[];
  /** Opens a new connection to the daemon of a member. Never rejects. */
  knock(host: HostId): Promise<boolean>;
  /** TCP ports of the daemons on this machine, with their guards and APIs. */
  ownPorts(): readonly number[];
  /** Of the networks that containers of ours share; null: the engine has not said yet. */
  sharedBridges(): readonly string[] | null;
  containers(): Surroundings['containers'];
}
