/** Lists the objects of one kind that a plan adds, changes or removes, for a plugin's `explain` hook. */
import type { Named } from '../../../crdt/kinds/field.ts';
import type { ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { changedFields } from './version-diff.ts';

/** One row in the summary of a plan. */
interface ObjectRow {
  /** The object's kind and name, such as 'check disk'. */
  readonly name: string;
  /** 'is new', 'is removed', or the titles of the fields that change. */
  readonly what: string;
  /** More details. The API uses '' for a row that has none. */
  readonly how: string;
}

/** The texts for the `how` column. */
interface RowDetails<Item> {
  readonly added: (object: Item) => string;
  readonly removed?: string;
}

/** These fields identify an object and its origin. They are not settings, so changes to them are not shown. */
const hiddenFields: ReadonlySet<string> = new Set(['id', 'source']);

/** Returns a row for each object that differs between `before` and `after`, sorted by name. */
export function explainObjects<Item extends Named>(
  kind: ObjectKind,
  before: readonly Item[] | undefined,
  after: readonly Item[] | undefined,
  details: RowDetails<Item>,
): readonly ObjectRow[] {
  const previousByName = indexByName(before);
  const nextByName = indexByName(after);
  const objectNames = new Set([...previousByName.keys(), ...nextByName.keys()]);
  const rows: ObjectRow[] = [];
  for (const objectName of [...objectNames].toSorted()) {
    const previous = previousByName.get(objectName);
    const next = nextByName.get(objectName);
    const name = `${kind} ${objectName}`;
    if (next === undefined) {
      rows.push({ name, what: 'is removed', how: details.removed ?? '' });
    } else if (previous === undefined) {
      rows.push({ name, what: 'is new', how: details.added(next) });
    } else {
      const fields = changedFields(previous, next).filter((field) => !hiddenFields.has(field));
      if (fields.length > 0) rows.push({ name, what: fieldTitles(kind, fields), how: '' });
    }
  }
  return rows;
}

function indexByName<Item extends Named>(
  objects: readonly Item[] | undefined,
): ReadonlyMap<string, Item> {
  return new Map(objects?.map((object) => [object.name, object]));
}
