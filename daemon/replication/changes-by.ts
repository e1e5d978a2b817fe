/** Finds the fields that were last changed by a given set of edits, with their current and previous values. */
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { ChangeBy } from '../node-api.ts';
import type { Entry } from './chain-entry.ts';
import type { Documents, FieldWrite } from './documents.ts';

/** Scans every edit of every document, so it is suitable for commands but too slow for periodic checks. */
export function changesBy(
  documents: Documents,
  isTheirs: (entry: Entry) => boolean,
): readonly ChangeBy[] {
  return documents.names().flatMap((doc) => {
    const all = documents.entries(doc).flatMap((entry) => documents.writes(entry));
    return byField(all).flatMap((writes) => {
      const ref = writes.find(({ entry }) => isTheirs(entry))?.ref;
      if (ref === undefined) return [];
      const now = documents.document(doc).leaf(ref.container, ref.pointer);
      const last = winningWrite(writes, now);
      if (last === undefined || !isTheirs(last.entry)) return [];
      const byId = new Map(writes.map((write) => [write.op.id, write]));
      let earlier: FieldWrite | undefined = last;
      while (earlier && isTheirs(earlier.entry)) earlier = byId.get(earlier.op.pred[0] ?? '');
      const before = earlier?.op.value ?? null;
      if (JSON.stringify(now) === JSON.stringify(before)) return [];
      const { session, atWallMs } = last.entry;
      return [{ doc, object: ref.container, pointer: ref.pointer, now, before, session, atWallMs }];
    });
  });
}

/** Groups writes by their field, in the order of each field's first write. */
export function byField(writes: readonly FieldWrite[]): readonly (readonly FieldWrite[])[] {
  return [...Map.groupBy(writes, ({ ref }) => `${ref.container}${ref.pointer}`).values()];
}

/** Returns the winning write: among those that were not overwritten, the one whose value the document shows. */
function winningWrite(writes: readonly FieldWrite[], now: LeafValue): FieldWrite | undefined {
  const over = new Set(writes.flatMap(({ op }) => op.pred));
  const last = writes.filter(({ op }) => !over.has(op.id));
  return last.find(({ op }) => JSON.stringify(op.value) === JSON.stringify(now)) ?? last[0];
}
