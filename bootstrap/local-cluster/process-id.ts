/**
 * Identifies a process by its PID and start time, so that a PID that the kernel has reused is never signaled by
 * mistake.
 */
import { readTextOrEmpty, sendSignal } from '../../daemon/base/system-calls.ts';

export interface ProcessId {
  readonly pid: number;
  /** The process's start time in clock ticks since boot, from field 22 of /proc/PID/stat. */
  readonly startTicks: number;
}

/** Returns the identity of a running process, or null if there is no such process. */
export function processId(pid: number): ProcessId | null {
  const stat = readTextOrEmpty(`/proc/${pid}/stat`);
  // The second field is the process name in parentheses and may contain spaces, so count from the last parenthesis.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const isGone = stat === '' || fields[0] === 'Z' || fields[0] === 'X';
  return isGone ? null : { pid, startTicks: Number(fields[19]) };
}

export function isRunning(id: ProcessId): boolean {
  return processId(id.pid)?.startTicks === id.startTicks;
}

/** Kills the process if it is still running and its PID has not been reused. */
export function killProcess(id: ProcessId): void {
  if (isRunning(id)) sendSignal(id.pid, 'SIGKILL');
}
