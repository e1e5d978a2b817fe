/** The top-level fields of a Compose file. */
import { fieldsOf, join } from '../file/file-tree.ts';
import type { FileErrors, FileNode, MapEntry } from '../file/file-tree.ts';
import { fieldAlternatives } from './alternatives.ts';
import { extensionKey } from './parse-file.ts';

export const topFields = {
  known: ['version', 'name', 'services', 'volumes', 'networks', 'secrets', 'configs', extensionKey],
  unsupported: { models: 'models' },
  instead: fieldAlternatives,
} as const;

/** Reads the declarations in a top-level section by name. For an empty declaration, `read` gets no fields. */
export function readDeclarations<T>(
  section: string,
  entry: MapEntry | undefined,
  to: { readonly errors: FileErrors; readonly known: readonly string[] },
  read: (fields: ReadonlyMap<string, MapEntry>, own: MapEntry, path: string) => T,
): ReadonlyMap<string, T> {
  const { errors, known } = to;
  if (entry === undefined || entry.value.kind === 'scalar') return new Map();
  if (entry.value.kind !== 'map') {
    errors.add(entry.at, section, `${section} must be a map of names to definitions`);
    return new Map();
  }
  return new Map(
    entry.value.entries.map((own) => {
      const path = join(section, own.key);
      const isEmpty = own.value.kind === 'scalar' && own.value.value === null;
      const fields = isEmpty ? null : fieldsOf(own.value, path, errors, { known });
      return [own.key, read(fields ?? new Map(), own, path)];
    }),
  );
}

/** Whether a value is null, false or empty. `docker compose config` writes such values for fields that are not set. */
export function isEmptyValue(value: FileNode): boolean {
  if (value.kind !== 'scalar')
    return (value.kind === 'map' ? value.entries : value.items).length === 0;
  return value.value === null || value.text === 'false';
}
