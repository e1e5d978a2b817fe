/**
 * Tracks containers that join the network, PID or IPC namespace of another container (the owner). They refer to the
 * owner by ID, so they are started after it and recreated whenever it is. They are also restarted when the owner
 * restarts, because its old network namespace is then gone.
 */
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../../api.ts';
import type { Observed, Wanted } from './diff.ts';
import type { EngineEvent } from '../engine/engine.ts';
import { label } from '../labels.ts';

const startsKeptMax = 10_000;

/** Builds the `trellis.joined` label: the IDs of the containers whose namespaces a container joins, ordered by service. */
export function joinedText(ids: ReadonlyMap<string, string>): string {
  return [...ids.values()].join(' ');
}

/**
 * Returns the IDs of the containers whose namespaces an instance shares, by service. `idOf` returns null if there is no
 * up-to-date container. The result is null if one is missing, and empty if nothing is shared.
 */
export function joinedIds(
  { settings }: Pick<DesiredInstance, 'settings'>,
  { instances }: Pick<DesiredView, 'instances'>,
  idOf: (instance: DesiredInstance) => string | null,
): ReadonlyMap<string, string> | null {
  const ids = new Map<string, string>();
  for (const service of joinedServices(settings)) {
    const other = instances.find((one) => one.service === service);
    const id = other === undefined ? null : idOf(other);
    if (id === null) return null;
    ids.set(service, id);
  }
  return ids;
}

/** Whether the instance shares a namespace with one of `others`, and so cannot run without it. */
export function needsOneOf(
  { settings }: Pick<DesiredInstance, 'settings'>,
  others: readonly Pick<DesiredInstance, 'service'>[],
): boolean {
  const services = joinedServices(settings);
  return services.length > 0 && others.some(({ service }) => services.includes(service));
}

/** Returns a function that finds an instance's up-to-date container in the engine's list. */
export function listedId(containers: readonly Observed[]): (one: DesiredInstance) => string | null {
  return ({ containerName, spec }) => {
    const found = containers.find(({ names }) => names.includes(containerName));
    return found?.labels[label.spec] === spec && found.state !== 'removing' ? found.id : null;
  };
}

type Shared = Pick<Wanted, 'joined' | 'isCutOff' | 'awaits'>;

export class SharedNamespaces {
  readonly #context: Pick<PluginContext, 'requestReconcile'>;
  /** The order of the container starts that this daemon has observed, by container ID. */
  readonly #starts = new Map<string, number>();
  #count = 0;
  /** The containers whose namespaces other containers share. */
  #hosts: ReadonlySet<string> = new Set();

  constructor(context: Pick<PluginContext, 'requestReconcile'>) {
    this.#context = context;
  }

  onEvent({ action, id }: Pick<EngineEvent, 'action' | 'id'>): void {
    if (action === 'destroy') this.#starts.delete(id);
    if (action !== 'start') return;
    if (this.#starts.size >= startsKeptMax) this.#starts.clear();
    this.#starts.set(id, ++this.#count);
    if (this.#hosts.has(id))
      this.#context.requestReconcile('a container with shared namespaces has started');
  }

  /** Returns the namespace-sharing state of each instance by name. Instances that share nothing are omitted. */
  look(view: DesiredView, containers: readonly Observed[]): ReadonlyMap<string, Shared> {
    const found = new Map<string, Shared>();
    const hosts = new Set<string>();
    for (const instance of view.instances) {
      const services = joinedServices(instance.settings);
      if (services.length === 0) continue;
      const ids = joinedIds(instance, view, listedId(containers));
      for (const id of ids?.values() ?? []) hosts.add(id);
      const own = containers.find(({ names }) => names.includes(instance.containerName));
      const isUp = (service: string): boolean =>
        containers.some((one) => one.id === ids?.get(service) && one.state === 'running');
      found.set(instance.instance, {
        joined: ids === null ? null : joinedText(ids),
        isCutOff: own !== undefined && ids !== null && this.#isCutOff(own.id, [...ids.values()]),
        awaits: services.find((service) => !isUp(service)) ?? null,
      });
    }
    this.#hosts = hosts;
    return found;
  }

  #isCutOff(own: string, others: readonly string[]): boolean {
    const started = this.#starts.get(own) ?? 0;
    return others.some((id) => (this.#starts.get(id) ?? 0) > started);
  }
}
