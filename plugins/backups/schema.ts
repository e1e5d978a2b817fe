/** Adds repositories to the configuration, and validates the references to and from them. */
import type { FileErrors, FileNode } from '../../crdt/file/file-tree.ts';
import { keysIn, reporterFor } from '../../crdt/file/locate.ts';
import type { StorageSpec } from '../../crdt/kinds/storage.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { repositoryKind, type RepositorySpec } from './schema/kind.ts';

interface File {
  readonly storage?: readonly StorageSpec[];
  readonly repositories?: readonly RepositorySpec[];
}

interface Existing {
  readonly repositories?: ReadonlyMap<string, unknown>;
  readonly secrets?: ReadonlyMap<string, unknown>;
  isTimeZone?(zone: string): boolean;
}

function checkFile(file: File, tree: FileNode, errors: FileErrors, existing?: Existing): void {
  if (existing === undefined) return;
  const report = reporterFor(tree, errors);
  const exists = (section: 'repositories' | 'secrets', name: string): boolean =>
    existing[section]?.has(name) === true || keysIn(tree, section).includes(name);
  for (const { name, backup } of file.storage ?? []) {
    if (backup === undefined) continue;
    if (!exists('repositories', backup.repository))
      report(
        ['storage', name, 'backup', 'repository'],
        `there is no repository ${backup.repository}; create it with \`trellis repository add\``,
      );
    if (backup.timeZone !== undefined && existing.isTimeZone?.(backup.timeZone) === false)
      report(['storage', name, 'backup', 'timeZone'], `there is no time zone ${backup.timeZone}`);
  }
  // The name is not repeated, because it may be a password that was written in the wrong place.
  for (const repository of file.repositories ?? [])
    for (const field of ['passwordSecret', 'credentialsSecret'] as const)
      if (repository[field] !== undefined && !exists('secrets', repository[field]))
        report(
          ['repositories', repository.name, field],
          'there is no such secret; create it with `trellis secret put`',
        );
}

export default defineSchema({ kinds: { repository: repositoryKind }, checkFile });
