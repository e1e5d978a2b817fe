/** The rules by which a pool host admits the user of a copy. They do no I/O, so the simulator runs them too. */
import type { CopyReply, CopyRequest, CopyState } from './records.ts';

export class CopyGate {
  /** Until then, the holder cannot have acknowledged a write without this copy. */
  #confirmedUntilMs = -Infinity;
  #isConfirmed = false;
  #lastReply = { ticket: 0, atMs: -Infinity };
  readonly #newSecret: () => string;

  /** `newSecret` returns 32 random hexadecimal digits. */
  constructor(newSecret: () => string) {
    this.#newSecret = newSecret;
  }

  /** Returns the state to store before replying. A new password means that the previous holder must be disconnected. */
  admit(before: CopyState, request: CopyRequest, initiator: string, nowMs: number): CopyState {
    const { owner, epoch, history, confirm } = request;
    const isSameOwner = owner === before.owner;
    let state = before;
    if (!isSameOwner || epoch > before.epoch) {
      this.#isConfirmed = isSameOwner && nowMs < this.#confirmedUntilMs;
      this.#confirmedUntilMs = -Infinity;
      const password = this.#newSecret();
      state = { ...state, owner, epoch, initiator, password, wasAttached: false };
    } else if (epoch < before.epoch || initiator !== before.initiator)
      throw new Error(`another host has opened the copy under epoch ${before.epoch}`);
    if (history !== undefined && history.generation >= state.generation) {
      const isAttached = history.attached.includes(state.id);
      const wasAttached = state.wasAttached || isAttached;
      state = { ...state, ...history, isFresh: false, wasAttached };
      if (!isAttached) this.#confirmedUntilMs = -Infinity;
      // Counting from an earlier reply keeps a delayed request from extending the time.
      else if (confirm?.ticket === this.#lastReply.ticket)
        this.#confirmedUntilMs = this.#lastReply.atMs + confirm.forMs;
    }
    return state;
  }

  reply(state: CopyState, hasSuperblock: boolean, nowMs: number): CopyReply {
    const { generation, attached, target, initiator, password, sizeBytes } = state;
    const ticket = Number.parseInt(this.#newSecret().slice(0, 12), 16);
    this.#lastReply = { ticket, atMs: nowMs };
    return {
      generation,
      attached,
      target,
      initiator,
      password,
      ticket,
      sizeBytes,
      hasSuperblock,
      isFresh: state.isFresh,
      wasAttached: state.wasAttached,
      isConfirmed: this.#isConfirmed,
    };
  }
}
