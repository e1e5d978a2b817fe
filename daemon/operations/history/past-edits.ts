/**
 * Helpers for past configuration changes (edits): find one by hash, format it as a history entry, and collect all parts
 * of a large one that was written in several parts.
 */
import type { NodeApi, PastEdit } from '../../node-api.ts';
import type { HistoryRow } from '../../answers/history.ts';
import { isoTime } from '../../base/format-time.ts';
import { parsePartMessage } from '../../../crdt/older-reasons.ts';
import { onlyMatch } from '../../base/only-match.ts';

const choicesMax = 5;

/** Finds an edit by its hash or a prefix of it. Throws NOT_FOUND or AMBIGUOUS. */
export function findEdit(node: NodeApi, hash: string): PastEdit {
  const found = node.past.edits().filter((edit) => edit.hash.startsWith(hash));
  const wanted = { kind: 'edit', name: hash, list: 'trellis history' };
  return onlyMatch(found.slice(0, choicesMax), (edit) => edit.hash, wanted);
}

export function rowOf(node: NodeApi, edit: PastEdit): HistoryRow {
  const { hash, doc, session, atWallMs, message } = edit;
  const operator = node.past.operatorOf(edit);
  return { hash, doc, operator, session, at: isoTime(atWallMs), message };
}

/**
 * Returns all parts of a large configuration change that was written in several parts, in order. Any other change is
 * returned alone.
 */
export function allPartsOf(node: NodeApi, edit: PastEdit): readonly PastEdit[] {
  const part = parsePartMessage(edit.message);
  if (part === null) return [edit];
  // Filter out other changes that the same login made between the parts, so that the parts are adjacent in the list.
  const pieces = node.past
    .edits()
    .filter(({ doc, session }) => doc === edit.doc && session === edit.session)
    .flatMap((one) => {
      const { text, count, number = 0 } = parsePartMessage(one.message) ?? {};
      return text === part.text && count === part.count ? [{ one, number }] : [];
    })
    .toSorted((a, b) => a.one.seq - b.one.seq);
  const isNext = (at: number): boolean => pieces[at]?.number === (pieces[at - 1]?.number ?? 0) + 1;
  let from = pieces.findIndex(({ one }) => one.hash === edit.hash);
  let to = from + 1;
  while (from > 0 && isNext(from)) from--;
  while (to < pieces.length && isNext(to)) to++;
  return pieces.slice(from, to).map(({ one }) => one);
}
