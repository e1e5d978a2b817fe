/** The part of a host's desired view that says which sites it carries. A leaf, like `api.ts`. */
import type { HostId } from '../crdt/ids.ts';
import type { SiteProtocol } from '../crdt/sites/site.ts';

export interface DesiredBalancer {
  /** Sorted by name. */
  readonly sites: readonly DesiredSite[];
  /** Pools that the sites lead to, sorted by key. */
  readonly pools: readonly DesiredPool[];
  /** Networks of proxies whose word on the client's address counts. */
  readonly trust: readonly string[];
  /** Path of the administrator's configuration that is carried too; null: none. */
  readonly adopted: string | null;
  /** Names the plan that this is of. */
  readonly plan: string;
}

export interface DesiredSite {
  /** See `crdt/sites/site-name.ts`. */
  readonly name: string;
  /** Key of its pool; null: it leads nowhere. */
  readonly pool: string | null;
  /** 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  readonly aliases: readonly string[];
  /** Null: everybody. */
  readonly allow: readonly string[] | null;
  readonly isSticky: boolean;
  readonly timeoutMs: number;
  /** Absent: 'http'. */
  readonly protocol?: SiteProtocol;
  /** Each 'USER:HASH'. Absent: no password is asked for. */
  readonly basicAuth?: readonly string[];
  readonly isPrefixStripped?: true;
  /** Lines for its backend. */
  readonly include: readonly string[];
}

/** How a health check imitates a request to the site that leads to its port. */
export interface SiteRequest {
  readonly host: string;
  /** For X-Forwarded-Proto. */
  readonly scheme: 'http' | 'https';
  readonly protocol: SiteProtocol;
}

/** One port of a service, with every host that may run it. */
export interface DesiredPool {
  /** '<service>/<port>'. */
  readonly key: string;
  /** Under which every host leads to its own instances. */
  readonly number: number;
  /** Only one may run: connections to a former holder are ended. */
  readonly isExclusive: boolean;
  /** An instance that is replaced has so long to end its requests. */
  readonly drainMs: number;
  /** Null: whoever takes a connection is well. */
  readonly check: {
    readonly path: string;
    readonly timeoutMs: number;
    readonly site?: SiteRequest;
  } | null;
  /** Sorted by name. */
  readonly candidates: readonly Candidate[];
}

export interface Candidate {
  readonly host: HostId;
  readonly name: string;
  readonly address: string;
  /** Instances there that are to get requests now. */
  readonly serving: number;
  /** Changes when the host leads new connections to other containers than before. */
  readonly leads: string;
}

/** A domain of a site, and the balancer that this host and its containers find under it. */
export interface SiteName {
  readonly name: string;
  readonly address: string;
}
