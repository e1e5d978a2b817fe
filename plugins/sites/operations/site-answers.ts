/**
 * Response types for sites, their load balancers and their certificates, shared with the CLI's views. These are a
 * stable API: add fields, but never change or remove one.
 */
import type { RejectedResponse, RequestCount } from '../schema/balancer-fact.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import type { UnheardHost } from '../../../daemon/answers/unheard-host.ts';

export interface SiteRow {
  readonly name: string;
  readonly service: string;
  /** The backend port inside the container, or null if the site has no backend. */
  readonly port: number | null;
  /** The names of the load balancer hosts that serve the site. */
  readonly balancers: readonly string[];
  /**
   * The site's state. `partly` means that some of its load balancers are not serving it, and `coming` that none has
   * applied it yet.
   */
  readonly state: 'serving' | 'partly' | 'coming' | 'down';
  /** Why the site is not `serving`, or null if it is. */
  readonly reason: string | null;
  /** The suggested next step, or null if no action is needed. */
  readonly todo: string | null;
  /** The TLS mode: 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  /** The certificate for the site's main domain, or null if the site does not use HTTPS. */
  readonly certificate: CertificateRow | null;
  /** The site's URL, or null for a TCP port or a wildcard domain. */
  readonly url: string | null;
  /** The rules that restrict access. Omitted if the host does not report them. */
  readonly access?: readonly SiteRule[];
}

export interface SiteRule {
  /** The field that sets the rule. */
  readonly rule: 'allow' | 'basicAuth' | 'forwardAuth' | 'include';
  /** The site from which the rule is inherited, or null if it is the site's own. */
  readonly from: string | null;
}

export interface SiteDetails extends SiteRow {
  /** The file that defines the site, or 'command' if a command created it. */
  readonly source: string;
  readonly aliases: readonly string[];
  /** The networks that may access the site, or null if everyone may. */
  readonly allow: readonly string[] | null;
  readonly sticky: boolean;
  readonly timeoutMs: number;
  /**
   * The protocol between the load balancer and the service: 'http', 'https' or 'h2c'. Omitted if the host does not
   * report it.
   */
  readonly protocol?: string;
  /** The user names for basic authentication. Omitted if no password is required. */
  readonly users?: readonly string[];
  /** The URL that must approve each request. */
  readonly forwardAuth?: string;
  /** Set if the path does not inherit the access rules of its domain. */
  readonly ignoreDomainRules?: boolean;
  readonly stripPrefix?: boolean;
  /** The key of host metadata by which load balancers prefer hosts. */
  readonly near?: string;
  readonly hosts: readonly SiteOnHost[];
  /** The hosts whose instances are failing a load balancer's health check. */
  readonly failing: readonly { readonly host: string; readonly answer: string }[];
  /** The latest response of the service that a load balancer rejected since its last reload. */
  readonly rejected?: RejectedResponse;
  /** The certificates for the site's domain and aliases. */
  readonly certificates: readonly CertificateRow[];
  readonly names: readonly NameInDns[];
  /** The load balancers that did not respond, whose requests are missing from the counts. */
  readonly unheard: readonly UnheardHost[];
}

export interface SiteOnHost {
  readonly host: string;
  readonly state: 'serving' | 'coming' | 'down';
  readonly reason: string | null;
  readonly todo: string | null;
  /** Request counts since the load balancer started. Null if it was not queried or did not respond. */
  readonly count: RequestCount | null;
}

export interface NameInDns {
  readonly name: string;
  /** The addresses that the name resolves to on the queried host, or null if no DNS server responded or Trellis has yet to set the records. */
  readonly leadsTo: readonly string[] | null;
  /** Whether every resolved address belongs to one of the site's load balancers. */
  readonly isRight: boolean;
  /** The DNS records to set: the floating address, or else one for each load balancer and address family. */
  readonly records: readonly DnsRecordRow[];
  /** The state of the name's records. Omitted unless `dns.records` is on. */
  readonly managed?: ManagedName;
}

