/**
 * Ensures that only one daemon uses a state directory. The lock is a kernel `flock` on an open file, so it is released
 * however the process exits and also works between containers that share the directory. Node has no flock call, so the
 * `flock` program from util-linux or BusyBox locks an inherited descriptor, and the lock stays on the open file after
 * that program exits. If the program is missing, the PID and its start time from /proc are used instead.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import { privateFileMode } from './durable.ts';
import { readTextOrEmpty } from '../base/system-calls.ts';

export interface StateLock {
  release(): void;
}

/** Locks the state directory. Throws STATE_LOCKED with the owner's PID if it is already locked. */
export function lockStateDir(stateDir: string): StateLock {
  const fd = openSync(join(stateDir, 'lock'), 'a+', privateFileMode);
  try {
    const owner = readTextOrEmpty(fd).trim();
    if (!tryLock(fd, owner)) {
      const pid = owner.split(' ')[0] ?? '';
      throw new ClusterError('STATE_LOCKED', { dir: stateDir, pid: pid === '' ? 'unknown' : pid });
    }
    ftruncateSync(fd, 0);
    writeSync(fd, `${process.pid} ${startTimeOf(process.pid) ?? 0}\n`);
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  return { release: () => closeSync(fd) };
}

function tryLock(fd: number, owner: string): boolean {
  const { status, error } = spawnSync('flock', ['-n', '-x', '3'], {
    stdio: ['ignore', 'ignore', 'ignore', fd],
    timeout: 5_000,
  });
  if (error === undefined && (status === 0 || status === 1)) return status === 0;
  const [pid, startTime] = owner.split(' ');
  if (pid === undefined || startTime === undefined || Number(pid) === process.pid) return true;
  return startTimeOf(Number(pid)) !== startTime;
}

/**
 * Returns a process's start time in clock ticks since boot, which distinguishes it from a later process with the same
 * PID. Returns null if the process does not exist.
 */
function startTimeOf(pid: number): string | null {
  const stat = readTextOrEmpty(`/proc/${pid}/stat`);
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? null;
}
