/**
 * Splits a large edit into parts, because creating or applying an edit blocks the daemon, both here and on every other
 * host. A part always ends between two objects, so no host ever sees half of an object. Hosts act only on plans, and
 * the plan is created after all parts are written.
 */
import type { LeafPut } from '../../crdt/document/leaves.ts';

/** Writes per part. This takes about 70 ms on a slow CPU, on both the sending and the receiving hosts. */
export const putsPerPiece = 1_000;
/** Hard limit for a part that is extended to keep one object's fields together. No real object has this many fields. */
const putsPerPieceMax = 2 * putsPerPiece;

/** Splits writes into ordered parts, never separating an object's fields or its name index entry. */
export function splitIntoParts(
  puts: readonly LeafPut[],
  size: number = putsPerPiece,
): readonly (readonly LeafPut[])[] {
  const pieces: LeafPut[][] = [];
  let piece: LeafPut[] = [];
  for (const [index, put] of puts.entries()) {
    const isFull = piece.length >= size && mayEndBefore(put, puts[index - 1]);
    if (isFull || piece.length >= Math.max(size, putsPerPieceMax)) {
      pieces.push(piece);
      piece = [];
    }
    piece.push(put);
  }
  return piece.length > 0 || pieces.length === 0 ? [...pieces, piece] : pieces;
}

function mayEndBefore(next: LeafPut, last: LeafPut | undefined): boolean {
  if (next.object === 'settings') return true;
  return next.object !== 'names' && next.object !== last?.object;
}

/** Parses the part number from an edit's message. Returns null if the edit was not split into parts. */
export function parsePartMessage(
  message: string,
): { readonly text: string; readonly number: number; readonly count: number } | null {
  const found = /^(.*) \(part (\d{1,6}) of (\d{1,6})\)$/s.exec(message);
  return found === null
    ? null
    : { text: found[1] ?? '', number: Number(found[2]), count: Number(found[3]) };
}
