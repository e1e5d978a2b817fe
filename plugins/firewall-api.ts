/** The part of a host's desired view that says who may come in. A leaf, like `api.ts`. */
import type { FirewallPolicy, PortRange } from '../crdt/firewall-settings.ts';
import type { HostId } from '../crdt/ids.ts';

export interface DesiredFirewall {
  readonly policy: FirewallPolicy;
  /** Where members reach this host. */
  readonly advertise: string;
  /** Of the whole cluster, this host too. Sorted by id. */
  readonly members: readonly FirewallMember[];
  /** Lists of hosts that rules name by their place here. The first has all members. */
  readonly groups: readonly (readonly HostId[])[];
  /** Ports that Trellis has opened on this host. Of two for one port at one address the first counts. */
  readonly rules: readonly DesiredRule[];
  /** Addresses to which the names of services lead: they are for this host and its containers alone. */
  readonly serviceAddresses: readonly string[];
  /** Absent: every container reaches every service. */
  readonly inside?: DesiredInside;
  /** Operators' words on other ports of this host, one for each range. They count under `closed`. */
  readonly hostPorts: readonly DesiredHostPort[];
}

export interface FirewallMember {
  readonly host: HostId;
  readonly name: string;
  /** By its own word; none: it has not been heard in this run of the daemon. */
  readonly addresses: readonly string[];
}

export interface DesiredRule {
  readonly kind: 'number' | 'fixed' | 'site';
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** The only address at which it is open. Absent: all of the host. */
  readonly at?: string;
  /** Absent: everybody is let in. */
  readonly from?: { readonly group: number; readonly networks: readonly string[] };
  /** For people: 'shop/http, for balancers h1, h2'. Never part of a rule's text. */
  readonly askedBy: string;
}

/** The caller's end: which containers of this host may reach which service. */
export interface DesiredInside {
  /** Services of the instances on this host, by instance. */
  readonly instances: Readonly<Record<string, string>>;
  readonly callees: readonly DesiredCallee[];
}

export interface DesiredCallee {
  readonly service: string;
  readonly portName: string;
  readonly protocol: 'tcp' | 'udp';
  /** Absent: the number is also its fixed port, which is open as the service says. */
  readonly number?: number;
  /** Port inside its containers, and at `address`. */
  readonly container: number;
  /** The service's own. Absent: it has none. */
  readonly address?: string;
  /** Services on this host that may use the port. */
  readonly callers: readonly string[];
}

export interface DesiredHostPort extends PortRange {
  /** True: everybody. False: struck out. */
  readonly from: boolean | readonly string[];
  /** For people: 'allowed for role web'. */
  readonly askedBy: string;
}
