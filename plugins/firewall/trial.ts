/**
 * Decides which wall is kept and which is on trial. One that only opens is kept at once. One that closes something stands beside the
 * kept one for as long as two elements live in the kernel: if nobody confirms it, the kept one is back by itself.
 */
import { randomBytes } from 'node:crypto';
import type { PluginContext } from '../api.ts';
import type { StateFile } from './files.ts';
import { isNarrower } from './wall.ts';
import type { Door, Wall } from './wall.ts';

export interface Trial {
  readonly id: string;
  readonly wall: readonly Door[];
  leftMs(): number;
}

/** Why a trial is not kept by itself. */
export interface Doubt {
  readonly reason: string;
  /** The doubt may pass without a person, so that the trial is worth repeating. */
  readonly mayPass: boolean;
}

/** A trial that ran out for want of a member is repeated after so many times its length. */
const repeatFactor = 10;

export class Trials {
  readonly #clock: PluginContext['clock'];
  readonly #state: StateFile;
  readonly #trialMs: number;
  #trial: Trial | null = null;
  #lapsed: { readonly wall: string; readonly atMs: number } | null = null;
  /** Of the trial that runs, or that ran out last; null: none is known yet. */
  doubt: Doubt | null = null;

  constructor(clock: PluginContext['clock'], state: StateFile, trialMs: number) {
    this.#clock = clock;
    this.#state = state;
    this.#trialMs = trialMs;
  }

  /** As of the last `want`. */
  get running(): Trial | null {
    return this.#trial;
  }

  get hasLapsed(): boolean {
    return this.#lapsed !== null;
  }

  async want(wall: Wall): Promise<void> {
    if (wall === null || !isNarrower(wall, this.#state.now.kept)) {
      await this.#state.save({ kept: wall });
      this.#trial = this.#lapsed = this.doubt = null;
      return;
    }
    const [text, nowMs] = [JSON.stringify(wall), this.#clock.monotonicMs()];
    if (JSON.stringify(this.#trial?.wall) === text) {
      if (this.#trial?.leftMs() !== 0) return;
      this.#trial = null;
      this.#lapsed = { wall: text, atMs: nowMs };
    }
    const isDue = nowMs - (this.#lapsed?.atMs ?? 0) > this.#trialMs * repeatFactor;
    if (this.#lapsed?.wall === text && !(isDue && this.doubt?.mayPass !== false)) return;
    const leftMs = (): number => Math.max(0, nowMs + this.#trialMs - this.#clock.monotonicMs());
    this.#trial = { id: randomBytes(8).toString('hex'), wall, leftMs };
    this.#lapsed = this.doubt = null;
  }

  /** False: there is no trial, or its time is over. */
  async confirm(): Promise<boolean> {
    if (this.#trial === null || this.#trial.leftMs() === 0) return false;
    await this.#state.save({ kept: this.#trial.wall });
    this.#trial = this.doubt = null;
    return true;
  }

  /** The next `want` begins anew. */
  forget(): void {
    this.#trial = this.#lapsed = null;
  }
}