/** A domain or alias whose DNS records Trellis sets. */
export interface ManagedName {
  readonly name: string;
  readonly site: string;
  /**
   * `ok`: the records point to the working load balancers. `waiting`: they have not been checked yet, or no load
   * balancer is working. `foreign`: Trellis leaves them alone. `failing`: a request to the provider has failed.
   */
  readonly state: 'ok' | 'waiting' | 'foreign' | 'failing';
  /** The records that the provider had at the last check, such as 'A 192.0.2.1'. */
  readonly records: readonly string[];
  /** Why the state is not `ok`, or ''. */
  readonly reason: string;
  /** The host that updates the records, or null if none does. */
  readonly host: string | null;
}

export interface TakeOverAnswer {
  /** One line for each change of a record. A dry run makes none of them. */
  readonly plan: readonly string[];
}

export interface DnsRecordRow {
  readonly type: 'A' | 'AAAA';
  readonly value: string;
  readonly host: string;
  /**
   * Whether the address is unreachable from the internet. A public DNS record then needs the address of the router or
   * cloud NAT in front of the host.
   */
  readonly isPrivate: boolean;
}

export interface CertificateRow {
  /** The domain of an ACME certificate, or the name of an uploaded one. */
  readonly name: string;
  readonly kind: 'acme' | 'uploaded';
  /**
   * The certificate's state. `waiting` means that it has not been issued yet, and `failing` that it cannot be issued or
   * renewed because orders are rejected.
   */
  readonly state: 'valid' | 'waiting' | 'failing' | 'expired' | 'missing';
  /** What is wrong, in the certificate authority's own words if it gave a reason. Null if there is no problem. */
  readonly reason: string | null;
  readonly names: readonly string[];
  readonly sites: readonly string[];
  readonly issuer: string | null;
  /** Start of the validity period in ISO 8601, or null if there is no certificate. */
  readonly from: string | null;
  readonly until: string | null;
  /** When the certificate will next be ordered or checked for renewal, or null if that is not scheduled. */
  readonly next: string | null;
  /** The names of the hosts that have the certificate. */
  readonly hosts: readonly string[];
}

export interface SiteAddAnswer extends EditAnswer {
  /** A one-line summary of the site. */
  readonly headline: string;
  /** The plan's steps in readable form. */
  readonly parts: readonly { readonly who: string; readonly what: string; readonly why: string }[];
  readonly names: readonly NameInDns[];
  /** The text of a Trellis file that would create the same site. */
  readonly text: string;
  /** The resulting site, or null in a dry run. */
  readonly site: SiteRow | null;
}

export interface BalancerRow {
  readonly host: string;
  readonly address: string | null;
  /**
   * The load balancer's state. `unheard` means that its daemon is not responding, although its haproxy may still be
   * running.
   */
  readonly state: 'running' | 'installing' | 'coming' | 'failed' | 'unheard';
  readonly reason: string | null;
  /** The haproxy version. */
  readonly version: string | null;
  readonly sites: readonly string[];
  readonly ports: readonly number[];
  /**
   * The path of the administrator's haproxy configuration that this load balancer also serves, or null if there is
   * none.
   */
  readonly adopted: string | null;
  /** Problems: ports in use by other programs, sites that are not served, and hosts that fail health checks. */
  readonly troubles: readonly string[];
}

export interface BalancerConfig {
  readonly host: string;
  readonly path: string;
  readonly text: string;
}

/** The load balancer status of the queried host. */
export interface BalancerLook {
  readonly host: string;
  readonly isInstalled: boolean;
  /** The requested ports that are in use by another program. */
  readonly taken: readonly { readonly port: number; readonly by: string }[];
  /** The ufw or firewalld commands that would open the requested ports. Omitted if none are needed. */
  readonly openings?: readonly string[];
  readonly counts: readonly (RequestCount & { readonly site: string })[];
  /** The latest response of the site's service that haproxy rejected. */
  readonly rejected?: RejectedResponse;
}

export interface CertificatePutAnswer extends EditAnswer {
  readonly certificate: CertificateRow;
}
