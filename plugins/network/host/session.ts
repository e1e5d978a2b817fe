/**
 * Tracks whether one peer responds directly. A silent peer is recreated with its next endpoint. That starts a handshake
 * at once, and makes WireGuard accept a peer whose clock was set back. No side effects.
 */
import type { LivePeer } from './device.ts';

const quietMs = 9_000;
/** WireGuard itself responds to a packet within 10 s, even if a firewall drops the probe. */
const silentMs = 12_000;
const attemptMs = 3_000;
const slowAttemptMs = 20_000;
const quickPollMs = 400;

export class Session {
  isDirect = false;
  /** When `step` should run next. */
  dueMs = 0;
  #circumstances: string | null = null;
  #receivedBytes = 0;
  #heardMs = 0;
  #deadlineMs = 0;
  #attempts = 0;

  /** A change in `circumstances`, such as a reboot of the peer, makes the session check its path at once. */
  step(
    live: LivePeer | undefined,
    endpoints: readonly string[],
    circumstances: string,
    nowMs: number,
  ): 'wait' | 'probe' | { readonly endpoint: string | undefined } {
    const wasDirect = this.isDirect;
    if (live?.hasHandshake === true && live.receivedBytes !== this.#receivedBytes) {
      [this.isDirect, this.#attempts, this.#deadlineMs] = [true, 0, Infinity];
      [this.#receivedBytes, this.#heardMs] = [live.receivedBytes, nowMs];
    }
    if (circumstances !== this.#circumstances) {
      this.#attempts = 0;
      this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + (this.isDirect ? attemptMs : 0));
    }
    this.#circumstances = circumstances;
    const isRestarted = wasDirect && live?.hasHandshake === false;
    if (live === undefined || isRestarted || nowMs >= this.#deadlineMs) {
      const endpoint = endpoints[this.#attempts++ % endpoints.length];
      const isQuick = this.#attempts <= 2 * endpoints.length + 2;
      [this.isDirect, this.#receivedBytes] = [false, 0];
      this.#deadlineMs = nowMs + (isQuick ? attemptMs : slowAttemptMs);
      this.dueMs = isQuick ? nowMs + quickPollMs : this.#deadlineMs;
      return { endpoint };
    }
    if (this.isDirect && nowMs - this.#heardMs >= quietMs)
      this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + silentMs);
    const isUrgent = this.#deadlineMs - nowMs <= attemptMs;
    this.dueMs = isUrgent ? Math.min(this.#deadlineMs, nowMs + 1_000) : this.#deadlineMs;
    return this.isDirect && this.#deadlineMs !== Infinity ? 'probe' : 'wait';
  }
}
