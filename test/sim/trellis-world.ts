/** Simulates a cluster of N hosts that are all members from the start. Their container engines outlive their daemons. */
import { objectToLeaves } from '../../crdt/kinds/object.ts';
import type { ServiceSpec } from '../../crdt/kinds/service.ts';
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import { defaultConfig, type Config } from '../../daemon/base/config.ts';
import type { TrellisNode } from '../../daemon/member/node/node.ts';
import { ClusterKit, type KitHost } from '../cluster-kit.ts';
import { documentsDifference } from './checkers/equal-documents.ts';
import { SimCrypto } from './sim-crypto.ts';
import { SimEngine, type Engine, type EngineChange, type EngineOptions } from './sim-engine.ts';
import { SimRandom } from './sim-random.ts';
import type { Target } from './target.ts';
import { TrellisSimNode, type DaemonComponents, type TrellisSimOptions } from './trellis-node.ts';
import { World, type SimNode, type SimPorts, type WorldOptions } from './world.ts';
import type { SignedBytes } from '../../crdt/records.ts';

export interface TrellisWorldOptions extends Omit<
  WorldOptions<TrellisSimNode>,
  'factory' | 'pending'
> {
  readonly config?: Config;
  readonly roles?: readonly string[];
  /** The environment of each host, by index. Defaults to that of the kit. */
  readonly envs?: readonly string[];
  readonly kit?: ClusterKit;
  /** Creates each host's container engine. By default, every desired container starts after a short delay. */
  readonly makeEngine?: (options: EngineOptions) => Engine;
  /** If false, the caller starts the nodes after setting up what they depend on. */
  readonly isStarted?: boolean;
  /**
   * Creates a stub for a host that only needs to be visible to the others, or returns null for a complete node. Do not
   * call `node(index)` for a stub.
   */
  makeDistant?(host: KitHost, index: number, ports: SimPorts): SimNode | null;
  /** Creates a node. Defaults to a node of the current release. */
  readonly makeNode?: (options: TrellisSimOptions) => TrellisSimNode;
  /**
   * Returns the planner lease's epoch if this host holds it. By default, the running host with the lowest index holds
   * it.
   */
  readonly plannerLease?: (index: number) => number | null;
  /** Returns a host's feature level each time its daemon starts. Defaults to the current level. */
  readonly levelOf?: (index: number) => number;
  /**
   * An extra convergence check that describes what is pending, or returns null. Documents and plans must always agree
   * as well.
   */
  readonly unsettled?: (world: TrellisWorld) => string | null;
  /** Creates additional daemon components each time a daemon starts. */
  around?(host: KitHost, index: number, ports: SimPorts): DaemonComponents;
}

export class TrellisWorld extends World<TrellisSimNode> {
  readonly kit: ClusterKit;
  readonly kitHosts: readonly KitHost[];
  /** The roster records, which end with one for each host. */
  readonly founding: readonly SignedBytes[];
  readonly engines: readonly Engine[];
  /** Every container start and stop, in order. */
  readonly engineChanges: EngineChange[];

  constructor(options: TrellisWorldOptions) {
    const crypto = options.crypto ?? new SimCrypto();
    const kit = options.kit ?? new ClusterKit(crypto, { label: `seed ${options.seed}` });
    const kitHosts: KitHost[] = [];
    const engines: Engine[] = [];
    const changes: EngineChange[] = [];
    const lives: number[] = [];
    const founding = [kit.authorityRecord, kit.operatorRecord];
    const envOf = (index: number): string => options.envs?.[index] ?? kit.env;
    const planners = new Map<string, PerfectPlannerLease>();
    const makeEngine = options.makeEngine ?? ((of) => new SimEngine(of));
    super({
      ...options,
      factory: (ports, index) => {
        lives[index] = (lives[index] ?? 0) + 1;
        const host = kitHosts[index] as KitHost;
        const distant = options.makeDistant?.(host, index, ports) ?? null;
        if (distant !== null) return distant as unknown as TrellisSimNode;
        const around = options.around?.(host, index, ports);
        const make = options.makeNode ?? ((of) => new TrellisSimNode(of));
        return make({
          ports,
          config: options.config ?? defaultConfig,
          kit,
          host,
          index,
          life: lives[index],
          founding,
          engine: engines[index] as Engine,
          plannerLease: () =>
            options.plannerLease === undefined
              ? planners.get(envOf(index))!.epochOf(index)
              : options.plannerLease(index),
          ...(around === undefined ? {} : { around }),
          ...(options.levelOf === undefined ? {} : { level: options.levelOf(index) }),
        });
      },
      pending: (world) =>
        describePending(world as TrellisWorld) ??
        options.unsettled?.(world as TrellisWorld) ??
        null,
    });
    for (const [index, node] of this.ids.entries()) {
      const keys = crypto.keyPair(this.keySeed(index));
      const host: KitHost = { ...kit.host(index), node, keys };
      kitHosts.push(host);
      founding.push(kit.member(host, { roles: options.roles ?? ['web'], env: envOf(index) }));
      planners.set(
        envOf(index),
        new PerfectPlannerLease(() => this.up().filter((other) => envOf(other) === envOf(index))),
      );
      engines.push(
        makeEngine({
          host: index,
          scheduler: this.scheduler,
          random: new SimRandom(`${options.seed}/engine${index}`),
          onChange: (change) => changes.push(change),
        }),
      );
    }
    this.kit = kit;
    this.founding = founding;
    this.kitHosts = kitHosts;
    this.engines = engines;
    this.engineChanges = changes;
    if (options.isStarted !== false) this.startAll();
  }

