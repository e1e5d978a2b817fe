/**
 * The protocol for gracefully handing a lease over from its holder to another candidate.
 *
 * Only the holder can hand a lease over. It keeps renewing until the target has all data and its own gate is verified
 * empty. It then releases the lease, which is the only irreversible step. Until then either side can abort, and the
 * holder continues without interruption of its lease. The same code path, without a target, gives up a lease (on
 * `release`, after a failed start, or when the lease is no longer needed).
 *
 * 1. The holder sends `prepare`. The target's daemon pulls the image, creates the container and catches up on storage.
 *    The target responds with `here` until it can send `ready`.
 * 2. The holder's daemon stops the workload, and the guard empties the gate.
 * 3. The holder sends `stopped`. The target's daemon receives the final storage changes. The target responds with
 *    `here` until it can send `settled`.
 * 4. The holder releases the lease at the voters and sends `go`. The target acquires the lease immediately and sends
 *    `done`.
 *
 * A target may take a long time in steps 1 and 3, but must respond to every poll. One that does not is assumed to be
 * dead, unreachable or without its daemon, and is dropped.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { Giver } from './giver.ts';
import { handoverLimits } from './handover-talk.ts';
import type { HandoverHost } from './handover-talk.ts';
import type { Epoch } from '../model.ts';
import { Taker } from './taker.ts';
import type { Turn } from '../turn.ts';
import type { Handover } from '../wire/messages.ts';

export class Handovers {
  readonly #host: HandoverHost;
  readonly giver: Giver;
  readonly taker: Taker;
  #askAgainMs = 0;

  constructor(host: HandoverHost) {
    this.#host = host;
    const askDaemon = (turn: Turn): void => this.askDaemon(turn);
    this.giver = new Giver(host, askDaemon);
    this.taker = new Taker(host, askDaemon);
  }

  nextMs(): number {
    const next = Math.min(this.giver.nextMs(), this.taker.nextMs());
    return this.#isDaemonAsked ? Math.min(next, this.#askAgainMs) : next;
  }

  settle(turn: Turn): void {
    this.giver.settle(turn);
    if (this.#isDaemonAsked && turn.authorityMs >= this.#askAgainMs) this.askDaemon(turn);
    this.taker.settle(turn);
  }

  get #isDaemonAsked(): boolean {
    return this.#host.hasGate && (this.giver.isDaemonAsked || this.taker.isDaemonAsked);
  }

  /** Sends the daemon all pending handover requests. They are repeated because the daemon may have lost them. */
  askDaemon(turn: Turn): void {
    this.#askAgainMs = turn.authorityMs + handoverLimits.askAgainMs;
    if (!this.#host.hasGate) return;
    this.giver.tellDaemon(turn);
    this.taker.tellDaemon(turn);
  }

  /** Notifies both sides of a handover that this host now holds the lease. */
  active(epoch: Epoch, turn: Turn): void {
    // If this host reacquired a lease that it had handed over, the target will never confirm the handover.
    this.giver.onHolder(turn.self, epoch, turn);
    this.taker.onActive(epoch, turn);
  }

  onMessage(from: HostId, message: Handover, turn: Turn): void {
    switch (message.step) {
      case 'prepare':
        this.taker.onPrepare(from, message, turn);
        return;
      case 'stopped':
        this.taker.onStopped(from, message, turn);
        return;
      case 'go':
        if (message.to !== turn.self) return;
        if (this.#host.isHolding) this.active(this.#host.epoch, turn);
        else this.taker.onGo(from, message, turn);
        return;
      case 'ready':
        this.giver.onReady(from, message, turn);
        return;
      case 'settled':
        this.giver.onSettled(from, message, turn);
        return;
      case 'here':
        this.giver.onHere(from, message, turn);
        return;
      case 'done':
        this.giver.onHolder(from, message.epoch, turn);
        return;
      case 'abort':
        if (!this.taker.onAbort(from, message, turn)) this.giver.onAbort(from, message, turn);
        return;
      case 'ask':
        this.giver.onAsk(message, turn);
    }
  }
}
