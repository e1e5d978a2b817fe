/** Finds sites by name, and computes the status of each site in the active plan from the reports of its load balancers. */
import { missingRoleAdvice } from '../../../crdt/held-hosts.ts';
import { balancerTopic, type BalancerFact, describePortConflict } from '../schema/balancer-fact.ts';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { accessRules, hasRule } from '../schema/access-rules.ts';
import { certificateId } from '../schema/certificate-id.ts';
import { listenPorts, resolveSites, balancersOf, type ResolvedSite } from '../schema/resolve.ts';
import { isWildcard, readSiteName } from '../../../crdt/addresses/site-name.ts';
import { poolKey, authPoolKey } from '../plan/render-balancer.ts';
import { managesRecords } from '../dns/status.ts';
import { certificateRows } from './certificate-rows.ts';
import type { SiteOnHost, SiteRow } from './site-answers.ts';
import type { Site } from '../schema/site.ts';
import { ClusterError, invalid } from '../../../daemon/base/errors.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export interface BalancerReport {
  readonly host: HostView;
  /** The host's load balancer report, or null if it has not published one. */
  readonly fact: BalancerFact | null;
  /** Whether the load balancer's report refers to the active plan. */
  readonly isOfNow: boolean;
}

export interface SiteHostStatus extends Omit<SiteOnHost, 'count'> {
  /**
   * Why the site is down on this host. `balancer`: a load balancer error that waiting will not fix. `service`: no
   * instance passes the health check. `errors`: requests fail although the check passes. `daemon`: the host is
   * unreachable, so the state is unknown.
   */
  readonly cause: 'balancer' | 'service' | 'authentication' | 'errors' | 'daemon' | null;
}

export interface SiteStatus {
  readonly one: ResolvedSite;
  readonly balancers: readonly BalancerReport[];
  readonly hosts: readonly SiteHostStatus[];
  readonly row: SiteRow;
}

export function siteStatuses(node: NodeApi, nowMs: number): readonly SiteStatus[] {
  const committed = node.committedPlan();
  const sites = committed === null ? [] : resolveSites(committed.inputs);
  if (committed === null || sites.length === 0) return [];
  const all = balancerReports(node);
  const certificates = certificateRows(node, nowMs);
  return sites.map((one) => {
    const balancers = balancersOf(one, committed.inputs.hosts).flatMap(
      ({ id }) => all.get(id) ?? [],
    );
    const hosts = balancers.map((report) => ({
      host: report.host.name,
      ...onHost(one, report),
      ...(report.host.liveness === 'dead' &&
        managesRecords(node) && {
          todo: 'run `trellis site dns` to check that DNS no longer points to it',
        }),
    }));
    const isSecure = one.place.kind === 'http' && one.tls !== 'off';
    const certificate = isSecure
      ? (certificates.get(certificateId(one.tls, one.site.name.split('/')[0]!)) ?? null)
      : null;
    const row: SiteRow = {
      name: one.site.name,
      service: one.site.service,
      port: one.port?.container ?? null,
      balancers: hosts.map(({ host }) => host),
      ...overall(node, one, hosts),
      tls: one.tls,
      certificate,
      url: urlOf(one),
      access: accessRules
        .filter((rule) => hasRule(one.site, rule))
        .map((rule) => ({ rule, from: one.inherited[rule] ?? null })),
    };
    return { one, balancers, hosts, row };
  });
}

/** Returns the load balancer report of every member of the environment, by host ID. */
export function balancerReports(node: NodeApi): ReadonlyMap<string, BalancerReport> {
  const plan = node.committedPlan()?.pointerHash;
  const members = node.hosts().filter(({ liveness }) => liveness !== 'left');
  return new Map(
    members.map((host) => {
      const fact = node.fact(balancerTopic, host.node)?.value ?? null;
      return [host.id, { host, fact, isOfNow: fact !== null && fact.plan === plan }];
    }),
  );
}

