/** Decides which copies a volume may start from. md alone would start from an outdated copy. */
import type { CopyReply } from './records.ts';

/** Each start of a volume raises its generation to the next multiple of this, and each later change by one. */
const generationStep = 1_000_000;

export type Choice =
  | {
      /** The copies to assemble. They share a history, so md can tell which of them is newer. */
      readonly sources: readonly string[];
      readonly generation: number;
      /** Set if the volume has never been formatted. */
      readonly isFresh: boolean;
      /** Set if a missing copy may be as new as the sources, and may still be confirmed. */
      readonly leavesBehind: boolean;
    }
  | { readonly missing: readonly string[] };

/** `results` has an entry for each of the volume's copies, which is the reason if the copy is unreachable. */
export function chooseCopies(results: ReadonlyMap<string, CopyReply | string>): Choice {
  const all = [...results.keys()];
  const replies = new Map<string, CopyReply>();
  for (const [id, result] of results) if (typeof result !== 'string') replies.set(id, result);
  const [newest] = [...replies.values()].toSorted((a, b) => b.generation - a.generation);
  const generation = (Math.floor((newest?.generation ?? 0) / generationStep) + 1) * generationStep;
  if (newest === undefined || newest.generation === 0) {
    const isFresh = all.every((id) => replies.get(id)?.isFresh === true);
    return isFresh
      ? { sources: all, generation, isFresh, leavesBehind: false }
      : { missing: all.filter((id) => !replies.get(id)) };
  }
  const missing = newest.attached.filter((id) => !replies.get(id));
  const sources = newest.attached.filter((id) => replies.get(id)?.hasSuperblock === true);
  const isKnown = missing.length === 0 || sources.some((id) => replies.get(id)!.isConfirmed);
  return isKnown && sources.length > 0
    ? { sources, generation, isFresh: false, leavesBehind: missing.length > 0 }
    : { missing };
}
