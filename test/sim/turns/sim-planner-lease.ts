/**
 * A simplified planner lease; the real protocol has its own simulator. A host holds it while it reaches a majority, and
 * for a while after its daemon dies. The lease may move at any time, and each holder gets a new epoch.
 */
import type { SimRandom } from '../sim-random.ts';
import type { SimNode, World } from '../world.ts';

/** The parts of the simulation that the planner lease depends on. */
export interface LeaseContext {
  readonly world: World<SimNode>;
  readonly random: SimRandom;
  /** Whether the host is powered on, even if its daemon is down. */
  readonly isOn: (index: number) => boolean;
  /** Called when the lease changes holder or becomes free. */
  readonly changed: () => void;
}

const checkEveryMs = 250;
/** Time after which a partitioned holder's lease expires. No other host acquires it earlier. */
const expiryMs = 2_000;
/** How long the guard process keeps the lease while its daemon is down. */
const daemonGoneMsMax = 30_000;

export class SimPlannerLease {
  #holder: number | null = null;
  #epoch = 0;
  #lostSinceMs: number | null = null;
  #daemonGoneSinceMs: number | null = null;
  /** Probability, at each check, that the holder releases the lease for no reason. */
  #restlessness = 0;
  #isOrderly = false;

  /** Returns the lease's epoch if this host holds it, or null otherwise. */
  epochOf(index: number): number | null {
    return index === this.#holder && this.#lostSinceMs === null ? this.#epoch : null;
  }

  begin(context: LeaseContext): void {
    this.#restlessness = context.random.pick([0, 0.01, 0.1, 0.5]);
    this.#isOrderly = this.#restlessness > 0.1 || context.random.chance(0.5);
    this.#check(context);
  }

  /** Stops random releases, so that a holder keeps the lease as long as it can. */
  rest(): void {
    this.#restlessness = 0;
  }

  /** Hands the lease over immediately. The caller must notify the hosts. */
  handTo(index: number): void {
    this.#holder = index;
    this.#epoch++;
  }

  #check(context: LeaseContext): void {
    const { world, random } = context;
    const before = `${this.epochOf(this.#holder ?? -1)}`;
    if (this.#holder !== null) this.#keep(this.#holder, context);
    if (this.#holder === null) this.#give(context);
    if (before !== `${this.epochOf(this.#holder ?? -1)}`) context.changed();
    world.scheduler.after(random.between(0, 2 * checkEveryMs), () => this.#check(context));
  }

  #keep(holder: number, context: LeaseContext): void {
    const { nowMs } = context.world;
    this.#daemonGoneSinceMs = context.world.isUp(holder)
      ? null
      : (this.#daemonGoneSinceMs ?? nowMs);
    const isAbandoned = nowMs - (this.#daemonGoneSinceMs ?? nowMs) > daemonGoneMsMax;
    const isRestless = context.random.chance(this.#restlessness);
    // In a planned handover, the next holder takes over immediately, while rollout steps from the previous holder are
    // still in flight.
    if (this.#lostSinceMs === null && isRestless && this.#isOrderly) {
      this.#holder = null;
      return;
    }
    const isGivenUp = isRestless || isAbandoned;
    if (this.#lostSinceMs === null && (isGivenUp || !this.#reachesMost(holder, context)))
      this.#lostSinceMs = nowMs;
    if (this.#lostSinceMs !== null && nowMs - this.#lostSinceMs >= expiryMs) this.#holder = null;
  }

  #give(context: LeaseContext): void {
    const { world, random } = context;
    const able = world.ids.flatMap((_, index) =>
      world.isUp(index) && !world.isPaused(index) && this.#reachesMost(index, context) ? index : [],
    );
    if (able.length === 0) return;
    this.#holder = random.pick(able);
    this.#epoch++;
    [this.#lostSinceMs, this.#daemonGoneSinceMs] = [null, null];
  }

  #reachesMost(index: number, { world, isOn }: LeaseContext): boolean {
    if (!isOn(index)) return false;
    const reached = world.ids.filter(
      (_, other) => other === index || (isOn(other) && !world.network.isCut(index, other)),
    );
    return 2 * reached.length > world.nodeCount;
  }
}
