/** Determines which stored fields of an object the change history may display. */
import type { Described } from './field.ts';
import { objectKinds, tableOf } from './kinds.ts';
import { isFileLeaf } from './object.ts';

/** Returns the stored names of the fields that match a predicate, including nested fields. */
function leavesWhere(
  fields: Described,
  isOne: (field: Described[string]) => boolean,
): readonly string[] {
  return Object.entries(fields).flatMap(([key, field]) => {
    const { leaf = key, form } = field;
    if (isOne(field)) return [leaf];
    const parts = form.isList === true ? {} : (form.parts ?? {});
    return leavesWhere(parts, isOne).map((part) => `${leaf}/${part}`);
  });
}

const tables = objectKinds.map((kind) => tableOf(kind));

/** The stored fields that are set by commands and never by files. */
const commandLeaves: ReadonlySet<string> = new Set([
  'kind',
  'name',
  'source',
  'deleted',
  ...tables.flatMap(({ fields, notes = {} }) => [
    ...Object.keys(notes),
    ...leavesWhere(fields, ({ inFile }) => inFile === null),
  ]),
]);

const freeText = tables.flatMap(({ fields }) =>
  leavesWhere(fields, ({ isFreeText }) => isFreeText === true),
);

export function isFreeTextLeaf(pointer: string): boolean {
  return freeText.some((name) => pointer === `/${name}` || pointer.startsWith(`/${name}/`));
}

/**
 * Whether the change history may show a field's value. Fields from later releases and text that may contain passwords
 * are hidden.
 */
export function isShownLeaf(pointer: string): boolean {
  const leaf = pointer.slice(1);
  if (isFreeTextLeaf(pointer)) return false;
  return commandLeaves.has(leaf) || objectKinds.some((kind) => isFileLeaf(kind, pointer));
}
