/** Timeouts and message helpers shared by the source and the target of a lease handover. */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { CurrentCopies } from './current-copies.ts';
import type { Eligibility } from './eligibility.ts';
import type { ReleaseKind } from './handover-state.ts';
import type { Epoch, LeaseName } from '../model.ts';
import type { EventContext } from '../event-context.ts';
import type { Handover } from '../wire/messages.ts';

/**
 * How long each step of a lease handover may wait for the other host or for a daemon. The handover is aborted when a
 * timeout expires.
 */
export const handoverLimits = Object.freeze({
  prepareMsMax: 180_000,
  /** In addition to the workload's stop grace period. */
  stopMsMax: 600_000,
  settleMsMax: 600_000,
  clearMsMax: 5_000,
  doneMsMax: 10_000,
  resendMs: 500,
  /**
   * The host that is to receive the lease counts as unreachable after this long without a response. It is polled every
   * `resendMs`.
   */
  silentMsMax: 3_000,
  /** The interval for repeating an unanswered request to the daemon. These requests are idempotent. */
  askAgainMs: 10_000,
  /**
   * If several hosts were asked to take over the lease, how long to wait for a preferred one after the first becomes
   * ready.
   */
  chooseMs: 300,
});

export interface HandoverHost {
  readonly name: LeaseName;
  readonly env: string;
  readonly epoch: Epoch;
  readonly isHolding: boolean;
  readonly desired: LeaseDesired | null;
  /** Whether an operator has frozen the lease, which prevents it from moving to another host. */
  readonly isFrozen: boolean;
  /** False if the lease has no workload, in which case the daemons have nothing to stop or prepare. */
  readonly hasGate: boolean;
  readonly isDaemonHere: boolean;
  readonly isGateEmpty: boolean;
  readonly copies: Pick<CurrentCopies, 'confirm' | 'isStored' | 'written'>;
  readonly eligibility: Pick<Eligibility, 'endHoldOff'>;
  newId(): string;
  /** Returns the other candidate hosts in order of preference. */
  others(): readonly HostId[];
  /** Returns the reason why this host may not acquire the lease once its containers exist, or '' if it may. */
  whyNotHere(when: 'prepared'): string;
  /** Releases the lease. Called once the workload's processes are gone and the handover or release is ready to complete. */
  released(kind: ReleaseKind, successor: HostId | null, why: string, turn: EventContext): void;
  /** Makes this host try to acquire the lease immediately, because the previous holder has released it to this host. */
  tryNow(turn: EventContext): void;
}

/**
 * Sends a handover message to the host `to`. The `to` field inside the message names the host that is to receive the
 * lease.
 */
export function sendHandover(
  { name, env }: HandoverHost,
  to: HostId,
  message: Pick<Handover, 'step' | 'id' | 'epoch' | 'to' | 'reason'>,
  turn: EventContext,
): void {
  const { step, id, epoch, reason } = message;
  turn.send(to, { kind: 'handover', env, name, step, id, epoch, to: message.to, reason });
}
