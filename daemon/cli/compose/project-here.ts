/**
 * Finds the name of the Compose project in the current directory or above, for use in hints. The rest of the file is
 * ignored.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { readVariables } from '../../../crdt/compose/env-text.ts';
import { mergeTags } from '../../../crdt/compose/merge.ts';
import { entryOf, textIn, scalarAt } from '../../../crdt/compose/nodes.ts';
import { projectName } from '../../../crdt/compose/project-name.ts';
import { withoutUndefined } from '../../../crdt/compose/reading.ts';
import { replaceVariables, type Variables } from '../../../crdt/compose/variables.ts';
import { decodeLeniently } from '../../../crdt/file/file-text.ts';
import { FileErrors, parseTree } from '../../../crdt/file/file-tree.ts';
import { composeFile } from '../desired-input.ts';

/** Returns the project name, or null if there is no Compose file or its name cannot be determined. */
export function projectHere(env: Readonly<Record<string, string | undefined>>): string | null {
  const file = composeFile();
  if (file === null) return null;
  const directory = path.dirname(file);
  const errors = new FileErrors(file);
  try {
    const dotEnv = path.join(directory, '.env');
    const text = existsSync(dotEnv) ? decodeLeniently(readFileSync(dotEnv)) : '';
    const { ok: variables } = readVariables(text, withoutUndefined(env) as Variables);
    const tree = parseTree(decodeLeniently(readFileSync(file)), errors, { tags: mergeTags });
    const entry = tree === null ? undefined : entryOf(tree, 'name');
    const silent = { unset: () => undefined, error: () => undefined };
    const declared = replaceVariables(textIn(tree ?? undefined, 'name') ?? '', variables, silent);
    const named =
      entry && declared !== '' ? { ...entry, value: scalarAt(entry.at, declared) } : undefined;
    const name = projectName({ variables, directory: path.basename(directory) }, named, errors);
    return errors.count > 0 ? null : name;
  } catch {
    // The Compose file or `.env` may be unreadable for this user. The name is only needed for a hint, so do not fail.
    return null;
  }
}
