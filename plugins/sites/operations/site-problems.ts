/** Finds sites that are down although their service may look healthy. Only one host reports them. */
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import type { NodeApi } from '../../../daemon/sdk/cluster.ts';
import { siteStatuses } from './site-rows.ts';
import { activeRollouts, instancesOf } from '../../../daemon/sdk/services.ts';

/** Delay before alerting, because a newly started instance needs time to pass its first health check. */
const holdMs = 30_000;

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
      ({ cause }) => cause === 'errors' || (isFailing && cause === 'service'),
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
