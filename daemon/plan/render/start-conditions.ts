/**
 * Decides which dependencies (`waitFor`) an instance still waits for. The docker plugin checks those that always run on
 * the instance's host, and this module checks the others against the reports of all hosts. All functions are pure.
 */
import { hasReached, type InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import type { Goals } from '../rollout/rollout-goals.ts';
import type { RenderInput } from './render-input.ts';
import { sharesHost } from './render-settings.ts';

type StartConditions = Pick<DesiredInstance, 'waitFor' | 'awaited' | 'isAwaited'>;
type Input = Pick<RenderInput, 'inputs' | 'planned' | 'reported'>;

const indexOf = memoized((services: readonly Service[]) => ({
  byName: new Map(services.map((one) => [one.name, one])),
  awaitedJobs: new Set(
    services.flatMap(({ waitFor = {} }) =>
      Object.keys(waitFor).filter((name) => waitFor[name] === 'done'),
    ),
  ),
}));

export function startConditions(
  input: Input,
  goals: Goals,
): (service: Service, instance: Pick<DesiredInstance, 'revision' | 'isFormer'>) => StartConditions {
  const { inputs, planned, reported = [] } = input;
  const { byName, awaitedJobs } = indexOf(inputs.services);
  const isMet = (dependency: Service, condition: string): boolean => {
    const isPlaced = planned?.some(({ service }) => service === dependency.id) !== false;
    if (!dependency.isEnabled || !isPlaced) return true;
    const revision = goals.of(dependency.id)?.wanted.revision;
    return reported.some(
      ({ instance, isDead }) =>
        isOf(instance, dependency, revision) &&
        hasReached(instance, condition) &&
        // The result of a job stays valid when its host dies.
        (!isDead || instance.isDone === true),
    );
  };
  return (service, { revision, isFormer }) => {
    const isAwaited = awaitedJobs.has(service.name) && { isAwaited: true as const };
    if (service.waitFor === undefined) return { ...isAwaited };
    const dependencies = Object.entries(service.waitFor).flatMap(([name, condition]) => {
      const dependency = byName.get(name);
      return dependency === undefined ? [] : [{ dependency, condition }];
    });
    const { local = [], remote = [] } = Object.groupBy(dependencies, ({ dependency }) =>
      sharesHost(service, dependency) ? 'local' : 'remote',
    );
    // Only the first start of a version waits, so that no dependency delays a failover or a rollback.
    const hasStarted = (): boolean =>
      isFormer === true ||
      reported.some(
        ({ instance }) => isOf(instance, service, revision) && hasReached(instance, 'started'),
      );
    const unmet = remote.find(({ dependency, condition }) => !isMet(dependency, condition));
    const awaited = unmet === undefined || hasStarted() ? undefined : unmet;
    return {
      ...isAwaited,
      waitFor: Object.fromEntries(local.map((one) => [one.dependency.name, one.condition])),
      ...(awaited && {
        awaited: { service: awaited.dependency.name, condition: awaited.condition },
      }),
    };
  };
}

/** Whether a report is about this version of a service. Older releases report no revision for a process that may exit. */
function isOf(fact: InstanceFact, { id }: Service, revision: string | undefined): boolean {
  if (fact.serviceId !== id) return false;
  return fact.revision === undefined ? fact.isDue !== true : fact.revision === revision;
}
