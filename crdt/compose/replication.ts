/**
 * Reads and exports the replication, backup and failover settings of a project's storage, which are in the top-level `x-trellis`
 * of a Compose file.
 */
import { FieldReader } from '../file/field-reader.ts';
import type { FileErrors, MapEntry } from '../file/file-tree.ts';
import type { Form } from '../kinds/field.ts';
import { isEmpty, printParts } from '../kinds/group.ts';
import { storageKind } from '../kinds/storage.ts';
import type { Storage } from '../objects.ts';
import { plainValue } from './extension.ts';
import { extensionKey } from './parse-file.ts';
import { pluginFieldNames, tableOf } from '../kinds/kinds.ts';
import { withEscapedDollars } from './export/extension.ts';
import { standbysMax } from '../replica-hosts.ts';

/** Maps keys in the file to storage fields. */
const fields = {
  volume: 'sizeBytes',
  replication: 'replication',
  interval: 'intervalMs',
  keepHourly: 'keepHourly',
  keepDaily: 'keepDaily',
  dataDisk: 'dataDisk',
  backup: 'backup',
  lease: 'lease',
  placement: 'placement',
} as const;

/** These are passed on to the desired-state file, which validates them. */
const pluginKeys = pluginFieldNames('storage');

export const replicationKeys = [...Object.keys(fields), ...pluginKeys];

export function readReplication(
  entries: ReadonlyMap<string, MapEntry>,
  errors: FileErrors,
): Record<string, unknown> {
  const beside = new FieldReader(entries, extensionKey, errors);
  const valid = Object.entries(fields).flatMap(([key, field]) => {
    const node = entries.get(key)?.value;
    const value = node && formOf(field).read(node, `${extensionKey}.${key}`, errors, beside);
    if (node === undefined || value === undefined) return [];
    // A lease or placement can only be printed once its defaults are filled in.
    const isPartial = field === 'lease' || field === 'placement';
    return [[key, isPartial ? plainValue(node) : formOf(field).print(value, {})] as const];
  });
  const passed = [...entries]
    .filter(([key]) => pluginKeys.includes(key))
    .map(([key, { value }]) => [key, plainValue(value)] as const);
  return Object.fromEntries([...valid, ...passed]);
}

/** Reads a value of `copies` other than 0, which is the number of standbys. */
export function readStandbys(
  entry: MapEntry | undefined,
  isVolume: boolean,
  errors: FileErrors,
): Storage['standbys'] {
  if (entry === undefined) return undefined;
  const path = `${extensionKey}.copies`;
  const given = plainValue(entry.value);
  const value = typeof given === 'string' || typeof given === 'number' ? String(given) : '';
  const standbys = value === 'all' ? value : Number(/^\d+$/.exec(value)?.[0]);
  if (!isVolume && (standbys === 'all' || (standbys >= 1 && standbys <= standbysMax)))
    return standbys;
  const reason = isVolume
    ? 'can only be 0 with `volume`: omit it to mirror the volume on two hosts'
    : `must be the number of standbys, from 0 to ${standbysMax}, or all`;
  errors.add(entry.value, path, `${path} ${reason}`);
  return undefined;
}

export function printReplication(storage: Partial<Storage> = {}): Record<string, unknown> {
  const all = Object.entries(fields).flatMap(([key, field]) => {
    const value = storage[field];
    return value === undefined ? [] : [[key, formOf(field).print(value, {})] as const];
  });
  const printed = Object.entries(printParts(tableOf('storage').fields, storage));
  return {
    ...Object.fromEntries(all.filter(([, value]) => !isEmpty(value))),
    ...withEscapedDollars(Object.fromEntries(printed.filter(([key]) => pluginKeys.includes(key)))),
  };
}

type Field = (typeof fields)[keyof typeof fields];

function formOf(field: Field): Form {
  return storageKind.fields[field].form;
}
