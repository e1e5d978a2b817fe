/**
 * Tests the cgroup freezer with real processes in a temporary cgroup. Busy processes must stop when frozen, a process
 * added to the frozen cgroup must not run until it is thawed, and killing must remove them all. A host that fails this
 * test may not run exclusive workloads.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { reasonOf } from '../../base/errors.ts';
import { processesIn } from './cgroup-processes.ts';
import { cgroupsOf } from './freezer.ts';
import type { Gates } from './gates.ts';

type StepTimes = Record<'freezeMs' | 'thawMs' | 'killMs', number | null>;

export interface GateTest extends Readonly<StepTimes> {
  /** A description of the first step that failed, or null if the test passed. */
  readonly fault: string | null;
}

/** The timeout for each step of the test. It is generous, so that a busy host is not mistaken for a broken one. */
const stepLimitMs = 5_000;
/** How long frozen processes are observed to confirm that they do not run. */
const stillMs = 60;

/**
 * Runs the cgroup freezer self-test. `gate` is an unused name for the temporary cgroup, which is removed afterward. The
 * test processes write marker files under `runDir`. Never rejects.
 */
export async function testGate(gates: Gates, gate: string, runDir: string): Promise<GateTest> {
  const times: StepTimes = { freezeMs: null, thawMs: null, killMs: null };
  const children: ChildProcess[] = [];
  let dir: string | null = null;
  try {
    dir = mkdtempSync(join(runDir, 'gate-test-'));
    const fault = await runTest(gates, gate, dir, children, times);
    return { fault, ...times };
  } catch (error) {
    return { fault: reasonOf(error), ...times };
  } finally {
    await gates.clear(gate);
    for (const child of children) child.kill('SIGKILL');
    try {
      gates.remove(gate);
    } catch {
      // A failed cleanup does not affect the test result. A leftover empty cgroup is harmless and is found at the next
      // start.
    }
    if (dir !== null) rmSync(dir, { recursive: true, force: true });
  }
}

async function runTest(
  gates: Gates,
  gate: string,
  dir: string,
  children: ChildProcess[],
  times: StepTimes,
): Promise<string | null> {
  const cgroupDir = gates.dirOf(gate);
  if ((await gates.thaw(gate)) !== 'open')
    return missingFreezerError(gates, cgroupDir) ?? 'cannot create and thaw a test cgroup';
  const procs = join(cgroupDir, 'cgroup.procs');
  children.push(spawnInto(procs, 'while :; do :; done & while :; do :; done'));
  if (!(await until(() => pidsIn(cgroupDir).length >= 2))) {
    return 'cannot move processes into a test cgroup';
  }
  if (!(await until(isRunning(cgroupDir)))) return 'processes in a thawed cgroup do not run';

  times.freezeMs = await timed(async () => (await gates.freeze(gate)) === 'frozen');
  if (times.freezeMs === null) return 'cannot freeze a cgroup that has busy processes';
  const before = cpuTime(cgroupDir);
  await pause(stillMs);
  if (cpuTime(cgroupDir) !== before) return 'processes in a frozen cgroup keep running';

  const mark = join(dir, 'late');
  children.push(spawnInto(procs, `: > '${mark}'; while :; do :; done`));
  if (!(await until(() => pidsIn(cgroupDir).length >= 3))) {
    return 'cannot move a process into a frozen cgroup';
  }
  await pause(stillMs);
  if (existsSync(mark)) return 'a process kept running after it was moved into a frozen cgroup';

  times.thawMs = await timed(async () => (await gates.thaw(gate)) === 'open');
  if (times.thawMs === null) return 'cannot thaw a frozen cgroup';
  if (!(await until(() => existsSync(mark))))
    return 'processes do not resume after their cgroup is thawed';

  times.killMs = await timed(async () => (await gates.clear(gate)) === 'empty');
  if (times.killMs === null) return 'cannot kill the processes in a test cgroup';
  if (gates.look(gate) !== 'empty')
    return 'a test cgroup still contains processes after they were killed';
  return null;
}

/**
 * Returns an error message if the kernel lacks the cgroup freezer. Returns null if it has one, or if there is no cgroup
 * to check.
 */
function missingFreezerError({ tree }: Gates, cgroupDir: string): string | null {
  const { name } = tree.freezer.closing;
  if (!existsSync(cgroupDir) || existsSync(join(cgroupDir, name))) return null;
  const since = tree.version === 'v2' ? ', which cgroup v2 provides since Linux 5.2' : '';
  return `this kernel does not support ${name}${since}`;
}

/** Starts a shell that moves itself into the cgroup and then runs the script. */
function spawnInto(procs: string, script: string): ChildProcess {
  const child = spawn('/bin/sh', ['-c', `echo $$ > "$0"; ${script}`, procs], { stdio: 'ignore' });
  child.on('error', () => undefined);
  return child;
}

function isRunning(cgroupDir: string): () => boolean {
  const start = cpuTime(cgroupDir);
  return () => cpuTime(cgroupDir) > start;
}

async function until(check: () => boolean): Promise<boolean> {
  const endMs = performance.now() + stepLimitMs;
  while (performance.now() < endMs) {
    if (check()) return true;
    await pause(2);
  }
  return false;
}

/** Returns how many milliseconds the action took, or null if it failed. */
async function timed(act: () => Promise<boolean>): Promise<number | null> {
  const startMs = performance.now();
  return (await act()) ? Math.round((performance.now() - startMs) * 10) / 10 : null;
}

function pidsIn(cgroupDir: string): number[] {
  return cgroupsOf(cgroupDir).flatMap((dir) => processesIn(dir).filter((pid) => pid > 0));
}

/** Returns the total CPU time of all processes in the cgroup, in the finest unit that the kernel offers. */
function cpuTime(cgroupDir: string): number {
  return pidsIn(cgroupDir).reduce((sum, pid) => sum + cpuTimeOf(pid), 0);
}

function cpuTimeOf(pid: number): number {
  try {
    // The first field is the CPU time in nanoseconds.
    return Number(readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')[0]);
  } catch {
    // On kernels without schedstat, use the clock ticks in fields 14 and 15 of stat.
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(fields[11]) + Number(fields[12]);
  }
}
