/** What the git plugin offers to previews, to catalogs of templates, and to the restore of a cluster. */
import type { LeafPut } from '../../crdt/document/leaves.ts';
import type { EnvView } from '../../crdt/model.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import { recordPuts } from './schema.ts';
import { fingerprintOf, isBuiltImage } from './drift.ts';
import { randomToken } from '../../daemon/trust/text-forms.ts';
import { applyCommit } from './apply-commit.ts';
import { limitFlags } from './build-limits.ts';
import { BadCommit, Remote } from './remote.ts';
import { findGitProject, gitTopic } from './status.ts';
import { directoriesKey, readRepository } from './read-repository.ts';
import { imageOf } from '../../crdt/stored-images.ts';

export type { Remote } from './remote.ts';

/** Reads and deploys the commits of a project's repository. */
export const gitProjects = {
  find: findGitProject,
  topic: gitTopic,
  openRemote: (...options: ConstructorParameters<typeof Remote>): Remote => new Remote(...options),
  directoriesKey,
  readRepository,
  applyCommit,
  limitFlags,
  isBadCommit: (error: unknown): boolean => error instanceof BadCommit,
} as const;

/** Requests a deployment of each project whose built images were not in the backup. Their absence is not drift. */
export function rebuildPuts(view: EnvView): readonly LeafPut[] {
  return [...(view.gitProjects?.values() ?? [])].flatMap(({ project, fingerprint }) => {
    const unbuilt = projectOf(view, project).services.filter(
      (one) => isBuiltImage(project, one.image) && !imageOf(one, view.images),
    );
    if (unbuilt.length === 0 || fingerprint === null) return [];
    const isUnbuilt = (line: string): boolean =>
      unbuilt.some(({ name }) => line.startsWith(`service ${name} `));
    const lines = [
      ...fingerprint.filter((line) => !isUnbuilt(line)),
      ...fingerprintOf(view, project).filter(isUnbuilt),
    ];
    return recordPuts(project, { fingerprint: lines, request: randomToken(6) });
  });
}
