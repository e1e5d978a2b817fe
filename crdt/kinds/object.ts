/** Objects of any kind, by the table of its fields: from files, as leaves, back from leaves, and as files have them. */
import { FieldReader, isNull, labelFault } from '../file/field-reader.ts';
import { fieldsOf } from '../file/file-tree.ts';
import type { FileErrors, MapEntry } from '../file/file-tree.ts';
import type { ObjectId } from '../ids.ts';
import { LeafSet, Reading } from '../document/leaf-reading.ts';
import type { LeafValue } from '../document/leaves.ts';
import { needsOf } from '../levels.ts';
import type { Problem } from '../document/problem.ts';
import type { AnyKind, Form, Named } from './field.ts';
import { isText, nameOf, oneLeaf } from './forms.ts';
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
import type { ConfigObject, ObjectKind, ObjectOf, SaidOf } from './kinds.ts';

/** Source of objects that a command made and no file owns: the first file that names one takes it over. */
export const commandSource = 'command';

/** One object of a file, null when a field that it needs is missing or unusable. Names were checked for uniqueness by the parser. */
export function readObject<K extends ObjectKind>(
  of: K,
  typed: string,
  entry: MapEntry,
  errors: FileErrors,
): SaidOf<K> | null {
  const kind = tableOf(of);
  const path = `${sectionInFile(of)}.${typed}`;
  const read = readName(kind, typed);
  if ('fault' in read) errors.add(entry.at, path, `${of} name ${read.fault}`);
  const name = 'name' in read ? read.name : typed;
  const needed = Object.entries(kind.fields).filter(([, { isRequired }]) => isRequired === true);
  // `web:` alone is a role with nothing special.
  if (needed.length === 0 && isNull(entry.value)) return { name } as SaidOf<K>;
  const fields = fieldsOf(entry.value, path, errors, {
    known: namesInFile(kind.fields),
    unsupported: kind.later ?? {},
    otherNames: kind.otherNames ?? {},
    allIn: `trellis help file ${sectionInFile(of)}`,
  });
  if (fields === null) return null;
  const file = new FieldReader(fields, path, errors);
  const said = readParts(kind.fields, file, entry);
  kind.check?.({ name, ...said }, file);
  return needed.every(([key]) => said[key] !== undefined) ? ({ name, ...said } as SaidOf<K>) : null;
}

/** Only what somebody has set: defaults are applied on reading, so that a later release may change one without rewriting documents. */
export function objectToLeaves<K extends ObjectKind>(
  of: K,
  said: SaidOf<K>,
): Map<string, LeafValue> {
  const kind = tableOf(of);
  const leaves = new LeafSet();
  leaves.set('/kind', of);
  leaves.set('/name', said.name);
  leaves.set('/source', said.source);
  storeParts(kind.fields, leaves, '', said, kind.storedLast);
  return leaves.map;
}

function readName(kind: AnyKind, text: string): ReturnType<NonNullable<AnyKind['readName']>> {
  if (kind.readName !== undefined) return kind.readName(text);
  const fault = labelFault(text);
  return fault === null ? { name: text } : { fault };
}

const label = nameOf('thing');

/** Documents and plans have each name in the one form in which it is kept. */
function nameForm(kind: AnyKind): Pick<Form<string>, 'find' | 'fits'> {
  if (kind.readName === undefined) return label;
  const fault = (text: string): string | null => {
    const read = readName(kind, text);
    return 'fault' in read ? read.fault : read.name === text ? null : `must be ${read.name}`;
  };
  const { type, schema } = label;
  return oneLeaf<string>({ type, schema, read: () => undefined, isGood: isText, fault });
}

/**
 * Two edits that are each valid may meet in one object. What can be read sensibly is; the rest is a problem, and the object is left
 * out, not guessed at. Leaves that this version does not know are ignored here and stay where they are.
 */
export function objectFromLeaves<K extends ObjectKind>(
  of: K,
  id: ObjectId,
  leaves: ReadonlyMap<string, LeafValue>,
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

/** Read back it gives the same; what has its default is left out. */
export function objectInFile<K extends ObjectKind>(of: K, object: ObjectOf<K>): object {
  return printParts(tableOf(of).fields, object);
}

/** Is it one that a host could have made of leaves? Plans come from whoever signed them. */
export function isObject(of: ObjectKind, value: unknown): boolean {
  const { id, name, source } = (value ?? {}) as Partial<Named>;
  return (
    typeof id === 'string' &&
    typeof source === 'string' &&
    nameForm(tableOf(of)).fits(name) &&
    fitsParts(tableOf(of).fields, value)
  );
}

/** Fields that every kind has, with the words of plans. */
const namedFields: Readonly<Record<keyof Named, string>> = {
  id: 'identity',
  name: 'name',
  source: 'the file that it belongs to',
  needs: 'release of Trellis that its hosts must have',
};

/** A later release may have more. */
export function isKnownField(of: ObjectKind, field: string): boolean {
  return Object.hasOwn(namedFields, field) || Object.hasOwn(tableOf(of).fields, field);
}

/** As people call them, for the reasons of a plan. Fields of a later release keep their names. */
export function fieldWords(of: ObjectKind, fields: readonly string[]): string {
  const words: Readonly<Record<string, string>> = namedFields;
  // Which release is needed follows from another field that changed.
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

/** True for leaves that a desired-state file decides; false for what commands set and for leaves of a newer version. */
export function isFileLeaf(of: ObjectKind, pointer: string): boolean {
  return fileLeaves.get(of)?.test(pointer) === true;
}

/** Both sets of leaves give the same object, but for its source. False where one of them cannot be read. */
export function readsTheSame(
  of: ObjectKind,
  now: ReadonlyMap<string, LeafValue>,
  after: ReadonlyMap<string, LeafValue>,
): boolean {
  const before = objectFromLeaves(of, '' as ObjectId, now);
  return (
    !isProblem(before) &&
    JSON.stringify({ ...before, source: '' }) ===
      JSON.stringify({ ...objectFromLeaves(of, '' as ObjectId, after), source: '' })
  );
}
