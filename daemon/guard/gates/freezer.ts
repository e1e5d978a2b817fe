/** The kernel interface for gates, which freezes, thaws and empties a cgroup directory. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Maximum number of cgroups visited under one gate. A container creates one or two. */
const cgroupsMax = 1_024;

/**
 * The freezer operations of one cgroup version. All methods are synchronous, act on one cgroup directory and throw
 * kernel errors.
 */
export interface Freezer {
  /**
   * The file and value that `freeze` writes to close a gate. The deadman process writes the same when the guard cannot.
   */
  readonly closing: { readonly name: string; readonly value: string };
  /** Requests a freeze without waiting for it; poll `isFrozen` for completion. Idempotent. */
  freeze(dir: string): void;
  thaw(dir: string): void;
  /** Whether all processes under `dir` are frozen. */
  isFrozen(dir: string): boolean;
  /** Whether `dir` itself is thawed. Its descendants may still be frozen individually. */
  isThawed(dir: string): boolean;
  /** Sends SIGKILL to all processes in the cgroup. In cgroup v1, it takes effect only after a thaw. */
  kill(dir: string): void;
  /** Thaws the cgroup if that is needed for killed processes to exit. */
  letDie(dir: string): void;
  /**
   * Kills all processes without thawing the gate. Intended for processes that never ran in it. In cgroup v1, they are
   * moved out of the gate to die.
   */
  expel(dir: string): void;
  /** Removes the helper cgroup that `expel` created. Returns false if it still contains processes. */
  cleanUpExpelled(dir: string): boolean;
  isPopulated(dir: string): boolean;
}

/** Lists the cgroup `dir` and all of its descendants, parents first. */
export function cgroupsOf(dir: string, list = directoriesIn): string[] {
  const found = [dir];
  for (let index = 0; index < found.length && found.length < cgroupsMax; index += 1) {
    const parent = found[index] ?? dir;
    try {
      found.push(...list(parent));
    } catch (error) {
      // The container engine removes a container's cgroup as soon as it exits. Continue with the remaining cgroups.
      if (index === 0 || (error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
  return found;
}

export function directoriesIn(dir: string): string[] {
  return readdirSync(dir, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(dir, entry.name));
}
