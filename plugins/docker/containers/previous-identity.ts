/**
 * Removes containers that this machine ran under a previous host identity. A host that loses its state directory loses
 * its identity and rejoins as a new host, while its old containers keep running. They would go unnoticed, and an
 * exclusive service might run twice.
 *
 * Another host's labels prove nothing, because several daemons may share an engine. The mounted hosts file does,
 * because it is in the state directory of the daemon that created the container. If that is our state directory, the
 * container is stopped and removed, and its data is kept. If the file exists elsewhere, the container belongs to
 * another daemon on this machine. If the file is missing, the owner is unknown and the container is reported to users.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ContainerInfo } from 'dockerode';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { ItemFailure, PluginContext } from '../../api.ts';
import { isInContainer } from '../../../daemon/system/container.ts';
import type { Engine } from '../engine/engine.ts';
import { reasonOf } from '../engine/errors.ts';
import { type Self, isOurs, isOwnName, label, type Labels } from '../labels.ts';
import { Limiter } from '../queues.ts';
import { queryContainers, removeContainer, callContainer } from '../engine/calls.ts';
import { listNetworks, removeNetwork } from '../network/bridges.ts';
import { killGate } from '../exclusive/gate-processes.ts';

const endsMax = 16;
/** The longest grace period that a process gets before it is killed. */
const stopMsMax = 120_000;
/** The maximum number of container names in an event. The rest are only counted. */
const namedMax = 20;

/** Finds the containers of this machine's previous host IDs, and running Trellis containers whose owner is unknown. */
function findPreviousContainers(
  containers: readonly ContainerInfo[],
  { self, stateDir }: PluginContext,
): Record<'own' | 'doubtful', readonly ContainerInfo[]> {
  const own: ContainerInfo[] = [];
  const doubtful: ContainerInfo[] = [];
  const root = `${join(stateDir, 'hosts')}/`;
  for (const container of containers) {
    const { Labels: labels, Names, Mounts, State } = container;
    const maker = creatorOf(labels);
    // Check the name as well, because an image committed from a Trellis container inherits its labels.
    if (maker === null || isOurs(labels, self)) continue;
    if (!Names.some((name) => isOwnName(name.slice(1), labels, maker))) continue;
    // The mounts may be missing from the container list while the engine is starting.
    const file = Mounts?.find(({ Destination }) => Destination === '/etc/hosts')?.Source;
    if (file?.startsWith(root) === true) own.push(container);
    else if (State === 'running' && (file === undefined || !existsSync(file)))
      doubtful.push(container);
  }
  return { own, doubtful };
}

function creatorOf(labels: Labels): Self | null {
  const { [label.cluster]: clusterId, [label.host]: hostId, [label.instance]: instance } = labels;
  if (clusterId === undefined || hostId === undefined || instance === undefined) return null;
  return { clusterId: clusterId as ClusterId, hostId: hostId as HostId };
}

export class PreviousIdentity {
  readonly #engine: Engine;
  readonly #context: PluginContext;
  readonly #isBlind: boolean;
  readonly #places = new Limiter(endsMax);
  /** The names of the containers that were removed since this process started. */
  readonly ended: string[] = [];
  readonly #makers = new Map<HostId, Self>();
  /** Changes that have not been reported yet. */
  readonly #news: string[] = [];
  /** The previous host IDs of this machine for which containers were found and removed. */
  hosts: readonly Self[] = [];
  #doubts: readonly ItemFailure[] = [];
  #isSettled = false;
  #ending: Promise<void> | null = null;

  /**
   * Set `isBlind` if the files of other daemons on this machine are not visible, as when the daemon runs in a
   * container.
   */
  constructor(parts: { engine: Engine; context: PluginContext; isBlind?: boolean }) {
    this.#engine = parts.engine;
    this.#context = parts.context;
    this.#isBlind = parts.isBlind ?? isInContainer();
  }

  /**
   * Removes the containers that this machine created under a previous host ID. Concurrent calls share one scan, and
   * later calls do nothing once none are left. Rejects if an engine call fails or a container cannot be stopped.
   */
  async end(): Promise<void> {
    if (this.#isSettled) return;
    this.#ending ??= this.#end().finally(() => (this.#ending = null));
    await this.#ending;
  }

  /** Adds the changes since the last report, and failures for containers with an unknown owner. */
  report(outcome: { readonly changes: string[]; readonly failures: ItemFailure[] }): void {
    outcome.changes.push(...this.#news.splice(0));
    outcome.failures.push(...this.#doubts);
  }

  async #end(): Promise<void> {
    // Skip a remote engine, because the ownership of its files cannot be checked from here.
    const isHere = this.#engine.endpoint.startsWith('unix://');
    const containers = isHere ? await queryContainers(this.#engine) : [];
    const { own, doubtful } = findPreviousContainers(containers, this.#context);
    const results = await Promise.allSettled(
      own.map((container) => this.#places.run(() => this.#remove(container))),
    );
    const ended = own.filter((_, at) => results[at]?.status === 'fulfilled').map(nameOf);
    for (const maker of own.flatMap(({ Labels }) => creatorOf(Labels) ?? []))
      this.#makers.set(maker.hostId, maker);
    if (ended.length > 0) this.#news.push(describeRemoved(ended.toSorted()));
    this.ended.push(...ended.toSorted());
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    this.hosts = [...this.#makers.values()];
    if (own.length > 0) await this.#removeNetworks();
    this.#doubts = this.#isBlind ? [] : doubtful.map(unknownOwnerFailure);
    this.#isSettled = doubtful.length === 0;
  }

  /**
   * Removes the networks that this machine created under a previous host ID, to free their address ranges. A network
   * that another container has joined is kept.
   */
  async #removeNetworks(): Promise<void> {
    for (const host of this.hosts)
      for (const { Id, Name: network } of await listNetworks(this.#engine, host))
        await removeNetwork(this.#engine, network, Id).catch((error: unknown) =>
          this.#context.log.warn('docker.former-network-stays', {
            network,
            reason: reasonOf(error),
          }),
        );
  }

  async #remove(container: ContainerInfo): Promise<void> {
    const { Id: id, Labels: labels } = container;
    const name = nameOf(container);
    // Kill the processes directly first. The container may be frozen in the cgroup of its old lease, which nothing will
    // thaw anymore, and Docker cannot stop a frozen container.
    if (labels[label.lease] !== undefined) await killGate(id, this.#context.timers);
    try {
      await callContainer(this.#engine, 'stop', { id, name, timeoutMs: stopMsMax });
    } catch (error) {
      // The container has already exited, or the removal below will kill it.
      this.#context.log.debug('docker.former-life-stop', { name, reason: reasonOf(error) });
    }
    await removeContainer(this.#engine, id, name);
  }
}

function describeRemoved(ended: readonly string[]): string {
  return `removed the containers of this host's previous cluster membership and kept their data: ${firstOf(ended, namedMax)}`;
}

function unknownOwnerFailure(container: ContainerInfo): ItemFailure {
  const name = nameOf(container);
  const reason = `container ${name} was created by another Trellis host whose state no longer exists on this machine`;
  const todo = `if no other host uses this container engine, remove it with \`docker rm -f ${name}\``;
  const details = { reason, todo };
  return { item: name, code: 'CONFLICT', message: reason, details, isTransient: false };
}

function nameOf({ Names: [name = ''], Id }: ContainerInfo): string {
  return name.slice(1) || Id;
}
