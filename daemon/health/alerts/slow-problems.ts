/** Finds the problems of this host that take a while to become alerts: no failover, and work that has stalled. */
import { hostState, instanceRows } from '../../operations/hosts/host-rows.ts';
import { holderOf, type LeaseWorld } from '../../operations/leases/lease-view.ts';
import { extraInstances } from '../../operations/services/service-rows.ts';
import { backgroundWork } from '../checks.ts';
import { failoverRisks } from '../failover-risks.ts';
import { keyOf, type ObjectRef, type Problem } from '../problem.ts';
import { slowDeadlineMs } from './service-progress.ts';

export function slowProblems(world: LeaseWorld): readonly Problem[] {
  const { node } = world;
  const host = world.hosts.get(node.self.host);
  if (host === undefined) return [];
  const held = world.subjects.filter(({ name }) => holderOf(world, name)?.host === host.id);
  const stalled = (object: ObjectRef, text: string): Problem => ({
    code: 'stalled',
    severity: 'warn',
    subject: keyOf(object),
    objects: [object],
    text: `no progress for ${slowDeadlineMs / 60_000} minutes: ${text}`,
    todo: `run \`trellis doctor --host ${host.name}\``,
    holdMs: slowDeadlineMs,
    stage: text,
  });
  return [
    ...failoverRisks(world, held).filter(({ obstacle }) => obstacle !== 'known'),
    ...backgroundWork(node)
      .filter(({ name }) => held.some(({ storage }) => storage === name))
      .map(({ kind, name, summary, details }) =>
        stalled({ kind, name }, `${summary} (${details})`),
      ),
    ...extraInstances(node, instanceRows(node, { host })).map(({ instance }) => {
      const name = `${instance} on ${host.name}`;
      return stalled({ kind: 'instance', name }, `${name} is being removed`);
    }),
    ...(['joining', 'starting'].includes(hostState(node, host))
      ? [stalled({ kind: 'host', name: host.name }, `${host.name} is not ready`)]
      : []),
  ];
}
