/** Detects changes to a Git project that were made by other means and that a deployment would overwrite. */
import { encode } from '../../crdt/codec.ts';
import { hex } from '../../crdt/ids.ts';
import { objectsOf } from '../../crdt/kinds/kinds.ts';
import { objectInFile } from '../../crdt/kinds/object.ts';
import { memoized } from '../../crdt/memoized.ts';
import { systemCrypto } from '../../daemon/sdk/codes.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { GitProject, GitRecord } from './schema.ts';

export function isBuiltImage(project: string, image: string): boolean {
  return image.startsWith(`${project}-`);
}

/** Lists what a deployment would overwrite, as 'KIND NAME HASH'. Pulled images and the values of secrets are not part of it. */
export function fingerprintOf(view: EnvView, project: string): readonly string[] {
  const line = (what: string, value: unknown): string =>
    `${what} ${hex(systemCrypto.sha256(encode(JSON.parse(JSON.stringify(value))))).slice(0, 12)}`;
  const objects = (['service', 'storage', 'site'] as const).flatMap((kind) =>
    [...objectsOf(view, kind).values()]
      .filter(({ source }) => source === project)
      .map((one) => {
        const isBuilt = 'image' in one && isBuiltImage(project, one.image);
        const image = isBuilt ? view.images.get(one.image)?.imageId : null;
        return line(`${kind} ${one.name}`, { ...objectInFile(kind, one), imageVersion: image });
      }),
  );
  return objects.toSorted();
}

/** Names the objects that were changed, added or removed by other means since the last deployment, by project. */
const drifts = memoized((view: EnvView) => {
  const all = [...(view.gitProjects?.values() ?? [])].map(({ project, fingerprint }) => {
    const now = fingerprintOf(view, project);
    const lines = [...new Set(now).symmetricDifference(new Set(fingerprint ?? now))];
    return [project, [...new Set(lines.map((line) => line.replace(/ \w+$/, '')))]] as const;
  });
  return new Map(all);
});

export function driftOf(view: EnvView, project: string): readonly string[] {
  return drifts(view).get(project) ?? [];
}

/** Returns what to record for an edit that the next deployment preserves, or null for any other edit. */
export function recordOfSetting(
  call: string,
  git: GitProject,
  { before, after }: { readonly before: EnvView; readonly after: EnvView },
): Partial<GitRecord> | null {
  const { project } = git;
  // The unchanged Compose file deploys to the same result after an import.
  if (call !== 'project/import-dir' || git.fingerprint === null) return null;
  if (driftOf(before, project).length > 0) return null;
  return driftOf(after, project).length === 0 ? {} : { fingerprint: fingerprintOf(after, project) };
}
