/** Turns the sites in a plan into each host's load balancer configuration, and explains their changes. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { plannedSites } from './plan/planned-sites.ts';
import { portKey, renderBalancer, withAuthBackends } from './plan/render-balancer.ts';
import { siteWarnings, siteSideEffects } from './plan/site-warnings.ts';
import { listenPorts, resolveSites } from './schema/resolve.ts';

export default definePlanHooks({
  ports: (inputs) =>
    withAuthBackends(resolveSites(inputs)).map((one) => ({
      kind: 'site',
      name: one.site.name,
      role: one.role,
      ports: listenPorts(one),
      // HTTP sites share ports 80 and 443, so the load balancer filters their clients instead of the firewall.
      allow: one.place.kind === 'tcp' ? one.site.allow : undefined,
      backend: portKey(one) ?? undefined,
    })),
  render: renderBalancer,
  explain: plannedSites,
  warnings: (before, after, settings) => {
    const known = new Set(before === null ? [] : siteWarnings(before));
    return [
      ...siteWarnings(after).filter((one) => !known.has(one)),
      ...siteSideEffects(before, after, settings),
    ];
  },
});
