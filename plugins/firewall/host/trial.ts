/**
 * Protects against lockouts when the firewall's allowlist or its outgoing rules change.
 * A change that only opens ports is confirmed
 * immediately. A stricter allowlist gets a trial: it applies only until a timeout in the kernel expires, so the
 * previous one returns automatically unless the new one is confirmed.
 */
import { randomBytes } from 'node:crypto';
import type { PluginContext } from '../../api.ts';
import { isNarrower, type Allowlist } from './allowlist.ts';
import type { OutgoingLimits } from '../schema/outgoing.ts';
import { blocksMore } from './outgoing.ts';
import type { StateFile } from '../../../daemon/system/state.ts';
import type { State } from './files.ts';

export interface Trial {
  readonly id: string;
  readonly allowlist: Allowlist;
  readonly outgoing: OutgoingLimits | undefined;
  leftMs(): number;
}

/** Why new firewall rules cannot be confirmed automatically. */
export interface LockoutRisk {
  readonly reason: string;
  /** True if the problem may resolve without an operator, so that it is worth trying the new rules again. */
  readonly mayPass: boolean;
}

/**
 * If new rules were reverted because no other host connected in time, they are tried again after this many confirmation
 * periods.
 */
const repeatFactor = 10;

export class Trials {
  readonly #clock: PluginContext['clock'];
  readonly #state: StateFile<State>;
  readonly #trialMs: number;
  /** The new rules that are waiting for confirmation, as of the last call to `want`. */
  running: Trial | null = null;
  #lapsed: { readonly allowlist: string; readonly atMs: number } | null = null;
  /** Why the current or most recently reverted new rules might lock someone out, or null if no risk is known yet. */
  risk: LockoutRisk | null = null;

  constructor(clock: PluginContext['clock'], state: StateFile<State>, trialMs: number) {
    this.#clock = clock;
    this.#state = state;
    this.#trialMs = trialMs;
  }

  get hasLapsed(): boolean {
    return this.#lapsed !== null;
  }

  async want(allowlist: Allowlist, outgoing?: OutgoingLimits): Promise<void> {
    const closesMore = allowlist !== null && isNarrower(allowlist, this.#state.now.kept);
    const deniesMore = blocksMore(outgoing, this.#state.now.outgoing);
    await this.#state.save({
      ...(!closesMore && { kept: allowlist }),
      ...(!deniesMore && { outgoing }),
    });
    if (!closesMore && !deniesMore) {
      this.running = this.#lapsed = this.risk = null;
      return;
    }
    const [text, nowMs] = [JSON.stringify([allowlist, outgoing]), this.#clock.monotonicMs()];
    if (JSON.stringify([this.running?.allowlist, this.running?.outgoing]) === text) {
      if (this.running?.leftMs() !== 0) return;
      this.running = null;
      this.#lapsed = { allowlist: text, atMs: nowMs };
    }
    const isDue = nowMs - (this.#lapsed?.atMs ?? 0) > this.#trialMs * repeatFactor;
    if (this.#lapsed?.allowlist === text && !(isDue && this.risk?.mayPass !== false)) return;
    const leftMs = (): number => Math.max(0, nowMs + this.#trialMs - this.#clock.monotonicMs());
    this.running = { id: randomBytes(8).toString('hex'), allowlist, outgoing, leftMs };
    this.#lapsed = this.risk = null;
  }

  /**
   * Makes the new rules permanent. Returns false if no rules are waiting for confirmation, or if their time has run
   * out.
   */
  async confirm(): Promise<boolean> {
    if (this.running === null || this.running.leftMs() === 0) return false;
    await this.#state.save({ kept: this.running.allowlist, outgoing: this.running.outgoing });
    this.running = this.risk = null;
    return true;
  }

  /** Discards the current or expired confirmation period, so that the next call to `want` starts a new one. */
  forget(): void {
    this.running = this.#lapsed = null;
  }
}
