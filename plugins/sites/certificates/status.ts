/**
 * Pure functions that determine which certificates an environment's sites need, and the status of each according to all
 * hosts' reports.
 */
import { certificatesTopic } from '../schema/certificates-fact.ts';
import type { CertificatesFact, Claim, OrderAttempt } from '../schema/certificates-fact.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView, EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { certificateId, certificateName, isOrdered } from '../schema/certificate-id.ts';
import { domainsOf, resolveSites, balancersOf } from '../schema/resolve.ts';
import { letsEncrypt } from '../schema/site-settings.ts';
import type { SiteSettings } from '../schema/site.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export interface Need {
  readonly id: string;
  readonly domains: readonly string[];
  readonly sites: readonly string[];
  /** The load balancers that need the certificate, sorted by name. */
  readonly hosts: readonly HostId[];
}

export interface Report {
  readonly host: HostView;
  readonly fact: CertificatesFact;
}

export interface CertificateStatus {
  readonly id: string;
  /** The sites and hosts that need the certificate, or null if no site does. */
  readonly need: Need | null;
  /** The best version of this certificate that any host has (see `isBetter`), or null if no host has one. */
  readonly best: Claim | null;
  /** The hosts that store the best available version of the certificate. */
  readonly holders: readonly HostView[];
  /** The latest attempt to obtain the next certificate, or null if there has been none. */
  readonly last: (OrderAttempt & { readonly host: HostView }) | null;
}

export type NodeOfSites = Pick<NodeApi, 'env' | 'hosts' | 'facts' | 'committedPlan' | 'envView'>;

/** Returns the certificates that the plan's sites need, keyed by certificate ID. */
export function needsOf(inputs: PlanInputs | undefined): ReadonlyMap<string, Need> {
  return inputs === undefined ? new Map() : computeNeeds(inputs);
}

export function orderingHosts(inputs: PlanInputs | undefined): ReadonlySet<HostId> {
  const needs = [...needsOf(inputs).values()];
  return new Set(needs.flatMap(({ id, hosts }) => (isOrdered(id) ? hosts : [])));
}

const computeNeeds = memoized((inputs: PlanInputs) => {
  const needs = new Map<string, Need>();
  for (const one of resolveSites(inputs).filter(({ tls }) => tls !== 'off'))
    for (const domain of domainsOf(one)) {
      const id = certificateId(one.tls, domain);
      const { domains = [], sites = [], hosts = [] } = needs.get(id) ?? {};
      needs.set(id, {
        id,
        domains: [...new Set([...domains, domain])],
        sites: [...new Set([...sites, one.site.name])],
        hosts: [...new Set([...hosts, ...balancersOf(one, inputs.hosts).map((host) => host.id)])],
      });
    }
  return needs;
});

/** Returns the certificate status that each host in this environment last published, including hosts that are offline. */
export function reportsOf(node: NodeOfSites): readonly Report[] {
  const hosts = new Map(node.hosts().map((host) => [host.node, host]));
  return node.facts(certificatesTopic).flatMap(({ owner, value }) => {
    const host = hosts.get(owner);
    return host === undefined || host.liveness === 'left' ? [] : [{ host, fact: value }];
  });
}

/**
 * Returns the status of every needed or uploaded certificate, keyed by ID. Copies on dead hosts are ignored because
 * they cannot be fetched.
 */
export function certificateStatuses(node: NodeOfSites): ReadonlyMap<string, CertificateStatus> {
  const view = node.envView();
  const settings = view.siteSettings ?? {};
  const needs = needsOf(node.committedPlan()?.inputs);
  const reports = reportsOf(node);
  const live = reports.filter(({ host }) => host.liveness !== 'dead');
  const claims = Map.groupBy(
    live.flatMap(({ host, fact }) => fact.held.map((claim) => ({ host, claim }))),
    ({ claim }) => claim.id,
  );
  const tries = Map.groupBy(
    reports.flatMap(({ host, fact }) => fact.tries.map((one) => ({ ...one, host }))),
    ({ id }) => id,
  );
  const uploaded = Object.keys(settings.certificates ?? {}).map((name) => certificateId(name, ''));
  return new Map(
    [...new Set([...needs.keys(), ...uploaded])].map((id) => {
      const need = needs.get(id) ?? null;
      const all = claims.get(id) ?? [];
      // Any host could forge a certificate, so copies on other hosts are considered only if none of the site's load
      // balancers has one.
      const ofBalancers = all.filter(({ host }) => need?.hosts.includes(host.id) === true);
      const counted = isOrdered(id) && ofBalancers.length > 0 ? ofBalancers : all;
      const best = counted.reduce<Claim | null>(
        (known, { claim }) => (isBetter(claim, known, settings) ? claim : known),
        null,
      );
      const same = all.filter(({ claim }) => claim.print === best?.print);
      const suggested = same.find(({ claim }) => claim.renewMs !== undefined)?.claim;
      const [last = null] = (tries.get(id) ?? [])
        .filter((one) => isCurrentAttempt(one, best, view))
        .toSorted((a, b) => b.atMs - a.atMs);
      const holders = same.map(({ host }) => host);
      return [id, { id, need, best: suggested ?? best, holders, last }];
    }),
  );
}

/**
 * Whether a past order attempt should still delay the next one. Changing the ACME settings cancels the delay, unless
 * the certificate authority imposed it.
 */
function isCurrentAttempt(one: OrderAttempt, best: Claim | null, view: EnvView): boolean {
  const settings = view.siteSettings ?? {};
  if (one.after !== (best?.print ?? '') || one.origin !== originOf(settings)) return false;
  return one.state === 'limited' || one.terms === termsOf(view);
}

/**
 * Whether certificate `one` is preferred over `other`. A certificate that matches the configuration (the expected
 * upload or issuer) wins; if that is a tie, the newer one wins.
 */
export function isBetter(one: Claim, other: Claim | null, settings: SiteSettings): boolean {
  if (other === null) return true;
  const difference =
    Number(matchesSettings(one, settings)) - Number(matchesSettings(other, settings)) ||
    one.fromMs - other.fromMs ||
    one.untilMs - other.untilMs;
  return difference === 0 ? one.print < other.print : difference > 0;
}

export function matchesSettings({ id, print, origin }: Claim, settings: SiteSettings): boolean {
  if (isOrdered(id)) return origin === originOf(settings);
  const { certificates = {} } = settings;
  const name = certificateName(id);
  return Object.hasOwn(certificates, name) && certificates[name]?.startsWith(print) === true;
}

export function originOf({ acmeDirectory = letsEncrypt }: SiteSettings): string {
  return hash32(acmeDirectory).toString(16);
}

/** Identifies the settings and the DNS credentials with which an order is attempted. */
export function termsOf({ siteSettings = {}, secrets }: EnvView): string {
  const { acmeEmail, acmeProfile, acmeDnsHook, trust, acmeDnsSecret } = siteSettings;
  const version = acmeDnsSecret === undefined ? [] : [secrets.get(acmeDnsSecret)?.version];
  const terms = [acmeEmail, acmeProfile, acmeDnsHook, trust, ...version];
  return hash32(JSON.stringify(terms)).toString(16);
}
