/** Chooses the events of the soak test and the hosts that they affect. */
import type { SimRandom } from '../sim/sim-random.ts';

const repeated = ['power cut', 'partition', 'full disk', 'rollout'] as const;
export type Kind = (typeof repeated)[number] | 'upgrade';

/**
 * Draws at random without replacement, so that all parts of a run are alike. This matters for comparing resource usage:
 * a daemon's memory depends on how long it has run, and a pool's usage on how long its host has been the primary.
 */
export class Schedule {
  readonly #random: SimRandom;
  readonly #hosts: readonly number[];
  readonly #undrawn = new Map<string, unknown[]>();

  constructor(random: SimRandom, hosts: readonly number[]) {
    this.#random = random;
    this.#hosts = hosts;
  }

  /** Yields every kind once in each round. The upgrade is in the first round, because it restarts all daemons. */
  *events(untilMs: number): Generator<Kind> {
    let round: readonly Kind[] = [...repeated, 'upgrade'];
    do {
      yield* round.map(() => this.#draw('kinds', round));
      round = repeated;
    } while (Date.now() < untilMs);
  }

  /** Of every two events of a kind, one affects the primary. The other events affect each host in turn. */
  victim(kind: Kind, primary: number): number {
    // The first host never loses power, so that its daemon lives long enough to show leaks.
    const hosts = this.#hosts.slice(kind === 'power cut' ? 1 : 0);
    const isPrimary = this.#draw(`${kind} on the primary`, [true, false]);
    return isPrimary && hosts.includes(primary) ? primary : this.#draw(kind, hosts);
  }

  #draw<T>(name: string, values: readonly T[]): T {
    const left = (this.#undrawn.get(name) ?? []) as T[];
    if (left.length === 0) left.push(...values);
    this.#undrawn.set(name, left);
    return left.splice(this.#random.index(left.length), 1)[0]!;
  }
}
