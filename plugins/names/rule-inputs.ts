/** Inputs of a host's packet filter rules. */
import type { HostId } from '../../crdt/ids.ts';
import type { FixedPort } from '../api.ts';
import type { Target } from './balance.ts';
import type { NameServers } from './name-servers.ts';
import type { UsableRoute } from './usable-routes.ts';

/** On which local containers are. */
export interface Bridge {
  readonly name: string;
  /** E.g. '172.30.1.0/24'. */
  readonly subnet: string;
  /** Somebody else lets its containers out. */
  readonly isLetOut: boolean;
}

/** A port under a number that its service chose. */
export interface OpenPort {
  readonly route: UsableRoute;
  readonly fixed: FixedPort;
  /** See `openKey`; no two open ports have the same. */
  readonly key: string;
  /** Never empty. */
  readonly ways: readonly Target[];
}

export interface RuleInputs {
  readonly hostId: HostId;
  readonly virtualAddress: string;
  readonly advertise: string;
  /** See `usableRoutes`: checked, sorted, no number twice. */
  readonly routes: readonly UsableRoute[];
  /**
   * False when the advertised address is on no interface (behind a one-to-one translation, as in clouds): then what
   * arrives has another address of this host.
   */
  readonly isAdvertiseLocal: boolean;
  readonly bridges: readonly Bridge[];
  /** Networks of the engine that have no way out. Absent: none. */
  readonly closed?: readonly Pick<Bridge, 'name' | 'subnet'>[];
  /** Bridges of project networks for which the engine's rules are gone. Absent: none. */
  readonly projectBridges?: readonly string[];
  /** Numbers that another program listens on here, as 'tcp/20001': left out of what arrives from outside. */
  readonly taken: ReadonlySet<string>;
  /** False where the kernel's settings are read-only: nothing of 127.0.0.1 can be led to a container. */
  readonly isLoopbackLed: boolean;
  /** Fixed ports that are open here. */
  readonly open: readonly OpenPort[];
  /** Containers may still ask the former ones. */
  readonly nameServers: Pick<NameServers, 'now' | 'former'>;
}
