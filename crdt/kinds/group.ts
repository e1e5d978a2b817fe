/** Defines field groups, such as `placement: { policy, where }`, in which each nested field has its own type. */
import { FieldReader, isNull, type Reader } from '../file/field-reader.ts';
import { fieldsOf, type FileErrors, type FileNode, type MapEntry } from '../file/file-tree.ts';
import type { LeafSet, Reading } from '../document/leaf-reading.ts';
import { segmentsOf } from '../document/leaves.ts';
import type { Described, Form, Part, Parts, PartsOf, Schema, Kind } from './field.ts';
import { memoized } from '../memoized.ts';

interface Rules<Value, Spec> extends Pick<Kind, 'storedLast' | 'later' | 'otherNames'> {
  /** Reports fields in a file that contradict each other. */
  check?(spec: Spec, file: FieldReader, node: FileNode): void;
  /**
   * Adjusts the value after it is read from the stored configuration. Return undefined to treat the whole group of
   * fields as unset.
   */
  settle?(value: Value, leaves: Reading): Value | undefined;
}

/** A group of fields. Reading and printing it never depends on fields outside the group. */
export interface Group<Value, Spec> extends Form<Value, Spec> {
  read(node: FileNode, path: string, errors: FileErrors): Spec | undefined;
  print(value: Value): unknown;
}

export function group<Value extends object, Spec extends object = Partial<Value>>(
  typed: PartsOf<Value, Spec>,
  rules: Rules<Value, Spec> = {},
): Group<Value, Spec> {
  const parts = typed as unknown as Parts;
  return {
    type: 'a map',
    schema: mapSchema(parts),
    parts,
    read: (node, path, errors) => {
      const fields = fieldsOf(node, path, errors, {
        known: namesInFile(parts),
        unsupported: rules.later ?? {},
        otherNames: rules.otherNames ?? {},
      });
      if (fields === null) return undefined;
      const file = new FieldReader(fields, path, errors);
      const spec = readParts(parts, file, { at: node }) as Spec;
      rules.check?.(spec, file, node);
      const isWhole = Object.entries(parts).every(
        ([key, part]) => part.isRequired !== true || Object.hasOwn(spec, key),
      );
      return isWhole ? spec : undefined;
    },
    store: (leaves, at, spec) => storeParts(parts, leaves, at, spec, rules.storedLast),
    find: (leaves, at) => {
      if (leaves.named(...segmentsOf(at)).length === 0) return undefined;
      const value = findParts(parts, leaves, at) as Value;
      return rules.settle === undefined ? value : rules.settle(value, leaves);
    },
    print: (value) => printParts(parts, value),
    fits: (value) => fitsParts(parts, value),
    leaves: `/${leafPattern(parts)}`,
  };
}

// ---- Operations on a field table, for a group or an entire object ----

type Entry = readonly [string, Part];

/** Returns a table's entries, cached because they are needed for each of up to 10,000 objects. */
const entriesOf = memoized((parts: Parts): readonly Entry[] => Object.entries(parts));

export function namesInFile(parts: Described): readonly string[] {
  return [...new Set(Object.entries(parts).flatMap(([key, part]) => nameInFile(key, part) ?? []))];
}

export function nameInFile(key: string, { inFile }: Pick<Part, 'inFile'>): string | null {
  return inFile === undefined ? key : inFile;
}

/** Reads a table's fields from a file. Invalid fields are reported and omitted. */
export function readParts(
  parts: Parts,
  file: FieldReader,
  owner: Pick<MapEntry, 'at'>,
): Record<string, unknown> {
  const spec: Record<string, unknown> = {};
  const names = new Set<string>();
  for (const [key, part] of entriesOf(parts)) {
    const name = nameInFile(key, part);
    // Two declarations can read the same field of a file, as `ports` and `publish` do. If that field is empty, report
    // the error only once.
    const isAgain = name !== null && names.has(name);
    if (name === null || (isAgain && isNull(file.fields.get(name)?.value))) continue;
    names.add(name);
    const read: Reader<unknown> = (node, path, errors) => part.form.read(node, path, errors, file);
    const value =
      part.isRequired === true ? file.required(name, owner, read) : file.optional(name, read);
    if (value !== undefined) spec[key] = value;
  }
  return spec;
}

export function defaultsOf<Value extends object>(parts: PartsOf<Value>): Value {
  const all: readonly (readonly [string, Part])[] = Object.entries(parts);
  return Object.fromEntries(all.map(([key, part]) => [key, part.default])) as Value;
}

/**
 * Stores the declared fields under the path `at`, which is '' for an entire object. The fields named in `last` are
 * written after the others.
 */
export function storeParts(
  parts: Parts,
  leaves: LeafSet,
  at: string,
  spec: object,
  last: readonly string[] = [],
): void {
  const values = spec as Readonly<Record<string, unknown>>;
  const given = entriesOf(parts).filter(([key]) => values[key] !== undefined);
  const isLast = ([key]: Entry): boolean => last.includes(key);
  for (const [key, { leaf, form }] of [
    ...given.filter((one) => !isLast(one)),
    ...given.filter(isLast),
  ])
    form.store(leaves, `${at}/${leaf ?? key}`, values[key]);
}

/**
 * Reads the declared fields from the stored values under the path `at`, filling in defaults. `at` is '' for an entire
 * object.
 */
export function findParts(parts: Parts, leaves: Reading, at: string): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  for (const [key, part] of entriesOf(parts)) {
    const pointer = `${at}/${part.leaf ?? key}`;
    const value = part.form.find(leaves, pointer) ?? part.default;
    if (value !== undefined) found[key] = value;
    else if (part.isRequired === true) found[key] = leaves.missing(pointer);
  }
  return found;
}

/** Converts a table's fields to file format, omitting defaults and empty lists and maps. */
export function printParts(parts: Parts, value: object): Record<string, unknown> {
  const printed: Record<string, unknown> = {};
  for (const [key, part] of entriesOf(parts)) {
    const name = nameInFile(key, part);
    const own = (value as Readonly<Record<string, unknown>>)[key];
    const isDefault = typeof own !== 'object' && own === part.default;
    if (name === null || own === undefined || isDefault) continue;
    const shown = part.form.print(own, value);
    if (shown !== undefined && !isEmpty(shown)) printed[name] = shown;
  }
  return printed;
}

export function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}

export function fitsParts(parts: Parts, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return entriesOf(parts).every(([key, part]) => {
    const own = (value as Readonly<Record<string, unknown>>)[key];
    const isAlways = part.isRequired === true || part.default !== undefined;
    return own === undefined ? !isAlways : part.form.fits(own);
  });
}

/** Returns a regular expression that matches the stored paths of all fields that a file can set. */
export function leafPattern(parts: Parts): string {
  const own = Object.entries(parts).filter(([key, part]) => nameInFile(key, part) !== null);
  return `(${own.map(([key, { leaf, form }]) => `${leaf ?? key}${form.leaves}`).join('|')})`;
}

export function mapSchema(parts: Described): Schema {
  const properties: Record<string, Schema> = {};
  const required: string[] = [];
  for (const [key, part] of Object.entries(parts)) {
    const name = nameInFile(key, part);
    if (name === null || Object.hasOwn(properties, name)) continue;
    properties[name] = { description: part.about, ...part.form.schema };
    if (part.isRequired === true) required.push(name);
  }
  return {
    type: 'object',
    properties,
    ...(required.length === 0 ? {} : { required }),
    // Allow `x-` keys, which users may add for YAML anchors and their own notes.
    patternProperties: { '^x-': {} },
    additionalProperties: false,
  };
}
