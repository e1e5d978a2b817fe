/** The routes and names in a host's desired state. */
import type { PortReach, ServicePort } from '../crdt/objects.ts';

export interface ServiceRoute {
  readonly service: string;
  /** The DNS name '<service>.<env>.internal', which resolves to the cluster's virtual address. */
  readonly name: string;
  /**
   * The service's dedicated address, such as '169.254.33.7', equal on every host. The service's short name resolves to
   * it, and it accepts connections on the container port numbers. Omitted until every host in the environment supports
   * service addresses.
   */
  readonly address?: string;
  readonly ports: readonly RoutePort[];
  /** The services that may connect to a service of an isolated project. Other containers do not get its names. */
  readonly callers?: readonly string[];
  /**
   * The targets for all undeclared ports, as in `RoutePort`, except that `remote` has addresses from `aliasOf`. Omitted
   * if connections to such ports are refused.
   */
  readonly otherPorts?: Required<Pick<RoutePort, 'local' | 'remote' | 'inbound' | 'isExclusive'>>;
}

export interface RoutePort extends Pick<ServicePort, 'name' | 'protocol' | 'container'> {
  /** The cluster-wide port number, from 20000 to 29999. */
  readonly number: number;
  /** Container port overrides by container address, for containers that were created before the service's port changed. */
  readonly inside?: Readonly<Record<string, number>>;
  /** The sorted container addresses of local instances that may currently receive traffic. */
  readonly local: readonly string[];
  /**
   * The sorted addresses of other hosts with a live instance. Each of them forwards `number` to its own
   * instances.
   */
  readonly remote: readonly string[];
  /**
   * The sorted container addresses for traffic that arrives from other hosts. Defaults to `local`. Other hosts start
   * sending as soon as they learn that an instance is healthy, so the inbound route must exist before then.
   */
  readonly inbound?: readonly string[];
  /** The addresses in `local` and `inbound` that belong to servers outside the cluster, not to containers. */
  readonly external?: readonly string[];
  /** The host port on which the user chose to publish this service port, if any. */
  readonly fixed?: FixedPort;
  /**
   * True if only one instance of the service may run at a time. Any instance that traffic was previously routed to is
   * then dead or permanently frozen.
   */
  readonly isExclusive?: boolean;
  /** Set if an operator has stopped the service, so that no instance is expected. */
  readonly isStopped?: true;
}

export interface FixedPort {
  readonly number: number;
  /** Where the port is reachable. With 'host', it is only open on hosts that run an instance. */
  readonly reach: 'host' | PortReach;
  /** True if the port is open on all of a host's addresses, not just the advertised one. */
  readonly isPublic: boolean;
}

/**
 * Forwards published host ports to containers with iptables rules, so that Docker does not have to publish them.
 * Implemented by the names plugin.
 */
export interface PortForwarding {
  /** False if the daemon may not write rules on this host, so that service addresses lead nowhere. */
  readonly hasRules: boolean;
  /** Returns false if Trellis cannot forward the port on this host, so the engine has to publish it. */
  canForward(port: FixedPort, advertise: string): boolean;
  /** Whether any known forwarding rule on this host points to this container address. */
  leadsTo(address: string): boolean;
  /**
   * Removes a container's closed connections from the kernel's connection tracking. Call it after the last rule to the
   * container is removed and before the container stops. Never rejects.
   */
  forgetClosed(address: string, signal: AbortSignal): Promise<void>;
  /** Returns the display name of another process that already listens on the port, or null if there is none. */
  takenBy(
    port: FixedPort,
    place: { readonly protocol: 'tcp' | 'udp'; readonly advertise: string },
  ): Promise<string | null>;
}

/** The host name and protocols that a health check sends, so that it looks like a client's request to the site. */
export interface SiteRequest {
  readonly host: string;
  /** The value of the X-Forwarded-Proto header. */
  readonly scheme: 'http' | 'https';
  readonly protocol: 'http' | 'https' | 'h2c';
}

export interface NamedAddress {
  readonly name: string;
  readonly address: string;
}

/** A site's domain and the load balancer address that it resolves to on this host and in its containers. */
export interface SiteName extends NamedAddress {
  /** The floating address of the site's load balancers, if they have one. */
  readonly floating?: string;
}
