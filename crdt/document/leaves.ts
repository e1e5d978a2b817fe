/**
 * Types for document leaves, which map an object and a pointer to a scalar. `kinds/` and `view.ts` define what leaves
 * mean, and `document.ts` defines how they are stored.
 */
import type { ObjectId } from '../ids.ts';

/** The value of a leaf. Lists are atomic: two concurrent lists conflict and are never merged. */
export type LeafValue = null | boolean | number | string | readonly unknown[];

/**
 * A write to one leaf. `object` is an object ID, 'names' or 'settings', and `pointer` is an RFC 6901 pointer such as
 * '/ports/http/container'.
 */
export interface LeafPut {
  readonly object: ObjectId | 'names' | 'settings';
  readonly pointer: string;
  /** The new value. Null means absent, because leaves are never deleted. */
  readonly value: LeafValue;
}

export interface Edit {
  /** A one-line summary for `trellis history`. */
  readonly message: string;
  /** The source name set by `apply`. A later apply of the same source compares against the state after this edit. */
  readonly source?: string;
  readonly puts: readonly LeafPut[];
  /** The IDs of the conflicts that this edit resolves. Their leaves are written even if the value does not change. */
  readonly picks?: readonly string[];
}

/** Reads the leaves of a document at one point in time. An absent leaf reads as null. */
export interface LeafReader {
  leaf(object: ObjectId | 'names' | 'settings', pointer: string): LeafValue;
  leaves(object: ObjectId | 'names' | 'settings'): ReadonlyMap<string, LeafValue>;
}
