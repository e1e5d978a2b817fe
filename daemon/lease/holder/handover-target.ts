/**
 * The receiving host's side of a lease handover. It prepares the workload, receives the final storage changes, and
 * acquires the lease when the previous holder sends `go`.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { ReceivedHandover, IncomingHandover } from './handover-state.ts';
import { handoverLimits, sendHandover, type HandoverHost } from './handover-protocol.ts';
import type { Epoch } from '../model.ts';
import type { EventContext } from '../event-context.ts';
import type { Handover } from '../wire/messages.ts';

export class HandoverTarget {
  readonly #host: HandoverHost;
  readonly #askDaemon: (turn: EventContext) => void;
  #taking: IncomingHandover | null = null;

  constructor(host: HandoverHost, askDaemon: (turn: EventContext) => void) {
    this.#host = host;
    this.#askDaemon = askDaemon;
  }

  /** The host that handed the lease over to this one and its reason, or null if there was no handover. */
  get given(): ReceivedHandover | null {
    const taking = this.#taking;
    const isGiven =
      taking?.step === 'going' || taking?.step === 'done' || taking?.step === 'settled';
    return isGiven ? { from: taking.from, why: taking.why } : null;
  }

  /** Whether the holder has released the lease to this host, which has yet to acquire it. */
  get isDue(): boolean {
    return this.#taking?.step === 'going';
  }

  /** Whether the handover is waiting for the daemon to prepare the workload or finish syncing storage. */
  get isDaemonAsked(): boolean {
    const step = this.#taking?.step;
    return step === 'preparing' || step === 'settling';
  }

  nextMs(): number {
    return this.#taking?.untilMs ?? Infinity;
  }

  settle(turn: EventContext): void {
    if (this.#taking && turn.authorityMs >= this.#taking.untilMs) this.#taking = null;
  }

  onPrepared(id: string, isReady: boolean, why: string, turn: EventContext): boolean {
    const taking = this.#taking;
    if (taking?.id !== id || taking.step !== 'preparing') return false;
    this.#takingStep(isReady, 'ready', why, turn);
    return true;
  }

  onSettled(id: string, isSettled: boolean, why: string, turn: EventContext): boolean {
    const taking = this.#taking;
    if (taking?.id !== id || taking.step !== 'settling') return false;
    this.#takingStep(isSettled, 'settled', why, turn);
    return true;
  }

  #takingStep(isDone: boolean, step: 'ready' | 'settled', why: string, turn: EventContext): void {
    const taking = this.#taking!;
    if (isDone) {
      taking.step = step;
      this.#answer(taking.from, step, taking.id, turn);
    } else {
      this.#taking = null;
      this.#answer(taking.from, 'abort', taking.id, turn, { reason: why });
    }
  }

  /** Confirms to the previous holder that this host now holds the lease. */
  onActive(epoch: Epoch, turn: EventContext): void {
    const taking = this.#taking;
    if (!taking) return;
    taking.step = 'done';
    this.#answer(taking.from, 'done', taking.id, turn, { epoch });
  }

  /**
   * Asks the daemon to prepare the workload or finish syncing. The request is repeated because the daemon may have lost
   * it.
   */
  notifyDaemon(turn: EventContext): void {
    const { name } = this.#host;
    const taking = this.#taking;
    if (taking?.step === 'preparing')
      turn.notice({ kind: 'prepare', name, id: taking.id, from: taking.from });
    if (taking?.step === 'settling')
      turn.notice({ kind: 'settle', name, id: taking.id, from: taking.from });
  }

  // ---- Messages from the holder
  // -------------------------------------------------------------------------------------------

  onPrepare(from: HostId, message: Handover, turn: EventContext): void {
    if (message.to !== turn.self) return;
    const taking = this.#taking;
    if (taking?.id === message.id) {
      if (taking.step === 'ready') this.#answer(from, 'ready', taking.id, turn);
      if (taking.step === 'preparing') this.#sendHeartbeat(taking, turn);
      return;
    }
    const why = this.#host.whyNotHere('prepared');
    if (why !== '' || !this.#host.isDaemonHere) {
      const reason = why === '' ? 'its daemon is not running' : why;
      this.#answer(from, 'abort', message.id, turn, { reason });
      return;
    }
    this.#taking = newIncomingHandover(message, from, turn);
    if (this.#host.hasGate) {
      this.#sendHeartbeat(this.#taking, turn);
      this.#askDaemon(turn);
    } else this.#takingStep(true, 'ready', '', turn);
  }

  /**
   * Tells the lease holder that this host is still preparing to take over. Nothing is sent while the daemon is down,
   * because the host would never become ready.
   */
  #sendHeartbeat(taking: IncomingHandover, turn: EventContext): void {
    if (this.#host.isDaemonHere) this.#answer(taking.from, 'here', taking.id, turn);
  }

  onStopped(from: HostId, message: Handover, turn: EventContext): void {
    const taking = this.#taking;
    if (taking?.id !== message.id || taking.from !== from) {
      // This guard has restarted and lost the handover's state, so abort and let the holder continue.
      this.#answer(from, 'abort', message.id, turn, {
        reason: 'the guard process on the target host restarted during the handover',
      });
      return;
    }
    if (taking.step === 'settled') {
      this.#answer(from, 'settled', taking.id, turn);
    } else if (taking.step === 'ready') {
      taking.step = 'settling';
      this.#sendHeartbeat(taking, turn);
      this.#askDaemon(turn);
    } else if (taking.step === 'settling') this.#sendHeartbeat(taking, turn);
  }

  /** Acquires the lease immediately, because the holder has released it for this host. */
  onGo(from: HostId, message: Handover, turn: EventContext): void {
    this.#taking ??= newIncomingHandover(message, from, turn);
    // A stale `go` message must not advance a newer handover.
    if (this.#taking.id === message.id) this.#taking.step = 'going';
    this.#host.tryNow(turn);
  }

  /** Handles an abort from the holder. Returns false if it does not refer to a handover to this host. */
  onAbort(from: HostId, message: Handover, turn: EventContext): boolean {
    const taking = this.#taking;
    if (taking?.id !== message.id || taking.from !== from) return false;
    this.#taking = null;
    const { name } = this.#host;
    turn.notice({ kind: 'resume', name, id: message.id, why: message.reason });
    return true;
  }

  #answer(
    to: HostId,
    step: Handover['step'],
    id: string,
    turn: EventContext,
    { epoch = 0, reason = '' }: { readonly epoch?: Epoch; readonly reason?: string } = {},
  ): void {
    sendHandover(this.#host, to, { step, id, epoch, to: turn.self, reason }, turn);
  }
}

function newIncomingHandover(
  { id, reason }: Handover,
  from: HostId,
  turn: EventContext,
): IncomingHandover {
  const waitMs =
    handoverLimits.prepareMsMax + handoverLimits.stopMsMax + handoverLimits.settleMsMax;
  return { id, from, why: reason, step: 'preparing', untilMs: turn.authorityMs + waitMs };
}
