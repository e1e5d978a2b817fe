/**
 * Detects and repairs drift in settings that can change after a container is created, and that its labels therefore do
 * not reflect: networks with their addresses and aliases, and anything that `docker update` changes. Manually added
 * networks are left alone.
 *
 * A missing network shows in the container list. Everything else requires an inspection, which may block, so it runs in
 * the background once per container start, reconnection or update.
 */
import type { ContainerInspectInfo } from 'dockerode';
import { hasOwnAddress } from '../../../crdt/containers/shared-namespaces.ts';
import type { DesiredInstance, ItemFailure } from '../../api.ts';
import type { Observed } from './diff.ts';
import type { EngineEvent } from '../engine/engine.ts';
import { reasonOf } from '../engine/errors.ts';
import { label, addressIn } from '../labels.ts';
import type { SharedNetwork } from './namespaces.ts';
import { resourceLimits } from './spec.ts';
import { inspectContainer, nameOf } from '../engine/calls.ts';
import { needsRestart } from './container-failures.ts';
import type { BaseParts } from '../parts.ts';

type Parts = Pick<BaseParts, 'engine' | 'context' | 'gates' | 'network' | 'resources'>;

interface Differences {
  /** Networks that are disconnected, or connected with the wrong address or aliases. */
  readonly networks: readonly SharedNetwork[];
  /** The body of the `docker update` that restores the settings. */
  readonly update: Readonly<Record<string, unknown>>;
  /**
   * Resource limits that the container has but its service does not define. Docker cannot remove a limit from an
   * existing container.
   */
  readonly extraLimits: readonly string[];
}

const limitNames = ['Memory', 'MemorySwap', 'NanoCpus'] as const;

