/** Makes sites take part in `apply`, `history undo`, `env set` and the alerts. */
import { nodeOf } from '../../daemon/operations/member-access.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { withoutTakenPorts } from './operations/port-takeover.ts';
import { waitForBalancers } from './operations/balancer.ts';
import { siteProblems } from './operations/site-problems.ts';
import { envSettings } from './operations/site-setting.ts';
import { refuseUnintendedApiSite, validateSites } from './operations/site-validation.ts';
import { waitForSites } from './operations/wait-for-sites.ts';
import { balancerRole } from './schema/resolve.ts';

export default defineHooks({
  settings: envSettings,
  roles: [balancerRole],
  checks: [
    { code: 'host-fault', severity: 'alarm', isLocal: true, skipsDoctor: true, find: siteProblems },
  ],
  adjustFile: withoutTakenPorts,
  beforeEdit: refuseUnintendedApiSite,
  validate: validateSites,
  waitUntilReady: (context, { sites = [] }, timeoutMs) => {
    const names = sites.map(({ name }) => name);
    return waitForSites(context, names, timeoutMs);
  },
  waitUntilReachable: (context, services, timeoutMs) => {
    const own = [...nodeOf(context).envView().sites.values()].filter(({ service }) =>
      services.includes(service),
    );
    return waitForSites(
      context,
      own.map(({ name }) => name),
      timeoutMs,
      { isServiceOnly: true },
    );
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
