/** Keeps what a project has written under Trellis before an undo or a removal, where no later `apply` starts from it. */
import { mkdir, readdir, rename, rmdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { orNull } from '../../daemon/base/system-calls.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';

const prefix = 'abandoned-';

/** Lists the paths at the top of a project's storage: those that a project would use, and those that were abandoned. */
export async function storedPaths(
  project: string,
): Promise<Record<'current' | 'abandoned', readonly string[]>> {
  const directory = join(projectsDir, project);
  const names = (await orNull(readdir(directory))) ?? [];
  const paths = (isAbandoned: boolean): string[] =>
    names
      .filter((name) => name.startsWith(prefix) === isAbandoned)
      .map((name) => join(directory, name));
  return { current: paths(false), abandoned: paths(true) };
}

/** Returns the directory that has the data now, or null if there was none. */
export async function abandonData(project: string, nowMs: number): Promise<string | null> {
  const { current } = await storedPaths(project);
  if (current.length === 0) return null;
  const abandoned = join(projectsDir, project, prefix + Math.floor(nowMs / 1_000));
  await mkdir(abandoned, { mode: 0o700 });
  for (const path of current) await rename(path, join(abandoned, basename(path)));
  return abandoned;
}

/** Reverses `abandonData` just before the data is quarantined, so that `trellis storage restore` gives a usable project. */
export async function restoreAbandoned(project: string): Promise<void> {
  const { current, abandoned } = await storedPaths(project);
  const latest = abandoned.toSorted().at(-1);
  if (latest === undefined || current.length > 0) return;
  for (const name of await readdir(latest))
    await rename(join(latest, name), join(projectsDir, project, name));
  await rmdir(latest);
}
