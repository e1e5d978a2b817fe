/**
 * Returns the memory of a burst of work to the system. V8 compacts its heap only in its memory saver mode, which would
 * double the CPU time of a transfer if it were always on. See ADR 49.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import type { Timers } from '../../plugins/timers.ts';
import { flushCompileCache } from 'node:module';
import { unlessFailing } from './system-calls.ts';

const checkMs = 4_000;
/** The heap is trimmed when it has grown by this factor. */
const growthMax = 1.12;
/** The share of time below which the event loop counts as idle. */
const idleShare = 0.05;
/** A daemon that stays busy is trimmed after this many checks. */
const busyChecksMax = 8;
/** V8 starts an incremental collection after 64 MiB of buffers. A forced one would block the event loop. */
const pressureBytes = 72 << 20;

export function trimMemoryRegularly(timers: Timers, everyMs = checkMs): void {
  let usage = performance.eventLoopUtilization();
  let [trimmedBytes, grownChecks, collectionsLeft] = [0, 0, 0];
  // Node.js keeps a copy of the compile cache until it has been flushed.
  flushCompileCache();
  timers.every(everyMs, () => {
    const isIdle = performance.eventLoopUtilization(usage).utilization < idleShare;
    const bytes = oldGenerationBytes();
    usage = performance.eventLoopUtilization();
    if (collectionsLeft > 0) {
      collectionsLeft--;
      trimmedBytes = bytes;
    } else {
      trimmedBytes = Math.min(bytes, trimmedBytes);
      grownChecks = bytes > trimmedBytes * growthMax ? grownChecks + 1 : 0;
      if (grownChecks < (isIdle ? 1 : busyChecksMax)) return;
      // The first collection frees objects, and the second merges the pages that they leave half empty.
      [collectionsLeft, grownChecks] = [2, 0];
    }
    setFlagsFromString(collectionsLeft > 0 ? '--memory-saver-mode' : '--no-memory-saver-mode');
    if (collectionsLeft > 0) startCollection();
  });
}

/** The young generation does not count, because it grows back after every trim, which would cause the next one. */
function oldGenerationBytes(): number {
  return getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((sum, space) => sum + space.physical_space_size, 0);
}

/** Returns false if the system refuses the address space, as it may when overcommitting is off. */
function startCollection(): boolean {
  // The pages are never touched, so they take no memory.
  return unlessFailing(() => Buffer.allocUnsafeSlow(pressureBytes).length > 0, false);
}
