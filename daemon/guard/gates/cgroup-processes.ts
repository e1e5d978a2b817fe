/** Lists the processes in a cgroup and kills them with SIGKILL. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isNotFound } from '../../store/durable.ts';
import { cgroupsOf } from './freezer.ts';

/**
 * Lists the processes in one cgroup, excluding its descendants. 0 represents a process in another PID namespace, which
 * cannot be killed from here.
 *
 * Some kernels omit an exiting process from `cgroup.procs` while its threads are still listed in `tasks`, which exists
 * only in cgroup v1.
 */
export function processesIn(dir: string): number[] {
  const text = readCgroupFile(join(dir, 'cgroup.procs')) || readCgroupFile(join(dir, 'tasks'));
  return text.split('\n').filter(Boolean).map(Number);
}

/**
 * Kills all processes in the cgroup and its descendants. Throws kernel errors, except when a process or cgroup no
 * longer exists.
 */
export function killBelow(dir: string): void {
  for (const cgroup of cgroupsOf(dir)) {
    for (const pid of processesIn(cgroup))
      if (pid > 0) ignoreGone(() => process.kill(pid, 'SIGKILL'));
  }
}

/** Ignores errors caused by a process exiting or by the container engine removing a cgroup concurrently. */
export function ignoreGone(act: () => void): void {
  try {
    act();
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

function readCgroupFile(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if (isGone(error) || isThreaded(error)) return '';
    throw error;
  }
}

/**
 * Whether the error means that the target no longer exists. ENODEV is a cgroup removed between open and read, and ESRCH
 * is an exited process.
 */
function isGone(error: unknown): boolean {
  return isNotFound(error) || ['ENODEV', 'ESRCH'].includes(codeOf(error));
}

/** Whether the error comes from a threaded cgroup, whose processes cgroup v2 lists only in the parent. */
function isThreaded(error: unknown): boolean {
  return codeOf(error) === 'ENOTSUP';
}

export function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : '';
}
