/** The state that the source and the target each keep during a lease handover. */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeaseMoving } from '../guard-api.ts';
import type { Epoch } from '../model.ts';

export type ReleaseKind = 'handover' | 'release' | 'start-failed' | 'unwanted';

export interface OutgoingHandover {
  readonly kind: ReleaseKind;
  readonly id: string;
  readonly why: string;
  step: LeaseMoving['step'];
  /** The hosts that were asked to prepare. If there are several, the best one that becomes ready gets the lease. */
  targets: HostId[];
  readonly ready: HostId[];
  /** The time of each target's last message, or of the first request to it if it has not responded. */
  readonly heardMs: Map<HostId, number>;
  to: HostId | null;
  /** The standbys that have the last write. */
  copies: readonly HostId[];
  /** True once only the set of current copies remains to be stored before the release. */
  isFinishing: boolean;
  chooseMs: number;
  untilMs: number;
  resendMs: number;
  readonly commands: number[];
}

/** A lease that was handed over to this host. */
export interface ReceivedHandover {
  readonly from: HostId;
  /** The previous holder's reason for the handover, or '' if it gave none. */
  readonly why: string;
}

export interface IncomingHandover {
  readonly id: string;
  readonly from: HostId;
  /** The holder's reason for the handover, or '' if it gave none. */
  readonly why: string;
  step: 'preparing' | 'ready' | 'settling' | 'settled' | 'going' | 'done';
  untilMs: number;
}

/**
 * The previous holder's state after releasing the lease in a handover, while it waits for the new holder to confirm
 * that it has taken over.
 */
export interface PendingConfirmation {
  readonly id: string;
  readonly to: HostId;
  readonly epoch: Epoch;
  readonly why: string;
  readonly untilMs: number;
  resendMs: number;
  readonly commands: readonly number[];
}
