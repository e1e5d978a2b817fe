/** Lists the open conflicts between concurrent edits. */
import type { NodeApi } from '../../node-api.ts';
import type { ConflictRow } from '../../answers/history.ts';
import { openChoices } from './conflict-ranges.ts';
import { isoTime } from '../../base/format-time.ts';

export function conflictRows(node: NodeApi): ConflictRow[] {
  return openChoices(node.conflicts()).map(({ entry }) => ({
    id: entry.id,
    doc: entry.doc,
    subject: entry.subject,
    pointer: entry.pointer,
    values: entry.values.map((one, i) => ({
      n: i + 1,
      value: one.value,
      operator: one.operator,
      session: one.session,
      hash: one.hash,
      at: isoTime(one.atWallMs),
      inForce: i === 0,
    })),
  }));
}
