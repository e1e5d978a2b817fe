/** The routes of other reverse proxies, in the terms of sites. */
import { readSiteName } from '../../addresses/site-name.ts';

export interface Route {
  /** Names the router or block. Routes with the same ID come from one rule. */
  readonly id: string;
  /** The Caddy block, whose rules its own routes already have. */
  readonly block?: string;
  /** `DOMAIN` or `DOMAIN/prefix`, as written. Any other text describes a rule that is not understood. */
  readonly site: string;
  /** The domains to which a rule that is not understood is limited, if any. */
  readonly domains?: readonly string[] | undefined;
  /** Of the routes that match a request, the one with the highest priority gets it. */
  readonly priority: number;
  /** The route takes requests, but does not pass them to its container. */
  readonly isObstacle?: boolean;
  /** The route only redirects to HTTPS, as every site with a certificate does. */
  readonly isRedirect?: boolean;
  /** The container port, or undefined if the proxy detects it automatically. */
  readonly port?: string | undefined;
  readonly isPlainHttp: boolean;
  readonly isHttpsOnly?: boolean;
  readonly allow?: readonly string[];
  /** The protocol that the service speaks. Defaults to HTTP. */
  readonly protocol?: string | undefined;
  readonly isPrefixStripped?: boolean;
  readonly basicAuth?: readonly string[];
  readonly keepAuthorization?: boolean;
  readonly forwardAuth?: string;
  readonly authHeaders?: readonly string[];
  /** What only the proxy's own settings can decide, and what to do about it. */
  readonly assumption?: string | undefined;
  /** The untranslated settings that cannot restrict access. */
  readonly harmless?: readonly string[];
  /** Settings of the route that a site does not reproduce. */
  readonly untranslated: readonly string[];
}

/** Labels, environment variables or flags. */
export type Settings = ReadonlyMap<string, string>;

/** A container or a service, as a proxy sees it. */
export interface Target {
  readonly name: string;
  readonly labels: Settings;
  readonly env: Settings;
}

export function itemsIn(text: string | undefined): string[] {
  return (text ?? '').split(/[\s,]+/).filter((item) => item !== '');
}

export function siteNameOf(text: string): string | null {
  const read = readSiteName(text);
  return 'name' in read && !read.name.startsWith(':') ? read.name : null;
}

/** Builds an allowlist from patterns, each of which must match a whole text. */
export function anyOf(...patterns: readonly string[]): RegExp {
  return new RegExp(`^(?:${patterns.join('|')})$`);
}

/** Returns the names of the settings whose `NAME=VALUE` is not on an allowlist. */
export function notIn(known: RegExp, settings: Iterable<readonly [string, string]>): string[] {
  return [...settings].flatMap(([name, value]) => (known.test(`${name}=${value}`) ? [] : name));
}
