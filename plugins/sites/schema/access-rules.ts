/** Passes the access rules of a domain on to its paths. All functions in this module are pure. */
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { compareText } from '../../../crdt/codec.ts';
import { contentLines } from '../../../crdt/text.ts';
import type { Site } from './site.ts';

export const accessRules = ['allow', 'basicAuth', 'forwardAuth', 'include'] as const;
export type AccessRule = (typeof accessRules)[number];

export interface SiteAccess {
  /** The site with the rules that it inherits. */
  readonly site: Site;
  /** For each inherited rule, the name of the site that sets it. */
  readonly inherited: Readonly<Partial<Record<AccessRule, string>>>;
}

const refusingLine =
  /^(http-request\s+(auth|deny|reject|silent-drop|tarpit)|tcp-request\s+content\s+(reject|silent-drop))(\s|$)/;
/** The lines on which the condition of a refusing line may depend. */
const supportingLine =
  /^(acl\s|http-request\s+(allow|set-var)|tcp-request\s+(inspect-delay|content\s+(accept|set-var)))/;

/** Returns each site with the rules that apply to it, by name and sorted. */
export function withInheritedRules(sites: Iterable<Site>): ReadonlyMap<string, SiteAccess> {
  const all = new Map<string, SiteAccess>();
  // A site sorts after those above it.
  for (const site of [...sites].toSorted((a, b) => compareText(a.name, b.name))) {
    const inherits = site.name.includes('/') && site.ignoreDomainRules !== true;
    const above = inherits ? siteAbove(site.name, all) : undefined;
    all.set(site.name, above === undefined ? { site, inherited: {} } : inherit(site, above));
  }
  return all;
}

/** Returns the site that would get the requests for `name` if that had no site: a shorter path, the domain or a wildcard. */
export function siteAbove<Entry extends { readonly site: Site }>(
  name: string,
  sites: ReadonlyMap<string, Entry>,
): Entry | undefined {
  const [domain = ''] = name.split('/');
  for (let end = name.length - 1; end >= domain.length; end--) {
    const found = sites.get(name.slice(0, end));
    if (found !== undefined && (name[end] === '/' || found.site.pathMatch === 'prefix'))
      return found;
  }
  return /^[*:]/.test(domain) ? undefined : sites.get(domain.replace(/^[^.]+/, '*'));
}

export function hasRule(site: Site, rule: AccessRule): boolean {
  return rule === 'include' ? accessLines(site).length > 0 : site[rule] !== undefined;
}

function inherit(own: Site, above: SiteAccess): SiteAccess {
  const { allow, basicAuth, keepAuthorization, forwardAuth, authHeaders, service } = above.site;
  const isSameService = own.service === service;
  // Nobody could log in if the pages of the authentication service required a login.
  const isLoginPage = !isSameService && own.service === parseAuthUrl(forwardAuth)?.service;
  const lines = accessLines(above.site);
  const fields: Record<AccessRule, Partial<Site> | undefined> = {
    allow: own.allow === undefined && allow !== undefined ? { allow } : undefined,
    basicAuth:
      own.basicAuth === undefined && basicAuth !== undefined
        ? { basicAuth, ...(isSameService && keepAuthorization && { keepAuthorization }) }
        : undefined,
    forwardAuth:
      own.forwardAuth === undefined && forwardAuth !== undefined && !isLoginPage
        ? {
            forwardAuth,
            ...(authHeaders && { authHeaders: [...authHeaders, ...(own.authHeaders ?? [])] }),
          }
        : undefined,
    include:
      lines.length > 0 && !hasRule(own, 'include')
        ? { include: [...lines, ...contentLines(own.include ?? '')].join('\n') }
        : undefined,
  };
  const rules = accessRules.filter((rule) => fields[rule] !== undefined);
  return {
    site: rules.reduce((site, rule) => ({ ...site, ...fields[rule] }), own),
    inherited: Object.fromEntries(
      rules.map((rule) => [rule, above.inherited[rule] ?? above.site.name]),
    ),
  };
}

/** Returns the custom haproxy lines with which a site refuses requests. */
function accessLines({ include = '' }: Site): readonly string[] {
  const lines = contentLines(include);
  return lines.some((line) => refusingLine.test(line))
    ? lines.filter((line) => refusingLine.test(line) || supportingLine.test(line))
    : [];
}
