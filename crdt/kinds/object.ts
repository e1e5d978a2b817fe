/**
 * Converts configuration objects of any kind between their file format, their stored form and plain values, driven by
 * their field declarations.
 */
import { FieldReader, isNull, labelError } from '../file/field-reader.ts';
import { fieldsOf, type FileErrors, type MapEntry } from '../file/file-tree.ts';
import type { ObjectId } from '../ids.ts';
import { LeafSet, Reading } from '../document/leaf-reading.ts';
import type { LeafValue, LeafMap } from '../document/leaves.ts';
import { needsOf } from '../levels.ts';
import type { Problem } from '../document/problem.ts';
import type { AnyKind, Form, Named } from './field.ts';
import { nameOf, checkedName, checkedText } from './forms.ts';
import {
  findParts,
  fitsParts,
  leafPattern,
  namesInFile,
  printParts,
  readParts,
  storeParts,
} from './group.ts';
import { objectKinds, sectionInFile, tableOf } from './kinds.ts';
import type { ConfigObject, ObjectKind, ObjectOf, SpecOf } from './kinds.ts';

/**
 * The owner recorded for objects that were created by a command instead of a file. The first applied file that lists
 * such an object becomes its owner.
 */
export const commandSource = 'command';

/**
 * Reads one object from a file. Returns null if a required field is missing or invalid. The parser has already rejected
 * duplicate names.
 */
export function readObject<K extends ObjectKind>(
  of: K,
  typed: string,
  entry: MapEntry,
  errors: FileErrors,
): SpecOf<K> | null {
  const kind = tableOf(of);
  const path = `${sectionInFile(of)}.${typed}`;
  const read = readName(kind, typed);
  if ('fault' in read) errors.add(entry.at, path, `${of} name ${read.fault}`);
  const name = 'name' in read ? read.name : typed;
  const needed = Object.entries(kind.fields).filter(([, { isRequired }]) => isRequired === true);
  // A bare key such as `web:` defines an object with all defaults.
  if (needed.length === 0 && isNull(entry.value)) return { name } as SpecOf<K>;
  const fields = fieldsOf(entry.value, path, errors, {
    known: namesInFile(kind.fields),
    unsupported: kind.later ?? {},
    otherNames: kind.otherNames ?? {},
    allIn: `trellis help file ${sectionInFile(of)}`,
  });
  if (fields === null) return null;
  const file = new FieldReader(fields, path, errors);
  const spec = readParts(kind.fields, file, entry);
  kind.check?.({ name, ...spec }, file);
  return needed.every(([key]) => spec[key] !== undefined) ? ({ name, ...spec } as SpecOf<K>) : null;
}

/**
 * Converts an object's definition to the flat fields stored in the replicated configuration. Only explicitly set values
 * are stored, so that a later release can change a default without rewriting stored data.
 */
export function objectToLeaves<K extends ObjectKind>(
  of: K,
  spec: SpecOf<K>,
): Map<string, LeafValue> {
  const kind = tableOf(of);
  const leaves = new LeafSet();
  leaves.set('/kind', of);
  leaves.set('/name', spec.name);
  leaves.set('/source', spec.source);
  storeParts(kind.fields, leaves, '', spec, kind.storedLast);
  return leaves.map;
}

function readName(kind: AnyKind, text: string): ReturnType<NonNullable<AnyKind['readName']>> {
  return kind.readName?.(text) ?? checkedName(labelError)(text);
}

const label = nameOf('thing');

/**
 * Returns the field type that validates the names of one kind of object. A stored or received name must already be in
 * normalized form.
 */
function nameForm(kind: AnyKind): Pick<Form<string>, 'find' | 'fits'> {
  if (kind.readName === undefined) return label;
  const fault = (text: string): string | null => {
    const read = readName(kind, text);
    return 'fault' in read ? read.fault : read.name === text ? null : `must be ${read.name}`;
  };
  return checkedText('a name', fault);
}

/**
 * Reads a configuration object from its stored fields. Two valid concurrent changes can merge into an invalid object;
 * in that case a `Problem` is returned instead of a guess. Fields unknown to this release are ignored and stay stored.
 */
export function objectFromLeaves<K extends ObjectKind>(
  of: K,
  id: ObjectId,
  leaves: LeafMap,
): ObjectOf<K> | Problem {
  const kind = tableOf(of);
  const reading = new Reading(leaves);
  const object: Named = {
    id,
    name: nameForm(kind).find(reading, '/name') ?? reading.missing('/name'),
    source: reading.text('/source') ?? '',
    ...findParts(kind.fields, reading, ''),
    ...needsOf(of, leaves),
  };
  kind.judge?.(object, reading);
  return reading.problem(id, `${of} ${object.name || id}`) ?? (object as ObjectOf<K>);
}

/** Converts an object to file format, omitting defaults. Parsing the result yields the same object. */
export function objectInFile<K extends ObjectKind>(of: K, object: ObjectOf<K>): object {
  return printParts(tableOf(of).fields, object);
}

/** Whether a value is a valid object of this kind. Plans come from other hosts and must be validated. */
export function isObject(of: ObjectKind, value: unknown): boolean {
  const { id, name, source } = (value ?? {}) as Partial<Named>;
  return (
    typeof id === 'string' &&
    typeof source === 'string' &&
    nameForm(tableOf(of)).fits(name) &&
    fitsParts(tableOf(of).fields, value)
  );
}

/** The fields that every kind of object has, with the names used for them when a planned change is explained. */
const namedFields: Readonly<Record<keyof Named, string>> = {
  id: 'identity',
  name: 'name',
  source: 'source file',
  needs: 'required Trellis release',
};

/** Whether this release knows a field. Later releases may add more. */
export function isKnownField(of: ObjectKind, field: string): boolean {
  return Object.hasOwn(namedFields, field) || Object.hasOwn(tableOf(of).fields, field);
}

/**
 * Joins the readable names of changed fields, for explaining a planned change. Fields from a later release are listed
 * by their raw names.
 */
export function fieldTitles(of: ObjectKind, fields: readonly string[]): string {
  const words: Readonly<Record<string, string>> = namedFields;
  // Mention `needs` (the required feature level) only if nothing else changed, because it is derived from the other
  // fields.
  const chosen = fields.filter((field) => field !== 'needs');
  return (chosen.length === 0 ? fields : chosen)
    .map((field) => {
      if (!isKnownField(of, field)) return field;
      return tableOf(of).fields[field]?.title ?? words[field];
    })
    .join(', ');
}

export function isProblem(value: ConfigObject | Problem): value is Problem {
  return 'kind' in value;
}

const fileLeaves = new Map(
  objectKinds.map((of) => [of, new RegExp(`^/${leafPattern(tableOf(of).fields)}$`)]),
);

/**
 * Whether a stored field can be set by a desired-state file. False for fields set by commands and for fields from a
 * newer release.
 */
export function isFileLeaf(of: ObjectKind, pointer: string): boolean {
  return fileLeaves.get(of)?.test(pointer) === true;
}

/** Whether two sets of stored fields describe the same object, ignoring which file owns it. False if either is invalid. */
export function areEquivalent(of: ObjectKind, now: LeafMap, after: LeafMap): boolean {
  const before = objectFromLeaves(of, '' as ObjectId, now);
  return (
    !isProblem(before) &&
    JSON.stringify({ ...before, source: '' }) ===
      JSON.stringify({ ...objectFromLeaves(of, '' as ObjectId, after), source: '' })
  );
}
