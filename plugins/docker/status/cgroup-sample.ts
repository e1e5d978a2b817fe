/**
 * Reads what the kernel reports about a running container, from its cgroup and `/proc`. It never asks the engine or
 * touches a container's volumes, because both can hang. A file that this kernel lacks counts as reporting nothing.
 */
import { accessSync, constants, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cgroup } from '../../../daemon/system/cgroup-paths.ts';
import { isCode, unlessFailing } from '../../../daemon/base/system-calls.ts';

export interface CgroupSample {
  /**
   * How to thaw the container, if its own cgroup is frozen. The guard freezes only the lease's cgroup above it, for
   * fencing and for snapshots, which does not show here.
   */
  readonly frozen: { readonly file: string; readonly thawed: string } | null;
  /** The processes that a signal has stopped, apart from an init process, which the application does not need. */
  readonly stopped: readonly number[];
  readonly isMainStopped: boolean;
  readonly pidsMax: number;
  readonly isAtPidsMax: boolean;
  /** The counters since the container started. */
  readonly refusedForks: number;
  readonly throttledMs: number;
  readonly memoryLimitHits: number;
  readonly majorFaults: number;
  /** Whether each mount is writable, by its path in the container. */
  readonly mounts: ReadonlyMap<string, boolean>;
}

const processesMax = 16;
const inits = /^(docker-init|tini|dumb-init|catatonit)/;
/** A script's process has the name of the script, but its command line begins with the shell. */
const scripting = /^(.*\/)?(sh|ash|bash|dash|sleep)$/;

export function readSample(cgroup: Cgroup, proc: string): CgroupSample {
  const { isV2, dirOf } = cgroup;
  const read = (name: string): string => textOf(join(dirOf(name.split('.')[0]!), name));
  const freezer = dirOf('freezer');
  const pids = textOf(join(freezer, 'cgroup.procs')).split('\n', processesMax).filter(Boolean);
  const processes = pids
    .flatMap((pid) => readProcess(proc, pid))
    .filter(({ name, state }) => state !== 'Z' && !inits.test(name))
    .toSorted((a, b) => a.startTicks - b.startTicks);
  const programOf = (pid: number): string => textOf(join(proc, `${pid}/cmdline`)).split('\0')[0]!;
  const main = processes.find(({ pid }) => !scripting.test(programOf(pid))) ?? processes[0];
  const isFrozen = textOf(join(freezer, isV2 ? 'cgroup.freeze' : 'freezer.self_freezing')) === '1';
  const file = join(freezer, isV2 ? 'cgroup.freeze' : 'freezer.state');
  const pidsMax = Number(read('pids.max')) || Infinity;
  const hits = isV2 ? field(read('memory.events'), 'max') : Number(read('memory.failcnt'));
  const cpu = read('cpu.stat');
  return {
    frozen: isFrozen ? { file, thawed: isV2 ? '0' : 'THAWED' } : null,
    stopped: processes.filter(({ state }) => state === 'T').map(({ pid }) => pid),
    isMainStopped: main?.state === 'T',
    pidsMax,
    isAtPidsMax: pidsMax < Infinity && Number(read('pids.current')) >= pidsMax,
    refusedForks: pidsMax < Infinity ? field(read('pids.events'), 'max') : 0,
    throttledMs: isV2 ? field(cpu, 'throttled_usec') / 1e3 : field(cpu, 'throttled_time') / 1e6,
    memoryLimitHits: hits,
    majorFaults: hits > 0 ? field(read('memory.stat'), 'pgmajfault') : 0,
    mounts: main === undefined ? new Map() : readMounts(join(proc, String(main.pid))),
  };
}

function textOf(path: string): string {
  return unlessFailing(() => readFileSync(path, 'utf8').trim(), '');
}

function field(text: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(text)?.[1] ?? 0);
}

function readProcess(
  proc: string,
  pid: string,
): { pid: number; name: string; state: string; startTicks: number }[] {
  const [, name, rest] = /^\d+ \((.*)\) (.*)$/s.exec(textOf(join(proc, pid, 'stat'))) ?? [];
  if (name === undefined || rest === undefined) return [];
  const fields = rest.split(' ');
  return [{ pid: Number(pid), name, state: fields[0]!, startTicks: Number(fields[19]) }];
}

function readMounts(processDir: string): ReadonlyMap<string, boolean> {
  const mounts = new Map<string, boolean>();
  for (const line of textOf(join(processDir, 'mountinfo')).split('\n')) {
    const fields = line.split(' ');
    const path = fields[4];
    // After an error, ext4 on Linux 6.15 and later keeps `rw` and adds `emergency_ro`.
    const isReadOnly = /(^|,)(emergency_)?ro(,|$)/.test(`${fields[5]},${fields.at(-1)}`);
    if (path !== undefined && !/^\/(proc|sys|dev)(\/|$)/.test(path)) mounts.set(path, !isReadOnly);
  }
  // The options of an overlay do not show that the disk below it has become read-only.
  try {
    accessSync(join(processDir, 'root'), constants.W_OK);
  } catch (error) {
    if (isCode(error, 'EROFS')) mounts.set('/', false);
  }
  return mounts;
}