  /** Returns the running nodes with their names for failure reports. */
  nodesUp(): readonly { readonly name: string; readonly node: TrellisNode }[] {
    return this.up().map((index) => ({ name: `n${index}`, node: this.node(index).node }));
  }

  override crash(index: number, how: 'kill' | 'power' = 'kill'): void {
    const wasUp = this.isUp(index);
    super.crash(index, how);
    const engine = this.engines[index];
    if (!wasUp || engine === undefined) return;
    engine.listener = null;
    if (how === 'power') engine.powerOff();
  }

  /** Returns the indexes of the hosts that currently run this instance. */
  hostsRunning(instance: string): readonly number[] {
    return this.engines.flatMap((engine, index) =>
      engine.running().includes(instance) ? [index] : [],
    );
  }
}

export function worldFor(
  { seed, swarm, print }: Pick<Parameters<Target['make']>[0], 'seed' | 'swarm' | 'print'>,
  special: Partial<TrellisWorldOptions> = {},
): TrellisWorld {
  const { nodeCount, network, storage, driftMax, wallOffsetMsMax } = swarm;
  const more = print === undefined ? {} : { print };
  return new TrellisWorld({
    seed,
    nodeCount,
    network,
    storage,
    driftMax,
    wallOffsetMsMax,
    ...more,
    ...special,
  });
}

/**
 * An idealized planner lease; the real protocol has its own simulator. The running host with the lowest index always
 * holds it, regardless of partitions, and each change of holder increments the epoch.
 */
class PerfectPlannerLease {
  readonly #up: () => readonly number[];
  #holder = -1;
  #epoch = 0;

  constructor(up: () => readonly number[]) {
    this.#up = up;
  }

  /** Returns the lease's epoch if this host holds it, or null otherwise. */
  epochOf(index: number): number | null {
    const lowest = this.#up()[0] ?? -1;
    if (lowest !== this.#holder) {
      this.#holder = lowest;
      this.#epoch += 1;
    }
    return index === lowest ? this.#epoch : null;
  }
}

/** Returns the document leaves that add a service and its role to an empty environment. */
export function serviceLeaves(
  spec: ServiceSpec,
  ids: { service: ObjectId; role: ObjectId },
): readonly LeafPut[] {
  const put = (
    object: ObjectId,
    leaves: Iterable<readonly [string, LeafPut['value']]>,
  ): LeafPut[] => [...leaves].map(([pointer, value]) => ({ object, pointer, value }));
  return [
    ...put(ids.role, objectToLeaves('role', { name: spec.role, source: 'sim' })),
    ...put(ids.service, objectToLeaves('service', { source: 'sim', ...spec })),
    { object: 'names', pointer: pointerOf('role', spec.role), value: ids.role },
    { object: 'names', pointer: pointerOf('service', spec.name), value: ids.service },
  ];
}

function describePending(world: TrellisWorld): string | null {
  const up = world.up();
  const indexes = new Map(world.ids.map((id, index) => [id, index]));
  for (const by of up) {
    for (const member of world.node(by).node.allMembers()) {
      if (member.isSelf) continue;
      const about = indexes.get(member.node) ?? -1;
      if (world.isUp(about) !== (member.liveness === 'alive'))
        return `n${by} sees n${about} ${member.liveness}`;
    }
  }
  return documentsDifference(world.nodesUp());
}
