/**
 * Shapes of the answers about sites, their balancers and their certificates: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { EditAnswer } from '../edit-answers.ts';
import type { UnheardHost } from '../unheard-host.ts';

export interface SiteRow {
  readonly name: string;
  readonly service: string;
  /** Inside the container; null: the site leads nowhere. */
  readonly port: number | null;
  /** Names of the hosts that carry it. */
  readonly balancers: readonly string[];
  /** `partly`: some of its balancers do not serve it. `coming`: none has taken it up yet. */
  readonly state: 'serving' | 'partly' | 'coming' | 'down';
  /** Why it is not `serving`; null: it is. */
  readonly reason: string | null;
  /** Null: nothing has to be done. */
  readonly todo: string | null;
  /** 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  /** Of its own domain; null: it has no HTTPS. */
  readonly certificate: CertificateRow | null;
  /** Where visitors find it now; null: it is a TCP port or a wildcard. */
  readonly url: string | null;
}

export interface SiteDetails extends SiteRow {
  /** The file that it belongs to, or 'command'. */
  readonly source: string;
  readonly aliases: readonly string[];
  /** Null: everybody. */
  readonly allow: readonly string[] | null;
  readonly sticky: boolean;
  readonly timeoutMs: number;
  /** Between balancer and service: 'http', 'https' or 'h2c'. Absent: the host does not say. */
  readonly protocol?: string;
  /** Names of the users of its basic authentication. Absent: no password is required. */
  readonly users?: readonly string[];
  readonly stripPrefix?: boolean;
  readonly hosts: readonly SiteOnHost[];
  /** Hosts that have an instance and fail a balancer's check. */
  readonly failing: readonly { readonly host: string; readonly answer: string }[];
  /** Of its domain and aliases. */
  readonly certificates: readonly CertificateRow[];
  readonly names: readonly NameInDns[];
  /** Balancers whose requests are not counted in. */
  readonly unheard: readonly UnheardHost[];
}

export interface SiteOnHost {
  readonly host: string;
  readonly state: 'serving' | 'coming' | 'down';
  readonly reason: string | null;
  readonly todo: string | null;
  /** Since its balancer was started; null: it was not asked, or did not answer. */
  readonly count: RequestCount | null;
}

export interface RequestCount {
  /** At a TCP port: connections. */
  readonly requests: number;
  /** Answers from 500 on. */
  readonly errors: number;
  readonly open: number;
}

export interface NameInDns {
  readonly name: string;
  /** As the name servers of the asked host say; null: none answers. */
  readonly leadsTo: readonly string[] | null;
  /** True: each of those is an address of a balancer. */
  readonly isRight: boolean;
  /** One for each balancer and kind of address. */
  readonly records: readonly DnsRecordRow[];
}

export interface DnsRecordRow {
  readonly type: 'A' | 'AAAA';
  readonly value: string;
  readonly host: string;
  /** The internet does not reach this address: a public record needs that of the router or cloud in front of the host. */
  readonly isPrivate: boolean;
}

export interface CertificateRow {
  /** The domain of an ordered one, the name of an uploaded one. */
  readonly name: string;
  readonly kind: 'acme' | 'uploaded';
  /** `waiting`: there is none yet. `failing`: there is none, or it is not renewed, because orders are refused. */
  readonly state: 'valid' | 'waiting' | 'failing' | 'expired' | 'missing';
  /** In the words of the authority, where it has spoken; null: all is well. */
  readonly reason: string | null;
  readonly names: readonly string[];
  readonly sites: readonly string[];
  readonly issuer: string | null;
  /** ISO 8601; null: there is none. */
  readonly from: string | null;
  readonly until: string | null;
  /** Of the next order or look; null: none is to come. */
  readonly next: string | null;
  /** Names of the hosts that have it. */
  readonly hosts: readonly string[];
}

export interface SiteAddAnswer extends EditAnswer {
  /** One line for what the site is. */
  readonly headline: string;
  /** The plan as people read it. */
  readonly parts: readonly { readonly who: string; readonly what: string; readonly why: string }[];
  readonly names: readonly NameInDns[];
  /** As a file would say it. */
  readonly text: string;
  /** Null: it was a dry run. */
  readonly site: SiteRow | null;
}

export interface BalancerRow {
  readonly host: string;
  readonly address: string | null;
  /** `unheard`: its daemon does not answer, and its haproxy may well go on. */
  readonly state: 'running' | 'installing' | 'coming' | 'failed' | 'unheard';
  readonly reason: string | null;
  /** Of haproxy. */
  readonly version: string | null;
  readonly sites: readonly string[];
  readonly ports: readonly number[];
  /** Path of the administrator's configuration that it carries too. */
  readonly adopted: string | null;
  /** Ports that others have, sites that are left out, and hosts that fail its checks. */
  readonly troubles: readonly string[];
}

/** Of the one host that is asked. */
export interface BalancerLook {
  readonly host: string;
  readonly isInstalled: boolean;
  /** Of the ports that were asked about. */
  readonly taken: readonly { readonly port: number; readonly by: string }[];
  /** Commands of ufw or firewalld with which those ports would be opened. Absent: none is needed. */
  readonly openings?: readonly string[];
  readonly counts: readonly (RequestCount & { readonly site: string })[];
}

export interface BalancerTrial {
  /** False: the host has no haproxy to ask. */
  readonly isTried: boolean;
  /** `site` null: it is about the administrator's file. */
  readonly refusals: readonly { readonly site: string | null; readonly reason: string }[];
  /** Lines that are put into our copy of the administrator's file. */
  readonly insertions: readonly { readonly section: string; readonly lines: readonly string[] }[];
  /** Of 80 and 443, those on which that file listens for IPv4 alone. Absent: the host does not say. */
  readonly withoutIpv6?: readonly number[];
}

export interface CertificatePutAnswer extends EditAnswer {
  readonly certificate: CertificateRow;
}

export interface SiteAnswers {
  'cert/ls': readonly CertificateRow[];
  'cert/put': CertificatePutAnswer;
  'cert/renew': CertificateRow;
  'cert/rm': EditAnswer;
  'lb/adopt': EditAnswer;
  'lb/config': { readonly host: string; readonly path: string; readonly text: string };
  'lb/look': BalancerLook;
  'lb/show': readonly BalancerRow[];
  'lb/try': BalancerTrial;
  'site/add': SiteAddAnswer;
  'site/hash-password': { readonly entry: string };
  'site/ls': readonly SiteRow[];
  'site/rm': EditAnswer;
  'site/show': SiteDetails;
}
