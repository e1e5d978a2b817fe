/** Types for sites and for the environment-wide site settings. */
import type { Named } from '../../../crdt/kinds/field.ts';
import type { HostId } from '../../../crdt/ids.ts';

export const siteProtocols = ['http', 'https', 'h2c'] as const;
export type SiteProtocol = (typeof siteProtocols)[number];

export const pathMatches = ['prefix', 'subpaths'] as const;

export interface Site extends Named {
  /** The site's domain, domain and path, or TCP port; see `site-name.ts`. */
  readonly name: string;
  readonly service: string;
  /** The service port, by name or container port number. See `portOfSite` for the default. */
  readonly port?: string;
  /** The role whose hosts serve the site. See `resolveSites` for the default. */
  readonly lb?: string;
  /**
   * 'acme', 'off', or the name of an uploaded certificate. Defaults to the setting of other sites on the domain, or
   * else 'acme'. Plain TCP sites use 'off'.
   */
  readonly tls?: string;
  /** Domains that redirect to this site. */
  readonly aliases?: readonly string[];
  /** The networks that may access the site. By default everyone is allowed. */
  readonly allow?: readonly string[];
  readonly isSticky?: true;
  /** A key of host metadata. Each load balancer prefers the hosts that have its own value. */
  readonly near?: string;
  /** The idle timeout of a request. Defaults to `siteTimeoutMsDefault`. */
  readonly timeoutMs?: number;
  /** The protocol between the load balancer and the service. Defaults to 'http'. */
  readonly protocol?: SiteProtocol;
  /** The 'USER:HASH' entries for HTTP basic authentication; see `basic-auth.ts`. By default no password is required. */
  readonly basicAuth?: readonly string[];
  /** The URL that must approve each request, and more headers to copy from its response. */
  readonly forwardAuth?: string;
  readonly authHeaders?: readonly string[];
  /** Keeps a path from inheriting the access rules of its domain; see `access-rules.ts`. */
  readonly ignoreDomainRules?: true;
  readonly isPrefixStripped?: true;
  /** Matches the path by its characters, as other proxies do. By default, whole segments match in any spelling. */
  readonly pathMatch?: (typeof pathMatches)[number];
  /** Passes the password of `basicAuth` on to the service. */
  readonly keepAuthorization?: true;
  /** Makes a wildcard site route each subdomain to the service's copy in a fork, and never to the service itself. */
  readonly forks?: true;
  /** Custom configuration lines for the site's haproxy backend. */
  readonly include?: string;
}

/** The fields that a file may also set to false. */
export type SiteFlag =
  | 'isSticky'
  | 'isPrefixStripped'
  | 'keepAuthorization'
  | 'forks'
  | 'ignoreDomainRules';

export const siteTimeoutMsDefault = 60_000;

/**
 * An environment's site settings. Unlike service changes, they do not wait for a plan to be committed: each host
 * applies them as soon as it receives them.
 */
export interface SiteSettings {
  readonly acmeEmail?: string;
  /** The ACME directory URL. Defaults to Let's Encrypt. */
  readonly acmeDirectory?: string;
  readonly acmeProfile?: string;
  /** A program on the load balancers that creates and removes DNS challenge records. */
  readonly acmeDnsHook?: string;
  /** The secret whose KEY=value lines that program gets as environment variables. */
  readonly acmeDnsSecret?: string;
  /** Set if Trellis keeps the A and AAAA records of sites up to date. */
  readonly dnsRecords?: 'on';
  /** The secret with the credentials for those records. Defaults to `acmeDnsSecret`. */
  readonly dnsSecret?: string;
  /** Their TTL in seconds. */
  readonly dnsTtl?: number;
  /** The networks of proxies that are trusted to report the client's address. */
  readonly trust?: readonly string[];
  /** By host, the path of an administrator's own haproxy configuration that the load balancer also serves. */
  readonly adopted?: Readonly<Record<HostId, string>>;
  /**
   * The fingerprint of the active uploaded certificate for each name. The certificates and keys themselves are never
   * stored in the replicated configuration.
   */
  readonly certificates?: Readonly<Record<string, string>>;
}
