/** Decides which container tasks of one reconcile must finish before an instance may start or stop. */
import { stopStages } from '../../../crdt/containers/stop-order.ts';
import type { DesiredInstance } from '../../api.ts';
import { type Action, type Observed, isActive, writesToSame } from './diff.ts';
import type { Engine } from '../engine/engine.ts';
import { conflict } from '../engine/errors.ts';
import { listContainers, nameOf } from '../engine/calls.ts';

/** Returns the actions that stop a container while a container that depends on it still has to stop. */
export function prematureStops(actions: readonly Action[]): ReadonlySet<Action> {
  const stops = actions.flatMap((action) => {
    if (action.kind !== 'stop') return [];
    const { service, waitFor = {} } = action.wanted.instance;
    return { name: service, waitFor, action };
  });
  const [, ...later] = stopStages(stops);
  return new Set(later.flat().map(({ action }) => action));
}

export class TaskOrder {
  readonly #engine: Engine;
  /** The tasks that stop or remove a container. */
  readonly #freeing = new Map<Action, Promise<void>>();
  readonly #byService = new Map<string, Promise<void>[]>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Records a running task, so that other tasks can wait for it. */
  add(action: Action, work: Promise<void>): void {
    if (action.kind === 'remove' || action.kind === 'stop')
      return void this.#freeing.set(action, work);
    const { service, exclusive } = action.wanted.instance;
    // No task waits for an exclusive service's container, whose start can block while its cgroup is frozen.
    if (exclusive === undefined)
      this.#byService.set(service, [...(this.#byService.get(service) ?? []), work]);
  }

  /**
   * Returns the tasks that must finish before this instance starts: its dependencies, and the removal of containers
   * that may still use its host port or write to its files (such as a database under its previous name).
   */
  prerequisitesOf(instance: DesiredInstance): Promise<void>[] {
    const dependencies = instance.dependsOn.flatMap(({ service }) =>
      service === instance.service ? [] : (this.#byService.get(service) ?? []),
    );
    const isFixed = instance.ports.some(({ host }) => host !== undefined);
    const freeing = [...this.#freeing].flatMap(([action, work]) => {
      if (action.kind === 'remove' && writesToSame(instance, action.container))
        return [work.then(() => this.#assertEnded(action.container))];
      return isFixed ? [work] : [];
    });
    return [...dependencies, ...freeing];
  }

  /** Checks that the container has really stopped, because its removal task also resolves when it fails. */
  async #assertEnded({ id }: Observed): Promise<void> {
    const left = (await listContainers(this.#engine)).find((one) => one.id === id && isActive(one));
    if (left === undefined) return;
    const reason = `${nameOf(left)} is still running and writes to the same files`;
    throw conflict(reason, 'Trellis retries automatically');
  }
}
