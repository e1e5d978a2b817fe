/**
 * The interface between the lease core and its runtime, which is either the guard process (`guard/`) or the simulator
 * (`test/sim/lease/`). The core is synchronous: it takes one event and returns the effects to execute, in order.
 *
 * Rules for the runtime:
 * - Read `now` once per event. It must never go backward.
 * - The core checks its deadlines in every handler, so `tick` only wakes it up. Send one at least every `tickMs` while
 *   any lease is held. A late tick can reduce availability, but never safety.
 * - Execute the effects of an event in order. Store `core.volatileState()` (on tmpfs, without fsync) before the first
 *   `send`, `persist`, `gate` or `lease-file` effect, because anything that peers or the kernel act on must survive
 *   kill -9. A `persist` must be durable before its `then` effects run.
 * - `send` never targets the local host. Messages to the local acceptor are handled within the same event.
 * - `nextDeadlineMs()` is on the monotonic clock, or Infinity if there is no deadline. Send a `tick` at that time or
 *   soon after.
 * - Answer each gate effect with a `gate` event that has the same token. A newer token invalidates older responses.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { GuardCommand, GuardDesired, GuardReply, GuardNotice } from './guard-api.ts';
import type { ChosenConfig, Epoch, LeaseName, Owner, ProfileName } from './model.ts';
import type { Message } from './wire/messages.ts';
import type { HistoryEntry } from './history.ts';

/** Maximum interval between deadline checks while a cgroup gate is open. */
export const tickMs = 20;

export type CoreEvent =
  | { readonly kind: 'message'; readonly from: HostId; readonly message: Message }
  | { readonly kind: 'tick' }
  | { readonly kind: 'desired'; readonly desired: GuardDesired }
  | { readonly kind: 'command'; readonly id: number; readonly command: GuardCommand }
  | {
      readonly kind: 'gate';
      readonly name: LeaseName;
      readonly token: number;
      readonly result: GateResult;
    }
  | { readonly kind: 'persisted'; readonly token: number }
  /**
   * The result of running the fence command: either the previous holder's host is known to be off, or the command
   * failed and nothing may start here.
   */
  | {
      readonly kind: 'fenced';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly isFenced: boolean;
    }
  /**
   * Reports a clock jump. `suspend` means that the host was suspended or restored: all leases are dropped and fenced,
   * the acceptor abstains, and a new session starts. `wall` means that only the wall clock stepped: workloads are
   * frozen until the next renewal succeeds.
   */
  | { readonly kind: 'clock'; readonly what: 'suspend' | 'wall' }
  /** The daemon connected to the guard process or disconnected from it. */
  | { readonly kind: 'daemon'; readonly isConnected: boolean };

export type GateResult = 'frozen' | 'open' | 'empty' | 'populated' | 'failed';

export type CoreEffect =
  | { readonly kind: 'send'; readonly to: HostId; readonly message: Message }
  /**
   * Appends the records to the durable log and calls fsync, reports `persisted` with this token, and then executes the
   * `then` effects.
   */
  | {
      readonly kind: 'persist';
      readonly token: number;
      readonly records: readonly DurableRecord[];
      readonly then: readonly CoreEffect[];
    }
  /**
   * Operates the cgroup gate. `freeze` closes it (result `frozen`), and `thaw` opens it (result `open`). `clear` kills
   * all processes, verifies that none are left and leaves the cgroup frozen (result `empty`, or `populated` if that
   * takes more than 2 s).
   */
  | {
      readonly kind: 'gate';
      readonly name: LeaseName;
      readonly token: number;
      readonly act: 'freeze' | 'thaw' | 'clear';
    }
  /**
   * Writes `epoch` and `lease.json` in the lease directory. A null deadline marks the lease as not held: the epoch
   * stays and the deadline becomes 0.
   */
  | {
      readonly kind: 'lease-file';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly authorityUntilMs: number | null;
      /**
       * The timing profile that the lease was granted with, which determines how long before expiry the gate closes.
       * Defaults to the configured profile.
       */
      readonly profile?: ProfileName;
    }
  /**
   * Lets traffic through the kernel's packet filter until the given time on the authority clock, or blocks it
   * immediately if null.
   */
  | { readonly kind: 'traffic'; readonly name: LeaseName; readonly untilMs: number | null }
  | {
      readonly kind: 'fence';
      readonly name: LeaseName;
      readonly how: 'panic' | 'command';
      readonly victim: HostId | null;
      /** Matches the `fenced` event to this request. A 'panic' fence produces no such event. */
      readonly epoch: Epoch;
    }
  | { readonly kind: 'reply'; readonly id: number; readonly reply: GuardReply }
  | { readonly kind: 'notice'; readonly notice: GuardNotice };

/** Records that survive a reboot. They are applied in order, and the last one for each kind and key wins. */
export type DurableRecord =
  | {
      readonly kind: 'epoch';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly owner: Owner;
      /** Hosts that still have to be fenced, as in `Accept`. Omitted when there are none. */
      readonly unfenced?: readonly HostId[];
    }
  | {
      readonly kind: 'parked';
      readonly name: LeaseName;
      readonly owner: Owner | null;
      readonly epoch: Epoch;
    }
  | { readonly kind: 'chosen'; readonly chosen: ChosenConfig }
  | { readonly kind: 'chain'; readonly state: unknown }
  | { readonly kind: 'intent'; readonly n: number; readonly isOn: boolean }
  | { readonly kind: 'floor-rest'; readonly epoch: Epoch }
  /** Deletes the 'epoch' record of an evicted lease. Its epoch is at most that of the 'floor-rest' record. */
  | { readonly kind: 'dropped'; readonly name: LeaseName }
  /**
   * Marks that the log lost records that this voter had promised to keep. The voter abstains until it is readmitted.
   */
  | { readonly kind: 'forgotten'; readonly isOn: boolean; readonly beyond: LinkMark | null };

/**
 * The newest voter configuration that a host has acted on, and the longest exclusion period that it has granted under
 * any configuration.
 */
export interface LinkMark {
  readonly env: string;
  readonly generation: number;
  readonly n: number;
  readonly ttlMsMax: number;
}

/** The initial state of the lease core. */
export interface CoreStart {
  readonly self: HostId;
  readonly env: string;
  readonly durable: readonly DurableRecord[];
  /**
   * The intact result of `volatileState()` from the current boot. If it is null, the voter abstains for a while and a
   * new session starts.
   */
  readonly volatile: unknown;
  /**
   * The monotonic time of the kernel's boot. If the durable state is from an earlier boot, the voter's abstention is
   * measured from this time.
   */
  readonly bootMonoMs: number;
  /** True if `volatile` is null because of a reboot, and false if the state was lost or corrupted. */
  readonly isFreshBoot: boolean;
  /**
   * Maximum number of concurrent acquisition attempts. Defaults to `windowLimits.windowMax`. Tests with few leases need
   * a small value to exercise queuing.
   */
  readonly attemptsMax?: number;
  /** The stored history of each lease from before this start, newest last. Optional and informational only. */
  readonly remembered?: ReadonlyMap<LeaseName, readonly HistoryEntry[]>;
}
