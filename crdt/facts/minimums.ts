/** The minimum host requirements. The installer script and `trellis doctor` both use these values, so they always agree. */
import { inMiB } from '../mebibytes.ts';
import type { InventoryFact } from './inventory-fact.ts';

export type Minimums = Readonly<typeof hostMinimums>;

/** Versions have the form 'major.minor'. */
export const hostMinimums = {
  cpuCount: 1,
  // A machine sold with 512 MB reports about this much after the kernel reserves its share.
  memoryBytes: 440 << 20,
  /** The free space required on the file system that contains the state directory. */
  diskFreeBytes: 2 ** 30,
  // The oldest kernel in a maintained distribution that has overlayfs and the packet filter matches that Trellis uses.
  kernel: '4.19',
  // Docker API 1.41 is needed to create containers for a platform and for one-shot statistics.
  engine: '20.10',
};

/** The sizes for `doctor --profile`. The memory allows for the share that the kernel reserves. */
export const hostProfiles = {
  minimal: hostMinimums,
  dev: { ...hostMinimums, cpuCount: 2, memoryBytes: 3.5 * 2 ** 30, diskFreeBytes: 10 * 2 ** 30 },
  production: { ...hostMinimums, cpuCount: 4, memoryBytes: 15 * 2 ** 30, diskFreeBytes: 50e9 },
} satisfies Record<string, Minimums>;

export interface Shortfall {
  readonly what: 'cpu' | 'memory' | 'disk' | 'kernel' | 'engine';
  readonly have: string;
  readonly need: string;
  /** A one-line message, such as 'memory: have 256 MiB, need at least 440 MiB'. */
  readonly text: string;
}

export function shortfalls(
  inventory: InventoryFact,
  minimums: Minimums = hostMinimums,
): readonly Shortfall[] {
  const { cpu, memory, stateDisk, kernel, engine } = inventory;
  const found: Shortfall[] = [];
  const lacks = (what: Shortfall['what'], have: string, need: string): void => {
    found.push({ what, have, need, text: `${what}: have ${have}, need at least ${need}` });
  };
  if (cpu.count < minimums.cpuCount) lacks('cpu', String(cpu.count), String(minimums.cpuCount));
  if (memory.totalBytes < minimums.memoryBytes)
    lacks('memory', inMiB(memory.totalBytes), inMiB(minimums.memoryBytes));
  if (stateDisk !== null && stateDisk.freeBytes < minimums.diskFreeBytes) {
    const free = `${inMiB(stateDisk.freeBytes)} free at ${stateDisk.mount}`;
    lacks('disk', free, inMiB(minimums.diskFreeBytes));
  }
  if (isOlder(kernel.release, minimums.kernel)) lacks('kernel', kernel.release, minimums.kernel);
  if (engine.state === 'absent') lacks('engine', `none at ${engine.endpoint}`, minimums.engine);
  else if (engine.state === 'hung')
    lacks('engine', `one that is not responding at ${engine.endpoint}`, minimums.engine);
  else if (engine.version !== null && isOlder(engine.version, minimums.engine))
    lacks('engine', engine.version, minimums.engine);
  return found;
}

/** Whether a version is below a minimum, comparing only 'major.minor'. Returns false if either cannot be parsed. */
export function isOlder(version: string, minimum: string): boolean {
  const have = /^(\d+)\.(\d+)/.exec(version);
  const need = /^(\d+)\.(\d+)/.exec(minimum);
  if (have === null || need === null) return false;
  const [haveMajor, haveMinor] = [Number(have[1]), Number(have[2])];
  const [needMajor, needMinor] = [Number(need[1]), Number(need[2])];
  return haveMajor < needMajor || (haveMajor === needMajor && haveMinor < needMinor);
}
