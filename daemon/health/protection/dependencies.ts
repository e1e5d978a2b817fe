/** The rule for a service without a lease whose dependency has failed. A new version of it then starts on no host. */
import { hasReached, instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Found, Scope } from './scope.ts';

/** The instances on the hosts that are online, by service ID. */
const reportsIn = memoized(({ world }: Scope) => {
  const reports = [...world.hosts.values()].flatMap(({ id, node, liveness }) => {
    const fact = liveness === 'dead' ? null : world.node.fact(instancesTopic, node);
    return (fact?.value.instances ?? []).map((instance) => ({ instance, host: id }));
  });
  return Map.groupBy(reports, ({ instance }) => instance.serviceId);
});

export function dependencyReason(scope: Scope, { id, waitFor }: Service): Found | null {
  // A proposed plan may be the repair.
  if (waitFor === undefined || scope.forecast !== undefined) return null;
  const reports = reportsIn(scope);
  const running = (reports.get(id) ?? []).filter(({ instance }) => instance.state === 'running');
  if (new Set(running.map(({ host }) => host)).size > 1) return null;
  const [failed] =
    Object.entries(waitFor).find(([name, condition]) => {
      const other = scope.world.view.services.get(name);
      const all = (other?.isEnabled ? reports.get(other.id) : undefined) ?? [];
      return (
        all.some(({ instance }) => instance.state === 'exited' || instance.state === 'failed') &&
        !all.some(({ instance }) => hasReached(instance, condition))
      );
    }) ?? [];
  if (failed === undefined) return null;
  return {
    code: 'dependency',
    kind: 'known',
    text: `may not start on another host because it depends on ${failed}, which has failed`,
    remedy: `see \`trellis logs ${failed}\``,
  };
}
