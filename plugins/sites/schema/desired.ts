/**
 * The part of a host's desired state that lists the sites its load balancer serves. Like `api.ts`, this file imports
 * only types.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Site } from './site.ts';
import type { SiteRequest } from '../../routes-api.ts';

export interface DesiredBalancer {
  /** The sites to serve, sorted by name. */
  readonly sites: readonly DesiredSite[];
  /** The backend pools that the sites route to, sorted by key. */
  readonly pools: readonly DesiredPool[];
  /** Networks of upstream proxies that are trusted to report the client's address. */
  readonly trust: readonly string[];
  /** The path of the administrator's existing haproxy configuration to serve as well, or null if there is none. */
  readonly adopted: string | null;
  /** Identifies the plan (the assignment of instances to hosts) that this load balancer configuration was derived from. */
  readonly plan: string;
}

type UnchangedFields = Pick<
  Site,
  'name' | 'protocol' | 'basicAuth' | 'keepAuthorization' | 'isPrefixStripped' | 'pathMatch'
>;

export interface DesiredSite extends UnchangedFields {
  /** The key of the backend pool that the site routes to, or null if the site has no backend. */
  readonly pool: string | null;
  /** The TLS mode: 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  /** Set for the subdomain of a fork: the wildcard site whose certificate it uses. */
  readonly wildcard?: string;
  readonly aliases: readonly string[];
  /** The networks that may access the site, or null to allow all clients. */
  readonly allow: readonly string[] | null;
  readonly isSticky: boolean;
  readonly timeoutMs: number;
  /** Forward authentication. Without a pool, every request is refused. */
  readonly auth?: {
    readonly pool: string | null;
    readonly path: string;
    readonly headers: readonly string[];
  };
  /** Extra haproxy configuration lines for the site's backend. */
  readonly include: readonly string[];
}

/** A load balancer pool: one port of a service, with every host that may run the service. */
export interface DesiredPool {
  /** The pool's key, '<service>/<port>' with ':<near>' if that is set, or 'trellis' for the API. */
  readonly key: string;
  /** The cluster-wide port number that every host forwards to its own instances. */
  readonly number: number;
  /**
   * True if only one instance of the service may run at a time. When the service moves, connections to its previous
   * host are closed.
   */
  readonly isExclusive: boolean;
  /** How long an instance that is being replaced has to finish its requests. */
  readonly drainMs: number;
  /** The HTTP health check. If null, any host that accepts a connection counts as healthy. */
  readonly check: {
    readonly path: string;
    readonly timeoutMs: number;
    readonly site?: SiteRequest;
  } | null;
  /** The hosts that may run the service, sorted by name. */
  readonly candidates: readonly Candidate[];
}

export interface Candidate {
  readonly host: HostId;
  readonly name: string;
  readonly address: string;
  /** Replaces the pool's port number. */
  readonly port?: number;
  /** The number of instances on that host that should currently receive requests. */
  readonly serving: number;
  /** A fingerprint that changes when the host starts forwarding new connections to different containers. */
  readonly leads: string;
}

declare module '../../api.ts' {
  interface DesiredView {
    /** The load balancer configuration. Omitted if this host serves no sites. */
    readonly balancer?: DesiredBalancer;
  }
}
