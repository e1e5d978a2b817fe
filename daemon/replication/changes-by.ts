/** Finds the fields that were last changed by a given set of edits, with their current and previous values. */
import type { DecodedChange, LeafRef } from '../../crdt/document/document.ts';
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { ChangeBy, DocName } from '../node-api.ts';
import type { Entry } from './chain-entry.ts';
import type { Documents } from './documents.ts';

type Op = DecodedChange['ops'][number];

interface Write {
  readonly op: Op;
  readonly entry: Entry;
}

/** All writes to one field, by operation ID. */
interface Leaf {
  readonly ref: LeafRef;
  readonly writes: Map<string, Write>;
}

/** Scans every edit of every document, so it is suitable for commands but too slow for periodic checks. */
export function changesBy(
  documents: Documents,
  isTheirs: (entry: Entry) => boolean,
): readonly ChangeBy[] {
  return documents.names().flatMap((doc) =>
    leavesOf(documents, doc, isTheirs).flatMap(({ ref, writes }) => {
      const now = documents.document(doc).leaf(ref.container, ref.pointer);
      const last = winningWrite(writes, now);
      if (last === undefined || !isTheirs(last.entry)) return [];
      const before = valueBefore(writes, last, isTheirs);
      if (JSON.stringify(now) === JSON.stringify(before)) return [];
      const { session, atWallMs } = last.entry;
      return [{ doc, object: ref.container, pointer: ref.pointer, now, before, session, atWallMs }];
    }),
  );
}

/** Returns the fields that the selected edits wrote, each with all writes to it by any author. */
function leavesOf(
  documents: Documents,
  doc: DocName,
  isTheirs: (entry: Entry) => boolean,
): readonly Leaf[] {
  const leaves = new Map<string, Leaf>();
  const touched = new Set<string>();
  for (const entry of documents.entries(doc)) {
    for (const op of documents.change(entry)?.ops ?? []) {
      const ref = documents.leafOf(doc, op);
      if (ref === null) continue;
      const name = `${ref.container}${ref.pointer}`;
      const leaf = leaves.get(name) ?? { ref, writes: new Map() };
      leaf.writes.set(op.id, { op, entry });
      leaves.set(name, leaf);
      if (isTheirs(entry)) touched.add(name);
    }
  }
  return [...leaves].filter(([name]) => touched.has(name)).map(([, leaf]) => leaf);
}

/** Returns the winning write: among those that were not overwritten, the one whose value the document shows. */
function winningWrite(writes: Leaf['writes'], now: LeafValue): Write | undefined {
  const over = new Set([...writes.values()].flatMap(({ op }) => op.pred));
  const last = [...writes.values()].filter(({ op }) => !over.has(op.id));
  return last.find(({ op }) => JSON.stringify(op.value) === JSON.stringify(now)) ?? last[0];
}

function valueBefore(
  writes: Leaf['writes'],
  last: Write,
  isTheirs: (entry: Entry) => boolean,
): LeafValue {
  for (let write: Write | undefined = last; write !== undefined;) {
    if (!isTheirs(write.entry)) return write.op.value;
    const before: string | undefined = write.op.pred[0];
    write = before === undefined ? undefined : writes.get(before);
  }
  return null;
}
