/** A site as everybody sees it, and what an environment says about all of its sites. */
import type { HostId, ObjectId } from '../ids.ts';

export const siteProtocols = ['http', 'https', 'h2c'] as const;
export type SiteProtocol = (typeof siteProtocols)[number];

export interface Site {
  readonly id: ObjectId;
  /** See `site-name.ts`. */
  readonly name: string;
  readonly source: string;
  readonly service: string;
  /** Name of a port of the service, or its number inside the container. Absent: see `portOfSite`. */
  readonly port?: string;
  /** Role whose hosts carry the site. Absent: see `resolveSites`. */
  readonly lb?: string;
  /** 'acme', 'off', or the name of an uploaded certificate. Absent: as its domain has it, else 'acme'; 'off' for plain TCP. */
  readonly tls?: string;
  /** Domains that are redirected to this one. */
  readonly aliases?: readonly string[];
  /** Networks that are let in. Absent: everybody is. */
  readonly allow?: readonly string[];
  readonly isSticky?: true;
  /** Absent: `siteTimeoutMsDefault`. */
  readonly timeoutMs?: number;
  /** Between balancer and service. Absent: 'http'. */
  readonly protocol?: SiteProtocol;
  /** Each 'USER:HASH', see `basic-auth.ts`. Absent: no password is asked for. */
  readonly basicAuth?: readonly string[];
  readonly isPrefixStripped?: true;
  /** Lines for its backend in haproxy. */
  readonly include?: string;
  readonly needs?: number;
}

export const siteTimeoutMsDefault = 60_000;

/** No part of a plan: each holds as soon as a host has heard of it. */
export interface SiteSettings {
  readonly acmeEmail?: string;
  /** Absent: Let's Encrypt. */
  readonly acmeDirectory?: string;
  readonly acmeProfile?: string;
  /** Program on the balancers that sets and removes DNS records. */
  readonly acmeDnsHook?: string;
  /** Networks of proxies whose word on the client's address counts. */
  readonly trust?: readonly string[];
  /** By host: path of an administrator's configuration of haproxy that the balancer there carries too. */
  readonly adopted?: Readonly<Record<HostId, string>>;
  /** By name: fingerprint of the uploaded certificate that counts. Certificate and key are in no document. */
  readonly certificates?: Readonly<Record<string, string>>;
}
