/** Finds out who set the current values of fields. */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { createYielder } from '../yielding.ts';
import { rowOf } from './past-edits.ts';

interface Author {
  readonly operator: string;
  readonly at: string;
  readonly edit: string;
}

/**
 * Takes one field of each object, and returns the author of the newest change that wrote its value, by object. If
 * changes were concurrent, that is the one that won.
 */
export async function authorsOf(
  node: NodeApi,
  fields: readonly LeafPut[],
): Promise<ReadonlyMap<string, Author>> {
  const open = new Map(fields.map((field) => [field.object, field]));
  const found = new Map<string, Author>();
  const turn = createYielder();
  for (const edit of node.past.edits()) {
    if (open.size === 0) break;
    // A withdrawal only restores the values that were deployed all along.
    if (edit.doc !== envDoc(node) || edit.approval?.action === 'withdraw') continue;
    for (const { object, pointer, value } of node.past.writes(edit)) {
      const field = open.get(object);
      if (field?.pointer !== pointer || field.value !== value) continue;
      const { operator, at, hash } = rowOf(node, edit);
      found.set(object, { operator, at, edit: hash });
      open.delete(object);
    }
    await turn(edit.opCount);
  }
  return found;
}
