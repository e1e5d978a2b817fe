/** The kernel interface for freezing and thawing a cgroup and killing its processes. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The maximum number of cgroups visited under one lease's cgroup. A container creates one or two. */
const cgroupsMax = 1_024;

/**
 * The freezer operations of one cgroup version. All methods are synchronous, act on one cgroup directory and throw
 * kernel errors.
 */
export interface Freezer {
  /**
   * The cgroup file, and the value to write to it, that freeze a cgroup. Exposed so that the watchdog shell can do the
   * same if the guard process fails.
   */
  readonly closing: { readonly name: string; readonly value: string };
  /** Requests a freeze without waiting for it; poll `isFrozen` for completion. Idempotent. */
  freeze(dir: string): void;
  thaw(dir: string): void;
  isFrozen(dir: string): boolean;
  /** Whether `dir` itself is thawed. Its descendants may still be frozen individually. */
  isThawed(dir: string): boolean;
  /** Sends SIGKILL to all processes in the cgroup. In cgroup v1, it takes effect only after a thaw. */
  kill(dir: string): void;
  /** Thaws the cgroup if that is needed for killed processes to exit. */
  letDie(dir: string): void;
  /**
   * Kills all processes in a frozen cgroup without thawing it. Intended for processes that were added while it was
   * frozen. In cgroup v1, they are moved to another cgroup so that they can exit.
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
