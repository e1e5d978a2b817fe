/** Makes sites take part in `apply`, `history undo`, `env set` and the alerts. */
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { withoutTakenPorts } from './operations/port-takeover.ts';
import { renamedServicePuts } from './operations/renamed-services.ts';
import { waitForBalancers } from './operations/balancer.ts';
import { refuseUnintendedApiSite, validateSites } from './operations/site-validation.ts';
import {
  refuseEditThatTakesDomains,
  refuseFileThatTakesDomains,
} from './operations/domain-owners.ts';
import { siteProtection } from './operations/site-protection.ts';
import { waitForSites } from './operations/wait-for-sites.ts';
import { balancerRole } from './schema/resolve.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { siteSettingKeys, siteSettings, type SiteSettingKey } from './schema/site-settings.ts';
import { invalid, refuse } from '../../daemon/base/errors.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import { siteStatuses } from './operations/site-rows.ts';
import { parseAuthUrl } from '../../crdt/addresses/auth-url.ts';
import { settingPointer } from '../../crdt/plugin-schema.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import { isPlanStale } from '../../daemon/health/plans/waiting-steps.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { activeRollouts } from '../../daemon/health/services/rollout-progress.ts';
import { instancesOf } from '../../daemon/health/state/host-rows.ts';
import { reviewDnsSettings } from './dns/settings.ts';
import { failingRecords, foreignRecords } from './dns/status.ts';

/** Delay before alerting, because a newly started instance needs time to pass its first health check. */
const holdMs = 30_000;

export default defineHooks({
  settings: Object.fromEntries(siteSettingKeys.map((key) => [key, envSetting(key)])),
  roles: [balancerRole],
  checks: [
    { code: 'host-fault', find: siteProblems },
    { code: 'dns-failing', find: failingRecords },
    { code: 'dns-foreign', find: foreignRecords },
  ],
  protection: siteProtection,
  adjustFile: withoutTakenPorts,
  prepareApply: async (context, file, { prune, source, was }) => {
    if (source !== undefined && was === undefined)
      refuseFileThatTakesDomains(context, file, source);
    if (prune !== true || was !== undefined) return null;
    const puts = renamedServicePuts(nodeOf(context).envView(), file, source);
    return { puts, write: () => Promise.resolve() };
  },
  beforeEdit: (context, edit) => {
    refuseEditThatTakesDomains(context, edit);
    return refuseUnintendedApiSite(context, edit);
  },
  validate: validateSites,
  waitUntilReady: (context, { sites = [] }, timeoutMs) => waitForSites(context, sites, timeoutMs),
  waitAfterUndo: async (context, before, timeoutMs) => {
    if (before.sites.size > 0 || nodeOf(context).envView().sites.size > 0)
      await waitForBalancers(context, timeoutMs);
  },
  dependents: ({ sites }, kind, name) =>
    [...sites.values()]
      .filter(
        (site) =>
          kind === 'service' &&
          [site.service, parseAuthUrl(site.forwardAuth)?.service].includes(name),
      )
      .map((site) => `site ${site.name}`),
});

/** Implements one of the `acme.*`, `dns.*` and `lb.*` keys of `trellis env set`. The value 'off' removes the setting. */
function envSetting(key: SiteSettingKey): EnvSetting {
  return {
    set: async (context, options, words) => {
      const node = nodeOf(context, options);
      const message = `environment ${node.env}: ${key} ${words.join(' ')}`;
      const isOff = ['off', 'none'].includes(words.join(' '));
      const value = isOff ? null : siteSettings[key].read(words);
      if (value === null && !isOff)
        throw invalid(
          `${key} must be ${siteSettings[key].words}, or off; got ${JSON.stringify(words.join(' '))}`,
        );
      // The name is not repeated, because it may be a value that was typed in the wrong place.
      const isSecret = key === 'acme.dnsSecret' || key === 'dns.secret';
      if (isSecret && !isOff && !node.envView().secrets.has(words[0]!))
        refuse(
          `${key} must name an existing secret`,
          'store its KEY=value lines with `trellis secret put NAME FILE` first',
        );
      const before = node.envView().siteSettings ?? {};
      const after = { ...before, [siteSettings[key].field]: value ?? undefined };
      const notes = reviewDnsSettings(before, after);
      const put: LeafPut = { object: 'settings', pointer: settingPointer(key), value };
      const edit = { message, puts: [put] };
      // The setting takes effect without a new plan. If other changes are waiting, a plan would apply them too.
      const answer = await editAndPlan(context, { ...options, noPlan: isPlanStale(node) }, edit);
      return { ...answer, warnings: [...notes, ...(answer.warnings ?? [])] };
    },
    show: (view) => {
      const value = view.siteSettings?.[siteSettings[key].field];
      return value === undefined
        ? undefined
        : [value as string | number | string[]].flat().join(',');
    },
  };
}

/** Finds sites that are down although their service may look healthy. Only one host reports them. */
export function siteProblems(node: NodeApi, nowMs: number): readonly Symptom[] {
  if (node.committedPlan()?.inputs.sites === undefined) return [];
  const alive = node.hosts().filter(({ liveness }) => liveness === 'alive');
  if (alive.some(({ id }) => id < node.self.host)) return [];
  const all = siteStatuses(node, nowMs);
  const served = new Set(
    all.flatMap(({ hosts, row }) =>
      hosts.some(({ state }) => state === 'serving') ? row.service : [],
    ),
  );
  return all.flatMap(({ one, hosts, row, balancers }) => {
    const isFailing = balancers.some(({ fact }) =>
      fact?.down.some(({ pool }) => pool.startsWith(`${row.service}/`)),
    );
    const unchecked = hosts.find(
      ({ cause }) =>
        cause === 'errors' || cause === 'authentication' || (isFailing && cause === 'service'),
    );
    const hasNoBalancer = hosts.every(({ cause }) => cause === 'balancer' || cause === 'daemon');
    if (!hasNoBalancer && one.fault === null && unchecked === undefined) return [];
    const { reason, todo } = unchecked ?? row;
    const where = unchecked !== undefined && row.state === 'partly' ? ` on ${unchecked.host}` : '';
    return {
      subject: `site ${row.name}`,
      objects: objectRefs('site', [row.name]),
      text: `site ${row.name} is unavailable${where}: ${reason}`,
      todo: unchecked?.cause === 'service' ? serviceAdvice(node, row.service, todo) : (todo ?? ''),
      holdMs,
      ...(hosts.length > 0 && !served.has(row.service) && { unreachable: row.service }),
    };
  });
}

function serviceAdvice(node: NodeApi, service: string, general: string | null): string {
  const idle = node
    .hosts()
    .flatMap((host) => (host.liveness === 'alive' ? instancesOf(node, host).instances : []))
    .find((one) => one.service === service && one.idlePort !== undefined);
  const advice =
    idle === undefined
      ? `${general}; if it is listening on 0.0.0.0, check the firewall and the network of its host`
      : `${idle.idlePort}; make ${service} listen on 0.0.0.0 and on the site's port`;
  return activeRollouts(node).get(service)?.state === 'going'
    ? `${advice}; or end its update with \`trellis service rollback ${service}\``
    : advice;
}
