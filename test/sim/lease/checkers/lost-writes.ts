/**
 * Invariant C1: a host that acquires the lease of a replicated storage without force has every write, except those
 * within the limit before a holder crashed or lost the lease. After a park or a release, it has all of them.
 *
 * The limit is the allowed lag plus the time to store a set. It holds while the guard is on time; a stalled guard cannot
 * freeze the workload, whose clients are then cut off when the lease expires. Forcing the lease or the voters consents
 * to a loss.
 */
import { copyTimes } from '../../../../daemon/lease/holder/current-copies.ts';
import { clockRateError } from '../../../../daemon/lease/profiles.ts';
import { settleMs, Violation } from './checks.ts';

/** An acknowledged write. A copy of the storage is represented by its last write. */
export interface Write {
  readonly before: Write | null;
  readonly atMs: number;
  /** The generation of the voters under which it was made. */
  readonly generation: number;
  /** True if it was within the limit before a crash, and no holder has ended in an orderly way since. */
  mayBeLost: boolean;
  isLost: boolean;
}

/** One acquisition of the lease. */
export interface Tenure {
  readonly host: number;
  readonly epoch: number;
  readonly generation: number;
  /** When it began, or when its workload last wrote while the guard was on time. */
  lastMs: number;
  /** True while the lease is parked, and once it has been released. */
  isOrderly: boolean;
}

/** Returns the writes of a copy, newest first. */
function* writesOf(copy: Write | null): Generator<Write> {
  for (let write = copy; write !== null; write = write.before) yield write;
}

/** Decides which writes of the primary's copy may be lost now that its tenure has ended. */
export function endTenure(tenure: Tenure, primary: Write | null, lagMsMax: number): void {
  const limitMs = (lagMsMax + copyTimes.storeMsMax) * (1 + 2 * clockRateError) + settleMs;
  for (const write of writesOf(primary))
    write.mayBeLost =
      !tenure.isOrderly && (write.mayBeLost || write.atMs >= tenure.lastMs - limitMs);
}

/** Checks the copy of a new holder against that of the previous one. Returns the number of writes that are lost. */
export function checkTakeover(
  { host, generation }: Tenure,
  copies: { readonly previous: Write | null; readonly next: Write | null },
  isForced: boolean,
): number {
  const kept = new Set(writesOf(copies.next));
  const lost = [...writesOf(copies.previous)].filter((write) => !kept.has(write) && !write.isLost);
  for (const write of lost) {
    if (!isForced && !write.mayBeLost && write.generation === generation)
      throw new Violation('C1', `h${host} takes over without the write at ${write.atMs} ms`);
    write.isLost = true;
  }
  return lost.length;
}
