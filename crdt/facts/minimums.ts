/** The minimum host requirements. The installer script and `trellis doctor` both use these values, so they always agree. */
import { inMiB } from '../mebibytes.ts';
import type { InventoryFact } from './inventory-fact.ts';

export interface Minimums {
  readonly cpuCount: number;
  readonly memoryBytes: number;
  /** The free space required on the file system that contains the state directory. */
  readonly diskFreeBytes: number;
  /** The minimum kernel version, as 'major.minor'. */
  readonly kernel: string;
  /** The minimum container engine version, as 'major.minor'. */
  readonly engine: string;
}

export const hostMinimums: Minimums = Object.freeze({
  cpuCount: 1,
  // A machine sold with 512 MB reports about this much after the kernel reserves its share.
  memoryBytes: 440 << 20,
  diskFreeBytes: 2 ** 30,
  // The oldest kernel in a maintained distribution that has overlayfs and the packet filter matches that Trellis uses.
  kernel: '4.19',
  // Docker API 1.41 is needed to create containers for a platform and for one-shot statistics.
  engine: '20.10',
});

export interface Shortfall {
  readonly what: 'cpu' | 'memory' | 'disk' | 'kernel' | 'engine';
  readonly have: string;
  readonly need: string;
  /** A one-line message, such as 'memory: have 256 MiB, need at least 440 MiB'. */
  readonly text: string;
}

/** Lists the minimum requirements that a host does not meet, in a fixed order. */
export function shortfalls(
  inventory: InventoryFact,
  minimums: Minimums = hostMinimums,
): readonly Shortfall[] {
  const { cpu, memory, stateDisk, kernel, engine } = inventory;
  const found: (Shortfall | null)[] = [
    cpu.count < minimums.cpuCount
      ? lacking('cpu', String(cpu.count), String(minimums.cpuCount))
      : null,
    memory.totalBytes < minimums.memoryBytes
      ? lacking('memory', inMiB(memory.totalBytes), inMiB(minimums.memoryBytes))
      : null,
    stateDisk !== null && stateDisk.freeBytes < minimums.diskFreeBytes
      ? lacking(
          'disk',
          `${inMiB(stateDisk.freeBytes)} free at ${stateDisk.mount}`,
          inMiB(minimums.diskFreeBytes),
        )
      : null,
    isOlder(kernel.release, minimums.kernel)
      ? lacking('kernel', kernel.release, minimums.kernel)
      : null,
    engineShortfall(engine, minimums.engine),
  ];
  return found.filter((shortfall) => shortfall !== null);
}

function engineShortfall(engine: InventoryFact['engine'], minimum: string): Shortfall | null {
  if (engine.state === 'absent') return lacking('engine', `none at ${engine.endpoint}`, minimum);
  if (engine.state === 'hung')
    return lacking('engine', `one that is not responding at ${engine.endpoint}`, minimum);
  if (engine.version !== null && isOlder(engine.version, minimum))
    return lacking('engine', engine.version, minimum);
  return null;
}

function lacking(what: Shortfall['what'], have: string, need: string): Shortfall {
  return { what, have, need, text: `${what}: have ${have}, need at least ${need}` };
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
