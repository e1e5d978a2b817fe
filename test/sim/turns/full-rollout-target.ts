/**
 * Simulates rollouts while hosts fail. Operators deploy good and bad images, change variables and instance counts,
 * restart services, make several changes within seconds and roll back. The running containers are checked after every
 * change, and must match the plan in the end.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { levelPut } from '../../../crdt/levels.ts';
import type { CommittedPlan } from '../../../daemon/node-api.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { changesLevel } from '../../../daemon/plan/rollout/rollout-records.ts';
import { ReplacementChecker } from './replacements.ts';
import { changedServices, drawEdit } from './changed-services.ts';
import type { ChangedService } from './changed-services.ts';
import { SimEngine } from '../sim-engine.ts';
import { withRollback, unsettledIn } from './settled.ts';
import { SimPlannerLease } from './sim-planner-lease.ts';
import type { SimRandom } from '../sim-random.ts';
import type { Target } from '../target.ts';
import { serviceLeaves, worldFor } from '../trellis-world.ts';
import type { TrellisWorld, TrellisWorldOptions } from '../trellis-world.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';

const role = 'c'.repeat(16) as ObjectId;

export const fullRolloutTarget: Target = {
  name: 'changes',
  nodesMin: 1,
  nodesMax: 5,
  forMsMax: 180_000,
  make(options) {
    const { random } = options;
    const engines: SimEngine[] = [];
    const lease = new SimPlannerLease();
    const services = changedServices(random);
    const plans = new Map<number, CommittedPlan>();
    const checker = new ReplacementChecker(
      (id) => services.find((one) => one.id === id),
      () => [...plans.values()],
    );
    const special: Partial<TrellisWorldOptions> = {
      isStarted: false,
      makeEngine: (of) => {
        const slowness = random.pick([1, 1, 1, 5]);
        const engine = new SimEngine({ ...of, slowness, onTruth: () => check() });
        engines.push(engine);
        return engine;
      },
      plannerLease: (index) => lease.epochOf(index),
      unsettled: (of) => unsettled(of, engines),
    };
    const world: TrellisWorld = worldFor(options, special);
    const check = (): void => {
      for (const index of world.up()) {
        const plan = world.node(index).node.committedPlan();
        if (plan !== null) plans.set(index, plan);
      }
      const truth = engines.map((engine) => engine.truth());
      checker.check(world.nowMs, truth);
    };
    lease.begin({
      world,
      random: random.fork('lease'),
      isOn: (index) => engines[index]?.isOn === true,
      changed: () => {
        for (const index of world.up()) world.node(index).node.leasesChanged();
      },
    });
    world.startAll();
    const workload = new Workload(world, random, services);
    return {
      world,
      convergeWithinMs: 400_000,
      begin: (forMs) => {
        workload.begin(forMs);
        world.at(forMs, () => lease.rest());
      },
    };
  },
};

class Workload {
  readonly #world: TrellisWorld;
  readonly #random: SimRandom;
  readonly #services: readonly ChangedService[];
  #version = 1;

  constructor(world: TrellisWorld, random: SimRandom, services: readonly ChangedService[]) {
    this.#world = world;
    this.#random = random;
    this.#services = services;
  }

  begin(forMs: number): void {
    const puts = this.#services.flatMap(({ id, spec }) =>
      serviceLeaves(spec, { service: id, role }),
    );
    this.#change(0, [levelPut(changesLevel), ...puts]);
    const everyMs = this.#random.pick([3_000, 10_000, 30_000]);
    const next = (): void => {
      if (this.#world.nowMs > forMs) return;
      this.#act();
      this.#world.scheduler.after(this.#random.between(0, 2 * everyMs), next);
    };
    this.#world.scheduler.after(15_000, next);
  }

  #act(): void {
    const index = this.#random.index(this.#world.nodeCount);
    if (!this.#world.isUp(index) || this.#world.isPaused(index)) return;
    const service = this.#random.pick(this.#services);
    const kind = this.#random.pick(['one', 'one', 'one', 'three', 'two services', 'back'] as const);
    if (kind === 'back') this.#rollBack(index, service);
    else if (kind === 'two services')
      this.#change(index, [
        ...this.#putsOf(service),
        ...this.#putsOf(this.#random.pick(this.#services)),
      ]);
    else this.#change(index, this.#putsOf(service));
    if (kind !== 'three') return;
    for (const afterMs of [500, 2_000])
      this.#world.scheduler.after(this.#random.between(0, afterMs), () => {
        if (this.#world.isUp(index)) this.#change(index, this.#putsOf(service));
      });
  }

  #putsOf({ id, spec }: ChangedService): readonly LeafPut[] {
    const edit = drawEdit(this.#random, ++this.#version);
    if (edit.count !== undefined && spec.count?.perRole === undefined) return [];
    const { name, role: of } = spec;
    const unchanged = new Set(objectToLeaves('service', { name, role: of, image: '' }).keys());
    return [...objectToLeaves('service', { name, role: of, image: '', ...edit })]
      .filter(([pointer]) => !unchanged.has(pointer) || (pointer === '/image' && edit.image))
      .map(([pointer, value]) => ({ object: id, pointer, value }));
  }

  #change(index: number, puts: readonly LeafPut[]): void {
    const node = this.#world.node(index);
    const known = (put: LeafPut): boolean =>
      this.#version === 1 || node.node.reader('env/prod').leaves(put.object).size > 0;
    if (!puts.every(known)) return;
    node.edit(puts, (result) => {
      if (result instanceof ClusterError || !this.#world.isUp(index)) return;
      if (this.#world.node(index) === node) node.apply(() => {});
    });
  }

  /** Rolls back a service, like `trellis service rollback`. */
  #rollBack(index: number, { id }: ChangedService): void {
    this.#world.node(index).apply(
      () => {},
      (inputs) => withRollback(id, inputs),
    );
  }
}

function unsettled(world: TrellisWorld, engines: readonly SimEngine[]): string | null {
  const [first] = world.up();
  const committed = first === undefined ? null : world.node(first).node.committedPlan();
  if (committed === null) return null;
  return unsettledIn(committed, engines, (host) =>
    world.kitHosts.findIndex((one) => one.host === host),
  );
}
