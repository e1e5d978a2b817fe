/**
 * Leaves are the individual fields of the replicated configuration. A leaf is a scalar value addressed by an
 * object and a JSON pointer (RFC 6901). `kinds/` and `view.ts` define what leaves mean, and `document.ts` defines how
 * they are stored.
 */
import type { ObjectId } from '../ids.ts';
import type { ApprovalMark } from '../approval.ts';

/** The value of one configuration field. Lists are atomic: two concurrently written lists conflict and are never merged. */
export type LeafValue = null | boolean | number | string | readonly unknown[];

export type LeafMap = ReadonlyMap<string, LeafValue>;

/**
 * A write to one configuration field. `object` is an object ID, 'names' or 'settings', and `pointer` is an RFC 6901
 * pointer such as '/ports/http/container'.
 */
export interface LeafPut {
  readonly object: ObjectId | 'names' | 'settings';
  readonly pointer: string;
  /** The new value. Null marks the field as absent, because fields are never deleted from the document. */
  readonly value: LeafValue;
}

/** The `source` of an edit that promotes changes from another environment. */
export const promotionSource = 'trellis promote';

export interface Edit {
  /** A one-line summary for `trellis history`. */
  readonly message: string;
  /**
   * The name of the file or project whose `apply` made this edit. Its next apply compares against the state after this
   * edit, to detect changes made by others.
   */
  readonly source?: string;
  readonly puts: readonly LeafPut[];
  /**
   * The IDs of the conflicts that this edit resolves. The conflicting fields are written even if their value does not
   * change.
   */
  readonly picks?: readonly string[];
  /** Set to write a large edit in one part where possible, so that a crash cannot leave half of it. */
  readonly isAtomic?: true;
  /** Set if the edit requests, approves or withdraws a plan. */
  readonly approval?: ApprovalMark;
}

/** Reads the fields of the configuration document as of one point in time. An absent field reads as null. */
export interface LeafReader {
  leaf(object: ObjectId | 'names' | 'settings', pointer: string): LeafValue;
  leaves(object: ObjectId | 'names' | 'settings'): ReadonlyMap<string, LeafValue>;
}

/** Returns a copy of an object's fields after the given writes to it. */
export function withPuts(before: LeafMap, puts: Iterable<LeafPut>): LeafMap {
  const after = new Map(before);
  for (const { pointer, value } of puts)
    if (value === null) after.delete(pointer);
    else after.set(pointer, value);
  return after;
}

export function pointerOf(...segments: readonly string[]): string {
  return segments.map((segment) => `/${escapeSegment(segment)}`).join('');
}

/** Splits a pointer into unescaped segments. Returns an empty list if the string is not a pointer. */
export function segmentsOf(pointer: string): string[] {
  if (!pointer.startsWith('/')) return [];
  const segments = pointer.slice(1).split('/');
  if (!pointer.includes('~')) return segments;
  return segments.map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Whether two values of a configuration field are equal. Lists are compared by content. */
export function equalLeaves(a: LeafValue, b: LeafValue): boolean {
  if (a === b) return true;
  return Array.isArray(a) && Array.isArray(b) && JSON.stringify(a) === JSON.stringify(b);
}

function escapeSegment(segment: string): string {
  return segment.includes('~') || segment.includes('/')
    ? segment.replaceAll('~', '~0').replaceAll('/', '~1')
    : segment;
}
