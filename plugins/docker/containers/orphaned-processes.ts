/**
 * Stops orphaned container processes. Docker may have lost track of them after being killed, or they may be frozen in
 * the cgroup of a lease that Trellis no longer manages. They are found through the kernel, by the container ID in their
 * cgroup names.
 */
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  gateDirOf,
  isMainProcess,
  processesIn,
  unlessGone,
  sendSignal,
} from '../exclusive/gate-processes.ts';
import type { Timers } from '../../timers.ts';

/** How long to wait for killed processes. They exit within milliseconds unless they are blocked on disk I/O. */
const dyingMsMax = 5_000;
const pollMs = 20;
/** Matches the name of a lease's cgroup, in both the cgroupfs and the systemd format. */
const gatePattern = /^(?:trellis-x-|trellis\\x2dx\\x2d)/;

/** Returns the PIDs in a container. Empty if this process cannot see the host's other processes. */
export function processesOf(containerId: string, proc = '/proc'): readonly number[] {
  // Require a full container ID, because a partial one would match many cgroup names.
  if (!/^[0-9a-f]{64}$/.test(containerId)) return [];
  return readdirSync(proc)
    .filter((name) => /^\d+$/.test(name) && cgroupsOf(name, proc).includes(containerId))
    .map(Number);
}

export function cgroupsOf(pid: number | string, proc = '/proc'): string {
  return unlessGone(() => readFileSync(join(proc, String(pid), 'cgroup'), 'latin1'), '');
}

/** Sends SIGTERM to the main process, then SIGKILL to all processes after the grace period. Rejects if some do not exit. */
export async function terminateProcesses(
  containerId: string,
  { graceMs, timers, proc }: { graceMs: number; timers: Timers; proc?: string },
): Promise<void> {
  const left = (): readonly number[] => processesOf(containerId, proc);
  const found = left();
  if (found.length === 0) return;
  for (const pid of found.filter(isMainProcess)) sendSignal(pid, 'SIGTERM');
  await untilNone(timers, left, graceMs);
  for (const pid of left()) sendSignal(pid, 'SIGKILL');
  if (!(await untilNone(timers, left, dyingMsMax)))
    throw new Error(`${found.length} processes in the container did not exit`);
}

/**
 * Kills all processes in the possibly frozen cgroup of this container's lease. Each gets SIGKILL before the cgroup is
 * thawed, so none of them runs again. Does nothing if the container has no processes or is not in such a cgroup.
 */
export async function killGate(containerId: string, timers: Timers): Promise<void> {
  const dirs = new Set(processesOf(containerId).flatMap((pid) => gatesOf(cgroupsOf(pid))));
  for (const dir of dirs) {
    for (const pid of processesIn(dir)) sendSignal(pid, 'SIGKILL');
    thaw(dir);
    await untilNone(timers, () => processesIn(dir), dyingMsMax);
  }
}

/**
 * Returns the directories of the lease cgroups that are named in the content of /proc/PID/cgroup, whose lines are
 * 'NUMBER:HIERARCHY:/LEASE_CGROUP/CONTAINER'.
 */
export function gatesOf(cgroups: string): readonly string[] {
  const names = cgroups.split('\n').map((line) => line.split('/')[1] ?? '');
  return [...new Set(names.filter((name) => gatePattern.test(name)))].flatMap(
    (name) => gateDirOf(name) ?? [],
  );
}

/** Thaws a cgroup tree. Only cgroup v1 prevents a killed process from exiting while it is frozen. */
function thaw(dir: string): void {
  const state = join(dir, 'freezer.state');
  if (existsSync(state)) unlessGone(() => writeFileSync(state, 'THAWED'), undefined);
  const below = unlessGone(() => readdirSync(dir, { withFileTypes: true }), []);
  for (const one of below) if (one.isDirectory()) thaw(join(dir, one.name));
}

function untilNone(timers: Timers, list: () => readonly number[], timeoutMs: number) {
  return timers.poll({ everyMs: pollMs, timeoutMs }, () => list().length === 0);
}
