/**
 * The on-disk record of a simulated network's processes, cgroups and files. They are recorded before they are created,
 * so that if the creating process is killed, a later one can remove exactly what it left behind.
 */
import { createHash } from 'node:crypto';
import {
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
  existsSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { jsonOrNull } from '../../crdt/json.ts';
import { isCode, unlessGone } from '../../daemon/base/system-calls.ts';
import { isRunning, killProcess, type ProcessId } from './process-id.ts';

export interface RunRecord {
  readonly v: 1;
  readonly name: string;
  readonly dir: string;
  /**
   * The process responsible for removing the network, or null if it stays until it is removed explicitly (`trellis dev
   * up`).
   */
  readonly owner: ProcessId | null;
  readonly processes: readonly ProcessId[];
  /** The cgroup names, relative to each controller's root. See `cgroupName`. */
  readonly cgroups: readonly string[];
  /** The settings that another process needs to attach to the running hosts. */
  readonly hosts: readonly HostRecord[];
  readonly switchPid: number | null;
}

export interface HostRecord {
  readonly index: number;
  readonly name: string;
  readonly ip: string;
  /** The PID of the simulated host's init process as seen from the real machine, or null while the host is off. */
  readonly initPid: number | null;
}

/** Returns the directory that contains all local networks. Only root uses it. */
export function runsDir(): string {
  return process.env['TRELLIS_LOCAL_DIR'] ?? '/var/tmp/trellis-local';
}

/**
 * Returns the cgroup name of a simulated host, which is the same under every cgroup controller. The name includes a
 * hash of the network's directory, so networks with the same name do not collide.
 */
export function cgroupName(lanDir: string, host: string): string {
  const place = createHash('sha256').update(lanDir).digest('hex').slice(0, 4);
  return `tb-${basename(lanDir)}-${place}-${host}`;
}

export function writeRecord(record: RunRecord): void {
  const file = join(record.dir, 'record.json');
  writeFileSync(`${file}.new`, JSON.stringify(record), { mode: 0o600, flush: true });
  renameSync(`${file}.new`, file);
}

/** Reads a network's record. Returns null if it is missing or invalid. */
export function readRecord(dir: string): RunRecord | null {
  const text = unlessGone(() => readFileSync(join(dir, 'record.json'), 'utf8'), null);
  const record = jsonOrNull(text) as RunRecord | null;
  return record?.v === 1 && record.dir === dir ? record : null;
}

/**
 * Kills a network's processes and removes its directory and cgroups, waiting up to 10 seconds for the kernel to release
 * them. Mounts disappear with the mount namespaces of the killed processes.
 */
export async function removeRun(record: RunRecord): Promise<void> {
  const deadline = Date.now() + 10_000;
  for (;;) {
    try {
      // Kill and thaw on every iteration, because a Trellis process that is still alive may refreeze a cgroup that was
      // just thawed.
      killRun(record);
      // Once the deadline has passed, try to remove the cgroups and files even if processes are still running. The
      // resulting error shows what could not be removed.
      if (!record.processes.some(isRunning) || Date.now() > deadline) {
        for (const cgroup of cgroupsOfRun(record)) removeCgroup(cgroup);
        rmSync(record.dir, { recursive: true, force: true });
        return;
      }
    } catch (error) {
      // The cgroups stay busy until the last process in the namespaces has been reaped.
      if (Date.now() > deadline) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Kills a network's processes synchronously without removing files, so it can run in an exit handler. */
export function killRun(record: RunRecord): void {
  for (const id of record.processes) killProcess(id);
  for (const cgroup of cgroupsOfRun(record)) thawCgroup(cgroup);
}

function cgroupsOfRun({ cgroups, hosts, dir }: RunRecord): string[] {
  return [...cgroups, ...hosts.flatMap(({ name }) => gatesOf(join(dir, name)))];
}

/**
 * Lists the cgroups in which a simulated host runs its exclusive services (those limited to one host at a time). All
 * simulated hosts share the machine's cgroup tree, so each name ends with part of the host's ID. `dir` is the directory
 * that stores the host's data.
 */
export function gatesOf(dir: string): string[] {
  const idFile = join(dir, 'upper', 'var', 'lib', 'trellis', 'host.id');
  const host = existsSync(idFile) ? readFileSync(idFile, 'utf8').slice(0, 6) : '';
  // A host without an ID either never joined a cluster, or has left it and already removed its service cgroups.
  if (!/^[0-9a-f]{6}$/.test(host)) return [];
  const pattern = new RegExp(`^trellis-x-[0-9a-f]{8}-[0-9a-z]+-${host}$`);
  return [...new Set(cgroupRoots().flatMap(namesIn))].filter((name) => pattern.test(name));
}

/** Lists a directory. Returns an empty list if the path is not a directory or has disappeared, as cgroups often do. */
function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch (error) {
    if (!isCode(error, 'ENOENT', 'ENOTDIR', 'ENODEV')) throw error;
    return [];
  }
}

/** The root and the level below it cover both cgroup v2 (one tree) and v1 (one directory per controller). */
function cgroupRoots(): string[] {
  const base = '/sys/fs/cgroup';
  return [base, ...readdirSync(base).map((controller) => join(base, controller))];
}

function cgroupDirs(name: string): string[] {
  const dirs = cgroupRoots().map((root) => join(root, name));
  return dirs.filter((dir) => existsSync(dir));
}

/**
 * Thaws a cgroup and its children. Under cgroup v1, SIGKILL does not take effect on a frozen process until it is
 * thawed.
 */
export function thawCgroup(name: string): void {
  const thaw = (path: string): void => {
    const state = join(path, 'freezer.state');
    if (existsSync(state)) writeFileSync(state, 'THAWED');
  };
  // If the cgroup was removed in the meantime, there is nothing to thaw.
  for (const dir of cgroupDirs(name)) unlessGone(() => forEachDirBelow(dir, thaw), null);
}

export function removeCgroup(name: string): void {
  for (const dir of cgroupDirs(name)) forEachDirBelow(dir, (path) => rmdirSync(path));
}

/** Visits a directory and all its subdirectories, deepest first. */
function forEachDirBelow(dir: string, visit: (path: string) => void): void {
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    if (entry.isDirectory()) forEachDirBelow(join(dir, entry.name), visit);
  }
  visit(dir);
}
