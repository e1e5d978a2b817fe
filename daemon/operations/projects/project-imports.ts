/** Finds the host directories that a project has its own copy of, so that `apply` never mounts the outdated original. */
import {
  hostPathOfPart,
  importedDirectories,
  importsDirectory,
} from '../../../crdt/compose/imported-paths.ts';
import { hostSpecificPaths } from '../../../crdt/compose/pinning.ts';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import type { HostView } from '../../../crdt/model.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { inspectPathOn } from '../data/inspect-path.ts';
import { reportsOn } from '../../health/state/replicas.ts';
import { nodeOf, type OperationContext } from '../operation.ts';

/** With `findsImports`, also searches the project's data. `earlier` are the hosts with the data of a removed project. */
export async function importsOf(
  context: OperationContext,
  { project, findsImports }: { project: string; findsImports?: boolean | undefined },
  earlier: readonly HostView[],
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const view = node.envView();
  const { services } = projectOf(view, project);
  const mounted = importedDirectories(services);
  if (findsImports !== true) return mounted;
  const storage = view.storage.get(project);
  const users = (storage === undefined ? [] : reportsOn(node, storage)).flatMap(({ host, row }) =>
    host.liveness === 'alive' && (row?.state === 'active' || (row?.use ?? 0) > 0) ? host : [],
  );
  const path = `${projectsDir}/${project}/${importsDirectory}`;
  const found = await Promise.all(
    [...earlier, ...users].map((host) => inspectPathOn(context, host, path)),
  );
  // While a service mounts the original, the copy is from an import that was interrupted.
  const originals = services.flatMap(hostSpecificPaths);
  const stored = found
    .flatMap((contents) => contents?.full ?? [])
    .flatMap((name) => hostPathOfPart(`${importsDirectory}/${name}`) ?? [])
    .filter((directory) => !originals.some((one) => isAtOrBelow(one, directory)));
  return [...new Set([...mounted, ...stored])];
}
