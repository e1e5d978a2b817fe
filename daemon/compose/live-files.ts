/** Protects mounted files that containers write to from the owner and mode of whichever checkout is applied. */
import { projectsDir } from '../../crdt/compose/project-name.ts';
import type { FilePermissions, ProjectFiles } from '../../crdt/compose/project-files.ts';
import type { ComposeProject } from '../../crdt/compose/read.ts';
import { writtenFiles } from '../../crdt/compose/written-files.ts';
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import type { Desired } from './file-input.ts';
import { invalid } from '../base/errors.ts';
import type { ProjectSalt } from '../answers/project.ts';

type Permissions = Required<FilePermissions>;

interface Checkout {
  readonly made: ComposeProject;
  readonly files: ProjectFiles;
  readonly fileName: string;
}

/**
 * Packs each applied writable file again with the owner and mode that it was applied with, so that the same contents
 * change nothing. Updates `desired`, and returns notes on what happens to the project's copies.
 */
export function protectLiveFiles(
  desired: Desired,
  { made, files, fileName }: Checkout,
  { applied, salt }: { readonly applied: Desired; readonly salt: ProjectSalt | null },
): readonly string[] {
  if (salt === null) return [];
  const [before, after] = [storedFiles(applied), storedFiles(desired)];
  const notes: string[] = [];
  for (const [part, source] of sourcesOf(made)) {
    const uses = after.filter((one) => one.part === part);
    const previous = before.find((one) => one.part === part)?.hash;
    if (previous === undefined || uses.every(({ hash }) => hash === previous)) continue;
    const hashWith = (rights: Permissions | undefined): string => {
      const packed = files.pack(source, rights);
      if ('hash' in packed) return packed.hash;
      throw invalid(`${source} ${packed.refusal}`);
    };
    const kept = salt.permissions?.[previous];
    const local = files.rights?.(source) ?? null;
    const wanted = kept && permissionsFor(kept, local, files.rights?.(fileName) ?? null);
    for (const { carries, target } of uses) carries[target] = hashWith(wanted);
    const copy = `${projectsDir}/${made.name}/${part}`;
    if (hashWith(kept) !== previous)
      notes.push(
        `${source} has changed and replaces ${copy}; anything that containers wrote to it is kept in that directory, in a file whose name begins with .trellis-replaced-`,
      );
    if (!isSameValue(wanted, kept))
      notes.push(`${copy} gets the new owner or mode that you gave ${source}`);
    else if (local !== null && kept !== undefined && !isSameValue(local, kept))
      notes.push(
        `${source} has another owner or mode than its copy, which is ignored: to change them, run chown or chmod on ${copy} on the project's host`,
      );
  }
  return notes;
}

/**
 * A checkout gives all files the same owner and the same read and write permissions, so only those that differ from the
 * Compose file's were set on purpose. Version control does record whether a file is executable.
 */
function permissionsFor(
  applied: Permissions,
  local: Permissions | null,
  composeFile: Permissions | null,
): Permissions {
  if (local === null || composeFile === null) return applied;
  // A file that belongs to root alone was most likely written with sudo.
  const hasOwnOwner =
    local.uid + local.gid > 0 && (local.uid !== composeFile.uid || local.gid !== composeFile.gid);
  const hasOwnMode = ((local.mode ^ composeFile.mode) & 0o666) !== 0;
  const { uid, gid } = hasOwnOwner ? local : applied;
  const isExecuteChanged = ((local.mode ^ applied.mode) & 0o100) !== 0;
  const mode = isExecuteChanged ? (applied.mode & ~0o111) | (local.mode & 0o111) : applied.mode;
  return { mode: hasOwnMode ? local.mode : mode, uid, gid };
}

/** Maps the storage path of each writable file to the path that the Compose file mounts. */
function sourcesOf({ mounts, services }: ComposeProject): ReadonlyMap<string, string> {
  return new Map(
    mounts.flatMap(({ service, source, target }) => {
      const { fields = {} } = services.find(({ name }) => name === service) ?? {};
      const part = writtenFiles(fields).get(target);
      return part === undefined ? [] : [[part, source] as const];
    }),
  );
}

interface StoredFile {
  readonly part: string | undefined;
  readonly hash: string | undefined;
  /** The service's hashes by mount point, and the file's key among them. */
  readonly carries: Record<string, string>;
  readonly target: string;
}

function storedFiles({ services = {} }: Desired): readonly StoredFile[] {
  return Object.values(services).flatMap((service) => {
    const { keeps = {}, carries = {} } = service as Record<string, Record<string, string>>;
    return Object.entries(keeps).map(([target, text]) => ({
      part: parseStoragePart(text)?.part,
      hash: carries[target],
      carries,
      target,
    }));
  });
}
