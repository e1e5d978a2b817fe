/** The part of a host's desired state that defines who may connect to it. Like `api.ts`, this file imports only types. */
import type { FirewallPolicy, PortSetting } from './settings.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { OutgoingLimits } from './outgoing.ts';

export interface DesiredFirewall {
  /** Under `off`, only the rules of isolated projects and of sites are listed, and they apply only if `inside` is set. */
  readonly policy: FirewallPolicy;
  /** The address at which other cluster members reach this host. */
  readonly advertise: string;
  /** All hosts of the environment, including this host, sorted by ID. */
  readonly members: readonly FirewallMember[];
  /** Groups of hosts that rules refer to by index. The first group contains all members. */
  readonly groups: readonly (readonly HostId[])[];
  /** The ports that Trellis has opened on this host. If two rules have the same port and address, the first wins. */
  readonly rules: readonly DesiredRule[];
  /** The addresses that service names resolve to. Only this host and its containers may use them. */
  readonly serviceAddresses: readonly string[];
  /** Restrictions on traffic between services. If omitted, every container can reach every service. */
  readonly inside?: DesiredInside;
  /**
   * The operator's rules for ports on this host that Trellis did not open, one per port range. They apply under the
   * `closed` firewall policy.
   */
  readonly hostPorts: readonly DesiredHostPort[];
  readonly tunnel?: FirewallTunnel;
  /** Omitted if this host may connect anywhere. */
  readonly outgoing?: {
    readonly limits: OutgoingLimits;
    readonly exceptions: readonly Destination[];
  };
}

/** This host's end of the private network. */
export interface FirewallTunnel {
  readonly link: string;
  readonly address: string;
  /** Whether cluster ports refuse new connections from outside the tunnel. */
  readonly isRequired: boolean;
  /** The group of hosts that may use each alias of a local service. By default all members may. */
  readonly aliases: Readonly<Record<string, number>>;
}

/** A server that stays reachable when outgoing traffic is restricted. */
export interface Destination {
  /** An IP address or a host name. Names can resolve to any address, so they open the port for all destinations. */
  readonly host: string;
  /** If omitted, all traffic to the address passes. */
  readonly port?: number;
  /** Set if containers may connect too. */
  readonly isShared?: true;
}

export interface FirewallMember {
  readonly host: HostId;
  readonly name: string;
  /** The addresses that the member reports for itself. Empty if it has not been heard from since the daemon started. */
  readonly addresses: readonly string[];
}

export interface DesiredRule {
  readonly kind: 'number' | 'fixed' | 'site';
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** The only address on which the port is open. If omitted, it is open on all of the host's addresses. */
  readonly at?: string;
  /** The hosts and networks that may connect. If omitted, anyone may. */
  readonly from?: { readonly group: number; readonly networks: readonly string[] };
  /** Why the rule exists, for display, such as 'shop/http, for balancers h1, h2'. It is never part of the nftables text. */
  readonly askedBy: string;
}

/** Which containers on this host may reach which service. This is enforced on the caller's host. */
export interface DesiredInside {
  /** The service of each instance on this host. */
  readonly instances: Readonly<Record<string, string>>;
  readonly callees: readonly DesiredCallee[];
  /** The services on this host that may use the undeclared ports at a service's address. */
  readonly otherPorts?: readonly Required<Pick<DesiredCallee, 'service' | 'address' | 'callers'>>[];
  /**
   * The isolated services on this host, with the services that may connect to their containers' own addresses. A container
   * that is not in `instances` is then closed to all. Omitted if the environment has no isolated project.
   */
  readonly isolated?: Readonly<Record<string, readonly string[]>>;
}

export interface DesiredCallee {
  readonly service: string;
  readonly portName: string;
  readonly protocol: 'tcp' | 'udp';
  /**
   * The cluster-wide port number. Omitted if the service also publishes the same number as a host port, in which case
   * the service's own settings decide who may connect.
   */
  readonly number?: number;
  /** The port inside the service's containers, which is also the port at `address`. */
  readonly container: number;
  /** The service's dedicated address, if it has one. */
  readonly address?: string;
  /** The services on this host that may connect to the port. */
  readonly callers: readonly string[];
}

export interface DesiredHostPort extends Omit<PortSetting, 'scope'> {
  /** Why the rule exists, for display, such as 'allowed for role web'. */
  readonly askedBy: string;
}

declare module '../../api.ts' {
  interface DesiredView {
    /** The firewall configuration. Omitted if the firewall blocks nothing on this host. */
    readonly firewall?: DesiredFirewall;
  }
}
