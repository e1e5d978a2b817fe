/**
 * The edit history shown to users, in the same order on every host, with the value before and after each change.
 *
 * Each write names the writes that it replaced, so the "before" value is the one that the author saw, regardless of
 * concurrent edits. Each query covers one edit and is fast; callers with many queries should yield between them.
 */
import { isSignOnSession } from './access/permissions.ts';
import { compareText } from '../../crdt/codec.ts';
import { winningOp, type LeafRef } from '../../crdt/document/document.ts';
import type { Hash } from '../../crdt/ids.ts';
import type { LeafPut, LeafValue } from '../../crdt/document/leaves.ts';
import type { DocName, EditHistoryReader, PastChange, PastEdit } from '../node-api.ts';
import type { Entry } from './chain-entry.ts';
import type { Documents } from './documents.ts';
import { operatorOf } from './history.ts';
import type { Replica } from './replica.ts';
import { memoized } from '../../crdt/memoized.ts';
import { byField } from './changes-by.ts';

type Known = Pick<Replica, 'documents' | 'roster'>;

interface Written {
  readonly ref: LeafRef;
  /** The IDs of the earlier writes to this field that the edit overwrote. */
  readonly over: string[];
  readonly to: LeafValue;
}

export class PastEdits implements EditHistoryReader {
  readonly #replica: Known;
  readonly #docs: () => readonly DocName[];
  #sorted: { readonly of: string; readonly edits: readonly Entry[] } = { of: '', edits: [] };

  constructor(replica: Known, docs: () => readonly DocName[]) {
    this.#docs = docs;
    this.#replica = replica;
  }

  edits(): readonly PastEdit[] {
    const { documents } = this.#replica;
    const all = this.#docs().map((doc) => documents.entries(doc));
    const of = all.map((entries) => `${entries.length} ${entries.at(-1)?.hash}`).join();
    if (of !== this.#sorted.of) this.#sorted = { of, edits: newestFirst(all.flat()) };
    return this.#sorted.edits;
  }

  edit(hash: Hash): PastEdit | null {
    const entry = this.#replica.documents.entryByHash(hash);
    return entry !== null && this.#docs().includes(entry.doc) ? entry : null;
  }

  isBySignOn({ session }: PastEdit): boolean {
    return isSignOnSession(this.#replica.roster, session);
  }

  operatorOf({ session }: PastEdit): string {
    return operatorOf(this.#replica, session);
  }

  writes(edit: PastEdit): readonly LeafPut[] {
    return this.#written(edit).map(({ ref, to }) => putOf(ref, to));
  }

  changes(edit: PastEdit): readonly PastChange[] {
    const { documents } = this.#replica;
    const valueOf = valuesIn(documents, edit.doc);
    return this.#written(edit).map(({ ref, over, to }): PastChange => {
      const now = documents
        .document(edit.doc)
        .writesOf(ref)
        .map((id) => documents.entryOfOp(edit.doc, id)?.hash);
      const before = winningOp(over);
      return {
        ...putOf(ref, to),
        before: before === null ? null : valueOf(before),
        now: [...new Set(now.filter((hash) => hash !== undefined))],
      };
    });
  }

  /** Returns an edit's writes, one per field and in order. Empty if the edit has since been reverted. */
  #written({ hash }: PastEdit): readonly Written[] {
    const { documents } = this.#replica;
    const entry = documents.entryByHash(hash);
    const all = entry === null ? [] : documents.writes(entry);
    const own = new Set(all.map(({ op }) => op.id));
    return byField(all).map((writes) => {
      const { ref, op } = writes.at(-1)!;
      const over = writes.flatMap((write) => write.op.pred).filter((id) => !own.has(id));
      return { ref, over, to: op.value };
    });
  }
}

/** Sorts edits newest first. An edit always counts as newer than its dependencies, even if the timestamps disagree. */
function newestFirst(entries: readonly Entry[]): readonly Entry[] {
  const times = new Map<Hash, number>();
  // Edits are listed in the order in which they were accepted, so each edit's dependencies have already been processed.
  for (const { changeHash, deps, atWallMs } of entries)
    times.set(changeHash, Math.max(atWallMs, ...deps.map((dep) => times.get(dep) ?? 0)));
  const timeOf = ({ changeHash }: Entry): number => times.get(changeHash) ?? 0;
  // The entries are almost sorted already, so this is fast.
  return entries
    .toSorted(
      (a, b) => timeOf(a) - timeOf(b) || a.startOp - b.startOp || compareText(b.hash, a.hash),
    )
    .toReversed();
}

/**
 * Returns a function that looks up the value written by an Automerge operation, or undefined if the operation is
 * unknown. Decoded edits are cached, because consecutive lookups often hit the same edit.
 */
function valuesIn(documents: Documents, doc: DocName): (id: string) => LeafValue | undefined {
  const opsOf = memoized(
    (entry: Entry) => new Map(documents.change(entry)?.ops.map((op) => [op.id, op])),
  );
  return (id) => {
    const entry = documents.entryOfOp(doc, id);
    return entry === null ? undefined : opsOf(entry).get(id)?.value;
  };
}

function putOf({ container, pointer }: LeafRef, value: LeafValue): LeafPut {
  return { object: container, pointer, value };
}
