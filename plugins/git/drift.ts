/** Detects changes to a Git project that were made by other means and that a deployment would overwrite. */
import { encode } from '../../crdt/codec.ts';
import { hex } from '../../crdt/ids.ts';
import { objectInFile } from '../../crdt/kinds/object.ts';
import { memoized } from '../../crdt/memoized.ts';
import { projectSettingsLevel, settingsOf } from '../../crdt/file/project-settings.ts';
import { levelOf } from '../../crdt/levels.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import { projectOf, declaredKinds } from '../../crdt/projects/project.ts';
import type { GitProject, GitRecord } from './schema.ts';
import { randomToken } from '../../daemon/trust/text-forms.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { imageOf } from '../../crdt/stored-images.ts';

export function isBuiltImage(project: string, image: string): boolean {
  return image.startsWith(`${project}-`);
}

/** Lists what a deployment would overwrite, as 'KIND NAME HASH'. Pulled images and the values of secrets are not part of it. */
export function fingerprintOf(view: EnvView, project: string): readonly string[] {
  const line = (what: string, value: unknown): string =>
    `${what} ${hex(systemCrypto.sha256(encode(JSON.parse(JSON.stringify(value))))).slice(0, 12)}`;
  const objects = declaredKinds.flatMap((kind) =>
    projectOf(view, project).declared[kind].map((one) => {
      const isBuilt = 'image' in one && isBuiltImage(project, one.image);
      const image = isBuilt ? imageOf(one, view.images)?.imageId : null;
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
    return [project, [...new Set(lines.map(titleOf))]] as const;
  });
  return new Map(all);
});

export function driftOf(view: EnvView, project: string): readonly string[] {
  return drifts(view).get(project) ?? [];
}

function titleOf(line: string): string {
  return line.replace(/ \w+$/, '');
}

interface Views {
  readonly before: EnvView;
  readonly after: EnvView;
}

/** Returns what to record for an edit that the next deployment preserves, or null for any other edit. */
export function recordOfSetting(
  call: string,
  { project, fingerprint }: GitProject,
  views: Views,
): Partial<GitRecord> | null {
  const { before, after } = views;
  if (!isSetting(call, project, views)) return null;
  const isDue = call === 'project/set-variables' && needsFiles(project, views);
  const request = isDue ? { request: randomToken(6) } : {};
  if (
    fingerprint === null ||
    isSameValue(fingerprintOf(before, project), fingerprintOf(after, project))
  )
    return request;
  // An object that had drifted before stays drifted.
  const hasDrifted = (line: string): boolean => driftOf(before, project).includes(titleOf(line));
  const lines = fingerprintOf(after, project).filter((line) => !hasDrifted(line));
  return { ...request, fingerprint: [...lines, ...fingerprint.filter(hasDrifted)].toSorted() };
}

function isSetting(call: string, project: string, { before, after }: Views): boolean {
  // The unchanged Compose file deploys to the same result after an import, and after a site has taken over a port.
  if (call === 'project/import-dir') return true;
  const own = (view: EnvView) => projectOf(view, project).declared.site;
  if (call === 'site/add') return isSameValue(own(before), own(after));
  if (call === 'project/set-variables') return levelOf(after.needs) >= projectSettingsLevel;
  const [was, is] = [before.storage.get(project), after.storage.get(project)];
  if (call !== 'desired/apply' || was === undefined || is === undefined) return false;
  if (!settingsOf(after, project).hasBackup || isSameValue(was.backup, is.backup)) return false;
  const storage = new Map(before.storage).set(project, { ...was, backup: is.backup } as Storage);
  return isSameValue(fingerprintOf({ ...before, storage }, project), fingerprintOf(after, project));
}

/** Whether a change of stored variables takes effect only when the project's files are read again. */
function needsFiles(project: string, { before, after }: Views): boolean {
  const [was, is] = [settingsOf(before, project), settingsOf(after, project)];
  const names = [...was.variables.keys(), ...is.variables.keys()];
  return (
    names.some((name) => was.variables.get(name) !== is.variables.get(name)) ||
    [...was.overrides].some(([service, own]) =>
      own.keys().some((name) => is.overrides.get(service)?.has(name) !== true),
    )
  );
}
