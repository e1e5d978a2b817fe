/**
 * The lease of the planner without its protocol, which has a simulator of its own: one host holds it while it reaches most others, and for
 * a while longer when only its daemon died. It comes and goes at any moment, and every holder has an epoch of its own.
 */
import type { SimRandom } from '../sim-random.ts';
import type { SimNode, World } from '../world.ts';

/** Needs of the lease of what surrounds it. */
export interface LeaseGround {
  readonly world: World<SimNode>;
  readonly random: SimRandom;
  /** Is the host switched on, whether or not its daemon runs? */
  readonly isOn: (index: number) => boolean;
  /** Somebody else holds it now, or nobody. */
  readonly changed: () => void;
}

const lookEveryMs = 250;
/** A holder that is cut off has lost it after so long, and nobody has it before. */
const expiryMs = 2_000;
/** The guard holds it for so long without its daemon. */
const daemonGoneMsMax = 30_000;

export class SimPlannerLease {
  #holder: number | null = null;
  #epoch = 0;
  #lostSinceMs: number | null = null;
  #daemonGoneSinceMs: number | null = null;
  /** Chance at each look that the holder gives it up for no reason. */
  #restlessness = 0;
  #isOrderly = false;

  /** Null: another host holds it, or nobody. */
  epochOf(index: number): number | null {
    return index === this.#holder && this.#lostSinceMs === null ? this.#epoch : null;
  }

  begin(ground: LeaseGround): void {
    this.#restlessness = ground.random.pick([0, 0.01, 0.1, 0.5]);
    this.#isOrderly = this.#restlessness > 0.1 || ground.random.chance(0.5);
    this.#look(ground);
  }

  /** From now on a holder keeps it while it can. */
  rest(): void {
    this.#restlessness = 0;
  }

  /** In order, and at once. The caller tells the hosts. */
  handTo(index: number): void {
    this.#holder = index;
    this.#epoch++;
  }

  #look(ground: LeaseGround): void {
    const { world, random } = ground;
    const before = `${this.epochOf(this.#holder ?? -1)}`;
    if (this.#holder !== null) this.#keep(this.#holder, ground);
    if (this.#holder === null) this.#give(ground);
    if (before !== `${this.epochOf(this.#holder ?? -1)}`) ground.changed();
    world.scheduler.after(random.between(0, 2 * lookEveryMs), () => this.#look(ground));
  }

  #keep(holder: number, ground: LeaseGround): void {
    const { nowMs } = ground.world;
    this.#daemonGoneSinceMs = ground.world.isUp(holder) ? null : (this.#daemonGoneSinceMs ?? nowMs);
    const isAbandoned = nowMs - (this.#daemonGoneSinceMs ?? nowMs) > daemonGoneMsMax;
    const isRestless = ground.random.chance(this.#restlessness);
    // A lease that is handed over in order has its next holder at once, while turns of the last one are still on their way.
    if (this.#lostSinceMs === null && isRestless && this.#isOrderly) {
      this.#holder = null;
      return;
    }
    const isGivenUp = isRestless || isAbandoned;
    if (this.#lostSinceMs === null && (isGivenUp || !this.#reachesMost(holder, ground)))
      this.#lostSinceMs = nowMs;
    if (this.#lostSinceMs !== null && nowMs - this.#lostSinceMs >= expiryMs) this.#holder = null;
  }

  #give(ground: LeaseGround): void {
    const { world, random } = ground;
    const able = world.ids.flatMap((_, index) =>
      world.isUp(index) && !world.isPaused(index) && this.#reachesMost(index, ground) ? index : [],
    );
    if (able.length === 0) return;
    this.#holder = random.pick(able);
    this.#epoch++;
    [this.#lostSinceMs, this.#daemonGoneSinceMs] = [null, null];
  }

  #reachesMost(index: number, { world, isOn }: LeaseGround): boolean {
    if (!isOn(index)) return false;
    const reached = world.ids.filter(
      (_, other) => other === index || (isOn(other) && !world.network.isCut(index, other)),
    );
    return 2 * reached.length > world.nodeCount;
  }
}
