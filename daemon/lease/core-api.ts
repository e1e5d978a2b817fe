/**
 * The interface between the lease state machine (the core) and its runtime, which is either the guard process
 * (`guard/`) or the simulator (`test/sim/lease/`). The core is synchronous: it takes one event and returns the actions
 * (effects) to execute, in order.
 *
 * Rules for the runtime:
 * - Read `now` once per event. It must never go backward.
 * - The core checks its deadlines in every handler, so a `tick` event only wakes it up. Send one at least every
 *   `tickMs` while any lease is held. A late one can reduce availability, but never safety.
 * - Execute the effects of an event in order. Store `core.volatileState()` (on tmpfs, without fsync) before the first
 *   `send`, `persist`, `gate` or `lease-file` effect, because anything that peers or the kernel act on must survive
 *   kill -9. A `persist` must be durable before its `then` effects run.
 * - `send` never targets the local host. Messages to the local voter are handled within the same event.
 * - `nextDeadlineMs()` is on the monotonic clock, or Infinity if there is no deadline. Send a `tick` at that time or
 *   soon after.
 * - Answer each `gate` effect (freezing, thawing or emptying a cgroup) with a `gate` event that has the same token. A
 *   newer token invalidates older responses.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { CopySet } from './copy-set.ts';
import type { GuardCommand, GuardDesired, GuardReply, GuardNotice } from './guard-api.ts';
import type { ChosenConfig, Epoch, LeaseName, Owner, ProfileName } from './model.ts';
import type { ConfigRef, Message } from './wire/messages.ts';
import type { HistoryEntry } from './history.ts';

/** The maximum interval between checks for lease expiry while an exclusive workload is running. */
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
   * Reports a clock jump. `suspend` means that the host was suspended or restored from a snapshot: it gives up all
   * leases, stops their workloads, and does not vote for a while. `wall` means that only the wall clock jumped:
   * workloads are frozen until the next lease renewal succeeds.
   */
  | { readonly kind: 'clock'; readonly what: 'suspend' | 'wall' }
  /** The daemon connected to the guard process or disconnected from it. */
  | { readonly kind: 'daemon'; readonly isConnected: boolean };

export type GateResult = 'frozen' | 'open' | 'empty' | 'populated' | 'failed';

export type CoreEffect =
  | { readonly kind: 'send'; readonly to: HostId; readonly message: Message }
  /**
   * Appends the records to the on-disk log and calls fsync. The runtime then sends a `persisted` event with the same
   * token, and executes the actions in `then`.
   */
  | {
      readonly kind: 'persist';
      readonly token: number;
      readonly records: readonly DurableRecord[];
      readonly then: readonly CoreEffect[];
    }
  /**
   * Acts on the cgroup that contains the lease's workload. `freeze` has the result `frozen`, and `thaw` has the result
   * `open`. `clear` kills all processes, verifies that none are left and leaves the cgroup frozen; its result is
   * `empty`, or `populated` if processes remain after 2 s.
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
       * The timing profile that the lease was granted with, which determines how long before expiry the workload is
       * frozen. Defaults to the configured profile.
       */
      readonly profile?: ProfileName;
    }
  /**
   * Lets the workload's traffic through the packet filter until the given lease deadline, or blocks it immediately if
   * the deadline is null.
   */
  | { readonly kind: 'traffic'; readonly name: LeaseName; readonly untilMs: number | null }
  | {
      readonly kind: 'fence';
      readonly name: LeaseName;
      readonly how: 'panic' | 'command';
      readonly victim: HostId | null;
      /**
       * Identifies this request in the `fenced` event that reports the fence command's result. Rebooting the local host
       * ('panic') produces no such event.
       */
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
      /**
       * Previous holders of the lease for which the fence command has yet to succeed, as in `Accept`. Omitted when
       * there are none.
       */
      readonly unfenced?: readonly HostId[];
    }
  | {
      readonly kind: 'parked';
      readonly name: LeaseName;
      readonly owner: Owner | null;
      readonly epoch: Epoch;
    }
  | { readonly kind: 'copies'; readonly name: LeaseName; readonly copies: CopySet | null }
  | { readonly kind: 'chosen'; readonly chosen: ChosenConfig }
  | { readonly kind: 'chain'; readonly state: unknown }
  | { readonly kind: 'intent'; readonly n: number; readonly isOn: boolean }
  | { readonly kind: 'floor-rest'; readonly epoch: Epoch }
  /**
   * Deletes the stored epoch of a lease that the voter no longer tracks individually. The 'floor-rest' record, which
   * covers all such leases, has an epoch at least as high.
   */
  | { readonly kind: 'dropped'; readonly name: LeaseName }
  /**
   * Records that part of this voter's log was lost. The voter then does not vote until it has been added as a voter
   * again.
   */
  | { readonly kind: 'forgotten'; readonly isOn: boolean; readonly beyond: LinkMark | null };

/**
 * Identifies the newest voter configuration that a host has used, and the longest lease duration that it has granted
 * under any configuration.
 */
export interface LinkMark extends ConfigRef {
  readonly ttlMsMax: number;
}

export interface CoreStart {
  readonly self: HostId;
  readonly env: string;
  readonly durable: readonly DurableRecord[];
  /**
   * The state that the previous guard process saved during this boot with `volatileState()`. If it is null, the host
   * starts without leases and does not vote until those that it may have granted have expired.
   */
  readonly volatile: unknown;
  /**
   * The monotonic time at which the host booted. After a reboot, the period during which this host must not vote is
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