export function onHost(
  one: ResolvedSite,
  { host, fact, isOfNow }: BalancerReport,
): Omit<SiteHostStatus, 'host'> {
  const { name } = host;
  const down = (cause: SiteHostStatus['cause'], reason: string, todo: string) =>
    ({ state: 'down', cause, reason, todo }) as const;
  const coming = (reason: string) =>
    ({ state: 'coming', cause: null, reason, todo: null }) as const;
  if (host.liveness === 'dead')
    return down(
      'daemon',
      `${name} is not responding`,
      `if the host is down, remove ${host.address ?? 'its address'} from DNS`,
    );
  if (fact?.state === 'installing') return coming(`${name} is installing haproxy`);
  if (fact !== null && fact.reason !== '' && (!isOfNow || fact.state === 'failed'))
    return down('balancer', `${name}: ${fact.reason}`, fact.todo);
  // If the site's backends were already down, keep reporting that while the host applies a new plan. Otherwise any
  // unrelated change would make the site appear to be starting.
  const isStillDown =
    fact?.down.some((check) => check.pool === poolKey(one)) === true &&
    fact.empty.includes(poolKey(one) ?? '');
  if (fact === null || (!isOfNow && !isStillDown))
    return coming(`${name} has not applied the plan yet`);
  const taken = fact.taken.find(({ port }) => listenPorts(one).includes(port));
  const words = taken === undefined ? null : describePortConflict(taken.port, taken.by, name);
  if (words !== null) return down('balancer', `${name}: ${words.reason}`, words.todo);
  const leftOut = fact.leftOut.find(({ site }) => site === one.site.name);
  if (leftOut !== undefined)
    return down(
      'balancer',
      `haproxy on ${name} rejects the site's included lines: ${leftOut.reason}`,
      "correct the site's `include` setting",
    );
  if (one.fault !== null)
    return down('balancer', one.fault, 'correct the configuration of the site or its service');
  const pool = poolKey(one);
  const { service, protocol = 'http' } = one.site;
  if (one.isApi && fact.empty.includes(service))
    return down(
      'service',
      `${name} cannot reach the API of any host`,
      'run `trellis doctor` there',
    );
  if (one.auth !== undefined && fact.empty.includes(authPoolKey(one)))
    return down(
      'authentication',
      `its authentication service ${one.auth.service.name} is not responding, so every request is refused`,
      `check \`trellis ps ${one.auth.service.name}\``,
    );
  if (!one.isApi && !one.site.forks && fact.failing.includes(one.site.name))
    return down(
      'errors',
      `all recent requests to ${service} failed with a 5xx status`,
      `check \`trellis logs ${service}\` and \`trellis site show '${one.site.name}'\`; if its port does not use ${protocol}, run \`trellis site add '${one.site.name}' --protocol http|https|h2c\``,
    );
  if (!fact.empty.includes(pool ?? ''))
    return { state: 'serving', cause: null, reason: null, todo: null };
  if (one.service?.isEnabled === false)
    return down('service', `${service} is stopped`, `run \`trellis service start ${service}\``);
  const answers = fact.down
    .filter((check) => check.pool === pool)
    .map((check) => `${check.host}: ${check.answer}`);
  const details = answers.length === 0 ? '' : ` (${listed(answers)})`;
  const reason = `no instance of ${service} is responding on port ${one.port?.container}${details}`;
  return down('service', reason, `check \`trellis ps ${service}\` and \`trellis logs ${service}\``);
}

function overall(
  node: NodeApi,
  { role }: ResolvedSite,
  hosts: readonly SiteHostStatus[],
): Pick<SiteRow, 'state' | 'reason' | 'todo'> {
  if (hosts.length === 0)
    return {
      state: 'down',
      reason: `no host has role ${role}`,
      todo: missingRoleAdvice(
        node.hosts(),
        `assign the role with \`trellis role add ${role} --host HOST\``,
      ),
    };
  const others = hosts.filter(({ state }) => state !== 'serving');
  const worst = others.find(({ state }) => state === 'down') ?? others[0];
  if (worst === undefined) return { state: 'serving', reason: null, todo: null };
  const state =
    others.length < hosts.length ? 'partly' : worst.state === 'down' ? 'down' : 'coming';
  return { state, reason: worst.reason, todo: worst.todo };
}

function urlOf({ place, site, tls }: ResolvedSite): string | null {
  if (place.kind === 'tcp' || isWildcard(place.domain)) return null;
  return `${tls === 'off' ? 'http' : 'https'}://${site.name}`;
}

/** Normalizes a site name. Throws INVALID if it is malformed. */
export function siteName(typed: string): string {
  const read = readSiteName(typed);
  if ('name' in read) return read.name;
  throw invalid(`a site name ${read.fault}; got ${JSON.stringify(typed.slice(0, 100))}`);
}

/** Finds a site by its name or an alias. Throws INVALID or NOT_FOUND. */
export function findSite(sites: readonly Site[], typed: string): Site {
  const name = siteName(typed);
  const found =
    sites.find((site) => site.name === name) ??
    sites.find(({ aliases }) => aliases?.includes(name));
  if (found !== undefined) return found;
  throw new ClusterError('NOT_FOUND', { kind: 'site', name, list: 'trellis site ls' });
}
