/** Finds the sites that the loss of one host would leave without a working load balancer. */
import type { PlanInputs, PlanHost } from '../../../crdt/plan.ts';
import type { OperationHooks } from '../../../daemon/operations/operation-hooks.ts';
import { balancersOf, resolveSites } from '../schema/resolve.ts';
import { balancerReports, onHost } from './site-rows.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

type Reasons = ReturnType<NonNullable<OperationHooks['protection']>>;

export function siteProtection(node: NodeApi, inputs: PlanInputs): Reasons {
  if (inputs.sites === undefined) return [];
  const reports = balancerReports(node);
  return resolveSites(inputs).flatMap((one): Reasons => {
    const { service, name } = one.site;
    const about = { service, code: 'no-balancer' };
    const balancers = balancersOf(one, inputs.hosts).flatMap(({ id }) => reports.get(id) ?? []);
    const text = `has no second load balancer for ${name}`;
    if (balancers.length < 2) {
      const remedy = `run \`trellis role add ${one.role} --host HOST\``;
      return [{ ...about, kind: 'configured', text, remedy }];
    }
    // A fault of the site itself is the same on every host.
    if (one.fault !== null) return [];
    const states = balancers.map((report) => ({ ...onHost(one, report), ...report }));
    const broken = states.filter(({ cause }) => cause === 'balancer' || cause === 'daemon');
    const [first] = broken;
    if (first !== undefined && balancers.length - broken.length < 2) {
      const isOffline = first.cause === 'daemon';
      const remedy = isOffline ? `bring ${first.host.name} back online` : (first.todo ?? '');
      return [
        { ...about, kind: isOffline ? 'known' : 'lost', text: `${text} (${first.reason})`, remedy },
      ];
    }
    const missing = states.filter(({ fact }) => fact === null || fact.state === 'installing');
    return balancers.length - broken.length - missing.length >= 2
      ? []
      : [
          {
            ...about,
            kind: 'preparing',
            text: `is preparing the load balancers of ${name}`,
            remedy: 'no action is needed',
          },
        ];
  });
}

/** Lists the sites of a service, each with the load balancers that are not known to be broken. */
export function balancersOfService(
  node: NodeApi,
  inputs: PlanInputs,
  service: string,
): readonly {
  readonly domain: string;
  readonly role: string;
  readonly working: readonly PlanHost[];
}[] {
  if (inputs.sites?.some((site) => site.service === service) !== true) return [];
  const reports = balancerReports(node);
  return resolveSites(inputs)
    .filter(({ site }) => site.service === service)
    .map((one) => {
      const working = balancersOf(one, inputs.hosts).filter(({ id }) => {
        const report = reports.get(id);
        return (
          report !== undefined && !['balancer', 'daemon'].includes(onHost(one, report).cause ?? '')
        );
      });
      return { domain: one.site.name, role: one.role, working };
    });
}
