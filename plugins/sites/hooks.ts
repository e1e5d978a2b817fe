/** Makes sites take part in `apply`, `history undo`, `env set` and the alerts. */
import { nodeOf } from '../../daemon/operations/member-access.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { withoutTakenPorts } from './operations/port-takeover.ts';
import { waitForBalancers } from './operations/balancer.ts';
import { siteProblems } from './operations/site-problems.ts';
import { refuseUnintendedApiSite, validateSites } from './operations/site-validation.ts';
import { waitForSites } from './operations/wait-for-sites.ts';
import { balancerRole } from './schema/resolve.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { siteSettingKeys, siteSettings, type SiteSettingKey } from './schema/site-settings.ts';
import { invalid, refuse } from '../../daemon/errors.ts';
import { editAndPlan, isPlanStale } from '../../daemon/sdk/edits.ts';
import { settingPointer } from '../../crdt/plugin-schema.ts';

export default defineHooks({
  settings: Object.fromEntries(siteSettingKeys.map((key) => [key, envSetting(key)])),
  roles: [balancerRole],
  checks: [
    { code: 'host-fault', severity: 'alarm', isLocal: true, skipsDoctor: true, find: siteProblems },
  ],
  adjustFile: withoutTakenPorts,
  beforeEdit: refuseUnintendedApiSite,
  validate: validateSites,
  waitUntilReady: (context, { sites = [] }, timeoutMs) => waitForSites(context, sites, timeoutMs),
  waitUntilReachable: (context, services, timeoutMs) => {
    const own = [...nodeOf(context).envView().sites.values()].filter(({ service }) =>
      services.includes(service),
    );
    return waitForSites(context, own, timeoutMs, { isServiceOnly: true });
  },
  waitAfterUndo: async (context, before, timeoutMs) => {
    if (before.sites.size > 0 || nodeOf(context).envView().sites.size > 0)
      await waitForBalancers(context, timeoutMs);
  },
  dependents: ({ sites }, kind, name) =>
    [...sites.values()]
      .filter(({ service }) => kind === 'service' && service === name)
      .map((site) => `site ${site.name}`),
});

/** Implements one of the `acme.*` and `lb.*` keys of `trellis env set`. */
function envSetting(key: SiteSettingKey): EnvSetting {
  return {
    set: async (context, options, words) => {
      const node = nodeOf(context, options);
      const message = `environment ${node.env}: ${key} ${words.join(' ')}`;
      const put = siteSettingPut(key, words);
      // The name is not repeated, because it may be a value that was typed in the wrong place.
      if (key === 'acme.dnsSecret' && put.value !== null && !node.envView().secrets.has(words[0]!))
        refuse(
          'acme.dnsSecret must name an existing secret',
          'store its KEY=value lines with `trellis secret put NAME FILE` first',
        );
      const edit = { message, puts: [put] };
      // The setting takes effect without a new plan. If other changes are waiting, a plan would apply them too.
      const answer = await editAndPlan(context, { ...options, noPlan: isPlanStale(node) }, edit);
      return { ...answer, warnings: answer.warnings ?? [] };
    },
    show: (view) => {
      const value = view.siteSettings?.[siteSettings[key].field];
      return value === undefined ? undefined : [value as string | string[]].flat().join(',');
    },
  };
}

/**
 * Builds the configuration change for a certificate or load balancer setting. The value 'off' removes the setting.
 * Throws INVALID.
 */
function siteSettingPut(key: SiteSettingKey, words: readonly string[]): LeafPut {
  const isOff = ['off', 'none'].includes(words.join(' '));
  const value = isOff ? null : siteSettings[key].read(words);
  if (value !== null || isOff) return { object: 'settings', pointer: settingPointer(key), value };
  const reason = `${key} must be ${siteSettings[key].words}, or off; got ${JSON.stringify(words.join(' '))}`;
  throw invalid(reason);
}
