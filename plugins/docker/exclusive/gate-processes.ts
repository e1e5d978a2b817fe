/**
 * Finds and signals the processes of containers through the kernel, by their cgroups. Docker may not be responding, may
 * have lost track of them after being killed, or cannot stop them because they are frozen under an old lease.
 */
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cgroupParentOf } from '../containers/spec.ts';
import type { Timers } from '../../timers.ts';
import { sendSignal, unlessGone } from '../../../daemon/base/system-calls.ts';

/** The freezer hierarchy's mount point for cgroup v1 and v2. */
const freezerRoots = ['/sys/fs/cgroup/freezer', '/sys/fs/cgroup'];
const pollMs = 50;

/**
 * Returns the directory of a lease's cgroup, given its name in the format of Docker's cgroup driver, or null if it does
 * not exist.
 */
export function gateDirOf(parent: string): string | null {
  return freezerRoots.map((root) => join(root, parent)).find((dir) => existsSync(dir)) ?? null;
}

/**
 * Sends SIGTERM to the main process of every container in a lease's cgroup. An image's custom stop signal cannot be
 * used, because only Docker knows it. Resolves when the cgroup is empty, `graceMs` has passed or `signal` aborts. It
 * never sends SIGKILL; the separate guard process deals with processes that outlast their grace period.
 */
export async function terminateGate(
  gate: string,
  { graceMs, signal, timers }: { graceMs: number; signal: AbortSignal; timers: Timers },
): Promise<void> {
  // Try both cgroup drivers, because Docker is not responding and cannot be asked which one it uses.
  const dirs = ['cgroupfs', 'systemd'].flatMap(
    (driver) => gateDirOf(cgroupParentOf(gate, driver)) ?? [],
  );
  const first = dirs.flatMap(processesIn).filter(isMainProcess);
  for (const pid of first) sendSignal(pid, 'SIGTERM');
  const isOver = (): boolean => signal.aborted || dirs.flatMap(processesIn).length === 0;
  if (first.length > 0) await timers.poll({ everyMs: pollMs, timeoutMs: graceMs }, isOver);
}

function processesIn(dir: string): number[] {
  const text = unlessGone(() => readFileSync(join(dir, 'cgroup.procs'), 'latin1'), '');
  const below = unlessGone(() => readdirSync(dir, { withFileTypes: true }), []);
  return [
    ...text.split('\n').filter(Boolean).map(Number),
    ...below.flatMap((one) => (one.isDirectory() ? processesIn(join(dir, one.name)) : [])),
  ];
}

/**
 * Whether this is a container's main process, meaning PID 1 in a namespace directly below ours. Nested containers are
 * further down.
 */
function isMainProcess(pid: number): boolean {
  const status = unlessGone(() => readFileSync(`/proc/${pid}/status`, 'latin1'), '');
  return /^NSpid:\t\d+\t1$/m.test(status);
}

/** How long to wait for killed processes. They exit within milliseconds unless they are blocked on disk I/O. */
const dyingMsMax = 5_000;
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
  return timers.poll({ everyMs: 20, timeoutMs }, () => list().length === 0);
}
