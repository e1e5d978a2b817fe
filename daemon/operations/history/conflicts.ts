/** `trellis conflicts ls` and `trellis conflicts pick`: list and resolve conflicts between concurrent edits. */
import { hideInLeaf } from '../../../crdt/file/redaction.ts';
import { z } from 'zod';
import { equalLeaves, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { ConflictEntry, NodeApi } from '../../node-api.ts';
import type { ConflictRow } from '../../answers/history.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { openChoices, otherEnd, type OpenChoice } from '../../health/state/conflict-ranges.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { handle } from '../handle.ts';
import { desiredCommands } from '../../commands/core/desired.ts';
import { isSecret, shownValue } from './history-changes.ts';
import { onlyMatch } from '../../base/only-match.ts';
import { assertLatest } from '../environments/access.ts';
import { clusterDoc } from '../../../crdt/environments.ts';
import { invalid } from '../../base/errors.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { conflictRows } from '../../health/state/conflict-rows.ts';

export const conflictsOperations: readonly Operation[] = [
  handle(desiredCommands['conflicts ls'], (context, given) => {
    const rows = conflictRows(nodeOf(context, given));
    return context.isViewer === true ? rows.map(withValuesHidden) : rows;
  }),
  handle(desiredCommands['conflicts pick'], {
    params: { choice: z.union([z.string().max(65_536), z.number(), z.boolean()]) },
    run: pick,
  }),
];

export function withValuesHidden(row: ConflictRow): ConflictRow {
  const values = row.values.map((one) => ({ ...one, value: hideInLeaf(row.pointer, one.value) }));
  return { ...row, values };
}

async function pick(
  context: OperationContext,
  given: EditOptions & { readonly id: string; readonly choice: string | number | boolean },
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { entry, fields } = findChoice(node, given.id);
  const chosen = chosenSide(entry, given.choice);
  const { object, pointer, subject, doc } = entry;
  if (doc === clusterDoc) assertLatest(node, 'resolve a conflict of the whole cluster');
  const puts = fields.map((field): LeafPut => {
    const own = field === entry ? chosen : field.values.find(({ hash }) => hash === chosen.hash);
    return { object, pointer: field.pointer, value: own?.value ?? null };
  });
  const shown = JSON.stringify(
    shownValue(chosen.value, isSecret({ object, pointer, value: chosen.value })),
  );
  const others = puts.length === 1 ? otherEnd(puts[0]!, node.reader(doc)) : [];
  const edit = {
    message: `pick ${shown} for ${subject} ${pointer}`.slice(0, 500),
    puts: [...puts, ...others, ...resolveDuplicateNames(entry, chosen.value)],
    picks: fields.map(({ id }) => id),
  };
  return editAndPlan(context, given, edit, entry.doc);
}

function findChoice(node: NodeApi, id: string): OpenChoice {
  // Accept the ID of any field in the conflict, because hosts on other releases list the minimum and maximum of a range
  // as separate conflicts.
  const found = openChoices(node.conflicts()).filter(({ fields }) =>
    fields.some((field) => field.id.startsWith(id)),
  );
  const wanted = { kind: 'conflict', name: id, list: 'trellis conflicts ls' };
  return onlyMatch(found, ({ entry }) => entry.id, wanted);
}

/**
 * Resolves the user's choice, first as a position in the list and otherwise as a value in text or JSON. '=5' selects
 * the value 5.
 */
function chosenSide(
  entry: ConflictEntry,
  choice: string | number | boolean,
): ConflictEntry['values'][number] {
  const text = String(choice);
  const byNumber = /^\d{1,4}$/.test(text) ? entry.values[Number(text) - 1] : undefined;
  if (byNumber !== undefined) return byNumber;
  const wanted = text.startsWith('=') ? text.slice(1) : text;
  const parsed = jsonOrNull(wanted) as LeafValue;
  const isJson = parsed !== null || wanted.trim() === 'null';
  const byValue = entry.values.find(
    ({ value }) => value === wanted || (isJson && equalLeaves(value, parsed)),
  );
  if (byValue !== undefined) return byValue;
  const choices = entry.values.map(({ value }, i) => `${i + 1}: ${JSON.stringify(value)}`);
  throw invalid(
    `${JSON.stringify(text)} is not one of the conflicting values: ${choices.join(', ')}`,
  );
}

/**
 * Resolves a conflict between two objects with the same name. The object that was not chosen is deleted, because
 * nothing refers to it anymore. The chosen object is kept, even if another operator deleted it or chose differently at
 * the same time.
 */
function resolveDuplicateNames(entry: ConflictEntry, kept: LeafValue): LeafPut[] {
  if (entry.object !== 'names') return [];
  const ids = new Set(entry.values.map(({ value }) => value));
  return [...ids]
    .filter((value) => typeof value === 'string')
    .map((id) => ({
      object: id as ObjectId,
      pointer: '/deleted',
      value: id === kept ? null : true,
    }));
}
