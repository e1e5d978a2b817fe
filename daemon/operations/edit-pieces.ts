/**
 * Splits a large edit into parts, because creating or applying an edit blocks the daemon, both here and on every other
 * host. A part always ends between two objects, so no host ever sees half of an object. Hosts act only on plans, and
 * the plan is created after all parts are written.
 */
import type { LeafPut } from '../../crdt/document/leaves.ts';

/**
 * The number of fields written in each part of a large configuration change. One part takes about 70 ms on a slow CPU,
 * on both the sending and the receiving hosts.
 */
export const putsPerPiece = 1_000;
/**
 * The hard limit on fields per part. A part may grow beyond the usual size to keep one object's fields together, but no
 * real object has this many.
 */
const putsPerPieceMax = 2 * putsPerPiece;

/**
 * Splits a list of field writes into ordered parts. An object's fields and its entry in the name index stay in the same
 * part.
 */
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

/**
 * Parses the "(part N of M)" suffix of a configuration change's description. Returns null if the change was not split
 * into parts.
 */
export function parsePartMessage(
  message: string,
): { readonly text: string; readonly number: number; readonly count: number } | null {
  const found = /^(.*) \(part (\d{1,6}) of (\d{1,6})\)$/s.exec(message);
  return found === null
    ? null
    : { text: found[1] ?? '', number: Number(found[2]), count: Number(found[3]) };
}
