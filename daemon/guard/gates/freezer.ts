/** The kernel's interface to gates: one cgroup directory is frozen, thawed and emptied. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** cgroups below one gate; a container makes one or two. */
const cgroupsMax = 1_024;

/** One kernel interface. Everything is synchronous, works on one cgroup directory and throws what the kernel says. */
export interface Freezer {
  /** The file and the text with which `freeze` closes a gate: the deadman writes them when the guard cannot. */
  readonly closing: { readonly name: string; readonly value: string };
  /** Only asks for it: `isFrozen` says when everything stands. Repeating is harmless. */
  freeze(dir: string): void;
  thaw(dir: string): void;
  /** Everything below `dir` stands still. */
  isFrozen(dir: string): boolean;
  /** Nothing below `dir` stands still because of `dir` itself. */
  isThawed(dir: string): boolean;
  /** SIGKILL to everything inside. v1: takes effect when it is thawed. */
  kill(dir: string): void;
  /** Thaws as far as killed processes need it to go away. */
  letDie(dir: string): void;
  /** Kills everything inside and lets it die without a thaw. For processes that never ran here: v1 takes them out of the gate to die. */
  expel(dir: string): void;
  /** Removes the cgroup that `expel` made; false: something in it has yet to die. */
  tidyExpelled(dir: string): boolean;
  isPopulated(dir: string): boolean;
}

/** cgroups below `dir` and itself, parents first. */
export function cgroupsOf(dir: string, list = directoriesIn): string[] {
  const found = [dir];
  for (let index = 0; index < found.length && found.length < cgroupsMax; index += 1) {
    const parent = found[index] ?? dir;
    try {
      found.push(...list(parent));
    } catch (error) {
      // An engine takes the cgroup of a container away as soon as that has died; the others must still be reached.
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
