/** Leaves of objects that the history of changes shows to people. */
import type { Described } from './field.ts';
import { objectKinds, tableOf } from './kinds.ts';
import { isFileLeaf } from './object.ts';

/** Names of leaves at any depth whose field is one of those. */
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

/** Set by commands, and by no file. */
const ofCommands: ReadonlySet<string> = new Set([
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

/** Not what a later release has put there, nor text into which people write passwords. */
export function isShownLeaf(pointer: string): boolean {
  const leaf = pointer.slice(1);
  if (isFreeTextLeaf(pointer)) return false;
  return ofCommands.has(leaf) || objectKinds.some((kind) => isFileLeaf(kind, pointer));
}
