/**
 * Merges a log of replicated records with its backup copy. Each log is stored twice because a single-host cluster has
 * no peer to restore a damaged record from, and losing an edit also loses everything that depends on it. A record is
 * copied only once it is durable in the main log, so the copy never contains a record whose write failed. On reading,
 * records missing from either file are restored from the other.
 */
import { equalBytes } from '../../crdt/codec.ts';

export interface MergedLogs {
  /** All records in the main log's order. Records found only in the copy are inserted at their position in the copy. */
  readonly all: readonly Uint8Array[];
  /** Records that are missing from the main log. */
  readonly missing: readonly Uint8Array[];
  /** Records that were never written to the copy or were lost from it. */
  readonly missingInCopy: readonly Uint8Array[];
}

export function copyNameOf(log: string): string {
  return `${log}-copy`;
}

/**
 * Merges a log with its copy. They are usually identical or the copy is slightly behind, so only the records after the
 * common prefix are matched individually.
 */
export function mergeLogs(own: readonly Uint8Array[], copy: readonly Uint8Array[]): MergedLogs {
  const length = Math.min(own.length, copy.length);
  let same = 0;
  while (same < length && equalBytes(own[same] as Uint8Array, copy[same] as Uint8Array)) same++;
  const ownRest = own.slice(same);
  const copyRest = copy.slice(same);
  const inOwn = new Set(ownRest.map(keyOf));
  const inCopy = new Set(copyRest.map(keyOf));
  const missing = copyRest.filter((record) => !inOwn.has(keyOf(record)));
  const missingInCopy = ownRest.filter((record) => !inCopy.has(keyOf(record)));
  if (missing.length === 0) return { all: own, missing, missingInCopy };
  const all = [...own.slice(0, same), ...interleave(ownRest, copyRest, inOwn)];
  return { all, missing, missingInCopy };
}

/**
 * Interleaves the two logs in the copy's order. Records found only in the main log are inserted before the next record
 * that both have.
 */
function interleave(
  own: readonly Uint8Array[],
  copy: readonly Uint8Array[],
  inOwn: ReadonlySet<string>,
): readonly Uint8Array[] {
  const out: Uint8Array[] = [];
  const done = new Set<string>();
  let next = 0;
  for (const record of copy) {
    const key = keyOf(record);
    if (done.has(key)) continue;
    if (inOwn.has(key)) {
      for (; next < own.length && !done.has(key); next++) {
        const before = own[next] as Uint8Array;
        out.push(before);
        done.add(keyOf(before));
      }
    } else {
      out.push(record);
      done.add(key);
    }
  }
  return [...out, ...own.slice(next)];
}

/** Converts bytes to a string that is unique to them, for use as a set key. */
function keyOf(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 4_096)
    text += String.fromCharCode(...bytes.subarray(at, at + 4_096));
  return text;
}
