/**
 * Finds and signals the processes in a lease's cgroup directly through the kernel, for when Docker is not responding.
 * It never sends SIGKILL; the separate guard process deals with processes that outlast their grace period.
 */
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { cgroupParentOf } from '../containers/spec.ts';
import type { Timers } from '../../timers.ts';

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
 * used, because only Docker knows it. Resolves when the cgroup is empty, `graceMs` has passed or `signal` aborts.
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

export function processesIn(dir: string): number[] {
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
export function isMainProcess(pid: number): boolean {
  const status = unlessGone(() => readFileSync(`/proc/${pid}/status`, 'latin1'), '');
  return /^NSpid:\t\d+\t1$/m.test(status);
}

/** Runs `act`, and returns `gone` if the process or cgroup has disappeared in the meantime. */
export function unlessGone<T>(act: () => T, gone: T): T {
  try {
    return act();
  } catch (error) {
    if (!goneCodes.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
    return gone;
  }
}

const goneCodes: ReadonlySet<string> = new Set(['ENOENT', 'ENODEV', 'ESRCH']);

export function sendSignal(pid: number, name: NodeJS.Signals): void {
  unlessGone(() => process.kill(pid, name), true);
}
