/** The inputs from which a host's iptables rules are generated. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Target } from './balance.ts';
import type { NameServers } from './name-servers.ts';
import type { UsableRoute, OtherPorts } from './usable-routes.ts';
import type { FixedPort } from '../../routes-api.ts';

export interface Bridge {
  readonly name: string;
  /** The bridge's subnet, such as '172.30.1.0/24'. */
  readonly subnet: string;
  /** True if non-Trellis rules already allow outgoing traffic from its containers. */
  readonly isLetOut: boolean;
}

export interface OpenPort {
  readonly route: UsableRoute;
  readonly fixed: FixedPort;
  /** The port's unique key. See `openKey`. */
  readonly key: string;
  /** The targets that the port is forwarded to. There is at least one. */
  readonly targets: readonly Target[];
}

export interface RuleInputs {
  readonly hostId: HostId;
  readonly virtualAddress: string;
  readonly advertise: string;
  /** The validated and sorted routes, with unique port numbers. See `usableRoutes`. */
  readonly routes: readonly UsableRoute[];
  readonly otherPorts?: readonly OtherPorts[];
  /** This host's address in the private network. */
  readonly tunnel?: string | undefined;
  /**
   * False if no interface has the advertised address (behind 1:1 NAT, as in clouds). Traffic then arrives on a
   * different local address.
   */
  readonly isAdvertiseLocal: boolean;
  readonly bridges: readonly Bridge[];
  /** Docker's internal networks, which have no external access. */
  readonly closed?: readonly Pick<Bridge, 'name' | 'subnet'>[];
  /** The bridges of project networks for which Docker's own iptables rules are missing. */
  readonly projectBridges?: readonly string[];
  /** Ports that another program listens on, such as 'tcp/20001'. Inbound traffic to them is not forwarded. */
  readonly taken: ReadonlySet<string>;
  /** Whether traffic to 127.0.0.1 can be forwarded to containers. False if sysctls are read-only. */
  readonly isLoopbackLed: boolean;
  readonly open: readonly OpenPort[];
  /** The host's current DNS servers, and the previous ones that containers may still use. */
  readonly nameServers: Pick<NameServers, 'now' | 'former'>;
}

/** Rules for each of the main chains, in order. */
export type ChainRules = Readonly<Record<'nat' | 'post' | 'forward', readonly string[]>>;
