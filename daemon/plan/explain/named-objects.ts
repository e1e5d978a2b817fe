/** Lists the objects of one kind that a plan adds, changes or removes, for a plugin's `explain` hook. */
import type { Named } from '../../../crdt/kinds/field.ts';
import type { ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { changedFields } from './version-diff.ts';

export function explainObjects<One extends Named>(
  kind: ObjectKind,
  before: readonly One[] | undefined,
  after: readonly One[] | undefined,
  details: { readonly added: (object: One) => string; readonly removed?: string },
): readonly { readonly name: string; readonly what: string; readonly how: string }[] {
  const [was, is] = [before, after].map((all) => new Map(all?.map((one) => [one.name, one])));
  return [...new Set([...was!.keys(), ...is!.keys()])].toSorted().flatMap((key) => {
    const [old, next, name] = [was!.get(key), is!.get(key), `${kind} ${key}`];
    if (next === undefined) return { name, what: 'is removed', how: details.removed ?? '' };
    if (old === undefined) return { name, what: 'is new', how: details.added(next) };
    const fields = changedFields(old, next).filter((one) => !['id', 'source'].includes(one));
    return fields.length === 0 ? [] : { name, what: fieldTitles(kind, fields), how: '' };
  });
}
