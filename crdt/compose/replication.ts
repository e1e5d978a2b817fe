/**
 * Reads and exports the replication and backup settings of a project's storage, which are in the top-level `x-trellis`
 * of a Compose file.
 */
import { FieldReader } from '../file/field-reader.ts';
import type { FileErrors, MapEntry } from '../file/file-tree.ts';
import type { Form } from '../kinds/field.ts';
import { storageKind } from '../kinds/storage.ts';
import type { Storage } from '../objects.ts';
import { extensionKey } from './parse-file.ts';

/** Maps keys in the file to storage fields. */
const fields = {
  volume: 'sizeBytes',
  replication: 'replication',
  interval: 'intervalMs',
  keepHourly: 'keepHourly',
  keepDaily: 'keepDaily',
  dataDisk: 'dataDisk',
  backup: 'backup',
} as const;

export const replicationKeys = Object.keys(fields);

/** Reads the replication settings and returns them in desired-state file format. */
export function readReplication(
  entries: ReadonlyMap<string, MapEntry>,
  errors: FileErrors,
): Record<string, unknown> {
  const beside = new FieldReader(entries, extensionKey, errors);
  return printed((key, field) => {
    const node = entries.get(key)?.value;
    return node && formOf(field).read(node, `${extensionKey}.${key}`, errors, beside);
  });
}

export function printReplication(storage: Partial<Storage> = {}): Record<string, unknown> {
  return printed((_key, field) => storage[field]);
}

type Field = (typeof fields)[keyof typeof fields];

function formOf(field: Field): Form {
  return storageKind.fields[field].form;
}

function printed(valueOf: (key: string, field: Field) => unknown): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([key, field]) => {
      const value = valueOf(key, field);
      return value === undefined ? [] : [[key, formOf(field).print(value, {})]];
    }),
  );
}