export class Drift {
  readonly #parts: Parts;
  /**
   * Inspection results by container ID. `endpoints` changes with every start and reconnection, and `found` is null
   * while the inspection runs.
   */
  readonly #inspections = new Map<string, { endpoints: string; found: Differences | null }>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  onEvent({ action, id }: Pick<EngineEvent, 'action' | 'id'>): void {
    if (action === 'destroy' || action === 'update') this.#inspections.delete(id);
    if (action === 'update') this.#parts.context.requestReconcile('a container was updated');
  }

  /** Discards all inspection results. Call this when engine events may have been lost. */
  forget(): void {
    this.#inspections.clear();
  }

  /** Returns the instances whose containers need `repair`. `isBusy` takes a container name. */
  find(
    instances: readonly DesiredInstance[],
    containers: readonly Observed[],
    isBusy: (name: string) => boolean,
  ): ReadonlySet<DesiredInstance> {
    const byName = new Map(containers.map((one) => [nameOf(one), one]));
    return new Set(
      instances.filter((instance) => {
        const container = byName.get(instance.containerName);
        if (container === undefined || isBusy(instance.containerName)) return false;
        return this.#hasDrifted(instance, container);
      }),
    );
  }

  #hasDrifted(instance: DesiredInstance, container: Observed): boolean {
    const { endpoints, labels, state, id } = container;
    if (endpoints === undefined || labels[label.spec] !== instance.spec) return false;
    if (this.#networksOf(instance, labels).some(({ name }) => !(name in endpoints))) return true;
    if (state !== 'running') return false;
    const known = this.#inspections.get(id);
    const current = JSON.stringify([endpoints, instance.hiddenAliases]);
    if (known?.endpoints === current) return known.found !== null && isRepairable(known.found);
    // Inspect a container that needs a lease only while the lease is held. Otherwise it may be frozen, and the
    // inspection would hang.
    if (!this.#parts.gates.mayBeFrozen(labels)) void this.#inspect(instance, id, current);
    return false;
  }

  /** Reports manual changes to a container's settings that can only be undone by recreating the container. */
  failures(instances: readonly DesiredInstance[], containers: readonly Observed[]): ItemFailure[] {
    return containers.flatMap(({ id, names }) => {
      const limits = this.#inspections.get(id)?.found?.extraLimits ?? [];
      if (limits.length === 0) return [];
      const own = instances.find(({ containerName }) => names.includes(containerName));
      if (own === undefined) return [];
      const reason = `${own.instance} has a resource limit that was set with \`docker update\` and is not in its service's configuration (${limits.join(', ')})`;
      return [needsRestart(own, reason)];
    });
  }

  /**
   * Restores the drifted settings without restarting the container, and returns their names. Rejects if an engine call
   * fails.
   */
  async repair(instance: DesiredInstance, id: string): Promise<readonly string[]> {
    const { engine, resources } = this.#parts;
    this.#inspections.delete(id);
    const info = await inspectContainer(engine, id);
    if (info === null) return [];
    const { networks, update } = this.#compare(instance, info);
    for (const network of networks) await resources.networks.reconnect(network, info);
    if (Object.keys(update).length > 0)
      await engine.call(
        `update ${instance.containerName}`,
        () => engine.docker.getContainer(id).update(update),
        { mayBlock: true },
      );
    return [...networks.map(({ name }) => `network ${name}`), ...Object.keys(update)];
  }

  /** Inspects a container in the background. Never rejects; after a failure, the next reconcile tries again. */
  async #inspect(instance: DesiredInstance, id: string, endpoints: string): Promise<void> {
    const { engine, context } = this.#parts;
    const inspection = { endpoints, found: null as Differences | null };
    this.#inspections.set(id, inspection);
    try {
      const info = await inspectContainer(engine, id);
      if (info === null) return void this.#inspections.delete(id);
      inspection.found = this.#compare(instance, info);
      if (isRepairable(inspection.found) || inspection.found.extraLimits.length > 0)
        context.requestReconcile(
          `${instance.containerName} has drifted from its service's configuration`,
        );
    } catch (error) {
      this.#inspections.delete(id);
      context.log.debug('docker.drift-not-inspected', { id, reason: reasonOf(error) });
    }
  }

  #compare(instance: DesiredInstance, info: ContainerInspectInfo): Differences {
    const networks = this.#networksOf(instance, info.Config.Labels).filter((network) => {
      const endpoint = info.NetworkSettings.Networks[network.name];
      if (endpoint === undefined) return true;
      const aliases = (endpoint.Aliases ?? []) as readonly string[];
      const { address = endpoint.IPAddress } = network;
      // A stopped container has no IP address, which does not count as a changed setting.
      const isMoved = endpoint.IPAddress !== '' && endpoint.IPAddress !== address;
      // The engine adds the hostname on every connect, so reconnecting cannot hide it.
      const isExposed = (network.hiddenAliases ?? []).some(
        (alias) => alias !== info.Config.Hostname && aliases.includes(alias),
      );
      return isMoved || isExposed || network.aliases.some((alias) => !aliases.includes(alias));
    });
    const limits = resourceLimits(instance);
    // A value of 0 means that the kernel does not support the limit, so `docker update` cannot set it.
    const changed = limitNames.filter(
      (name) => (info.HostConfig[name] ?? 0) !== 0 && info.HostConfig[name] !== limits[name],
    );
    const update = {
      ...(info.HostConfig.RestartPolicy?.Name === instance.restart
        ? {}
        : { RestartPolicy: { Name: instance.restart } }),
      ...(changed.some((name) => name in limits) ? limits : {}),
    };
    return { networks, update, extraLimits: changed.filter((name) => !(name in limits)) };
  }

  /**
   * Returns the container's expected networks. The one with its fixed address comes first, because it provides the
   * default route.
   */
  #networksOf(instance: DesiredInstance, labels: Observed['labels']): SharedNetwork[] {
    const { network, resources } = this.#parts;
    const address = addressIn(labels);
    const hasAddress = hasOwnAddress(instance.settings) && address !== '';
    return [
      ...(hasAddress ? [{ name: network.name, aliases: [], address }] : []),
      ...resources.networks.of(instance),
    ];
  }
}

function isRepairable({ networks, update }: Differences): boolean {
  return networks.length > 0 || Object.keys(update).length > 0;
}
