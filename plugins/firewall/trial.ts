/**
 * Decides which allowlist is confirmed and which is on trial. One that only opens ports is confirmed immediately. A
 * stricter one is loaded next to the confirmed one and applies until a kernel timeout expires, so it reverts
 * automatically unless it is confirmed.
 */
import { randomBytes } from 'node:crypto';
import type { PluginContext } from '../api.ts';
import type { StateFile } from './files.ts';
import { isNarrower } from './allowlist.ts';
import type { AllowlistEntry, Allowlist } from './allowlist.ts';

export interface Trial {
  readonly id: string;
  readonly wall: readonly AllowlistEntry[];
  leftMs(): number;
}

/** Why a trial cannot be confirmed automatically. */
export interface LockoutRisk {
  readonly reason: string;
  /** True if the problem may resolve without an operator, so that the trial is worth repeating. */
  readonly mayPass: boolean;
}

/** A trial that expired because no member connected is repeated after this multiple of its duration. */
const repeatFactor = 10;

export class Trials {
  readonly #clock: PluginContext['clock'];
  readonly #state: StateFile;
  readonly #trialMs: number;
  #trial: Trial | null = null;
  #lapsed: { readonly wall: string; readonly atMs: number } | null = null;
  /** The lockout risk of the current or last expired trial, or null if none is known yet. */
  doubt: LockoutRisk | null = null;

  constructor(clock: PluginContext['clock'], state: StateFile, trialMs: number) {
    this.#clock = clock;
    this.#state = state;
    this.#trialMs = trialMs;
  }

  /** The trial in progress, as of the last call to `want`. */
  get running(): Trial | null {
    return this.#trial;
  }

  get hasLapsed(): boolean {
    return this.#lapsed !== null;
  }

  async want(wall: Allowlist): Promise<void> {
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

  /** Confirms the rules on trial. Returns false if there is no trial or it has expired. */
  async confirm(): Promise<boolean> {
    if (this.#trial === null || this.#trial.leftMs() === 0) return false;
    await this.#state.save({ kept: this.#trial.wall });
    this.#trial = this.doubt = null;
    return true;
  }

  /** Discards the trial, so that the next `want` starts a new one. */
  forget(): void {
    this.#trial = this.#lapsed = null;
  }
}
