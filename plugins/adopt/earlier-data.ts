/** Keeps what a project has written under Trellis before an undo or a removal, where no later `apply` starts from it. */
import { mkdir, readdir, rename, rmdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { orNull } from '../shared/system-calls.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';

const prefix = 'abandoned-';

/** Lists the paths at the top of a project's storage: those that a project would use, and those that are set aside. */
export async function storedPaths(
  project: string,
): Promise<Record<'current' | 'aside', readonly string[]>> {
  const directory = join(projectsDir, project);
  const names = (await orNull(readdir(directory))) ?? [];
  const paths = (isAside: boolean): string[] =>
    names
      .filter((name) => name.startsWith(prefix) === isAside)
      .map((name) => join(directory, name));
  return { current: paths(false), aside: paths(true) };
}

/** Returns the directory that has the data now, or null if there was none. */
export async function setAside(project: string, nowMs: number): Promise<string | null> {
  const { current } = await storedPaths(project);
  if (current.length === 0) return null;
  const aside = join(projectsDir, project, prefix + Math.floor(nowMs / 1_000));
  await mkdir(aside, { mode: 0o700 });
  for (const path of current) await rename(path, join(aside, basename(path)));
  return aside;
}

/** Reverses `setAside` just before the data is quarantined, so that `trellis storage restore` gives a usable project. */
export async function putBack(project: string): Promise<void> {
  const { current, aside } = await storedPaths(project);
  const latest = aside.toSorted().at(-1);
  if (latest === undefined || current.length > 0) return;
  for (const name of await readdir(latest))
    await rename(join(latest, name), join(projectsDir, project, name));
  await rmdir(latest);
}
