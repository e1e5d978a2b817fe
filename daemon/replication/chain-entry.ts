/**
 * Types for accepted envelopes (signed configuration changes) and for the latest envelope of each login session. Code
 * that compares, stores or sends edits needs only this module, not Automerge or the documents.
 */
import type { DecodedChange } from '../../crdt/document/document.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import type { Opened, SignedBytes } from '../../crdt/records.ts';
import type { PastEdit } from '../node-api.ts';

/**
 * A signed configuration change that this host has accepted. The decoded change is not stored; it is decoded from
 * `signed` when needed.
 */
export interface Entry extends PastEdit {
  readonly signed: SignedBytes;
  readonly changeHash: Hash;
  readonly deps: readonly Hash[];
  readonly startOp: number;
  readonly source: string | null;
}

/**
 * Maps each login session to the sequence number and hash of its latest edit. Hosts compare these to find out which
 * edits they are missing.
 */
export type ChainHeads = Record<string, readonly [number, Hash]>;

/** The fields of a stored edit that can be obtained only by decoding its Automerge change. */
type ChangeIndex = Pick<Entry, 'changeHash' | 'deps' | 'startOp' | 'opCount'>;

export function entryOf(opened: Opened<'envelope'>, hash: Hash, index: ChangeIndex): Entry {
  const { record, signed } = opened;
  return {
    doc: record.doc,
    hash,
    signed,
    session: record.session as SessionId,
    seq: record.seq,
    ...index,
    message: record.message,
    source: record.source ?? null,
    ...(record.approval === undefined ? {} : { approval: record.approval }),
    atWallMs: record.at,
  };
}

export function indexOf({ hash, deps, startOp, ops }: DecodedChange): ChangeIndex {
  return { changeHash: hash, deps, startOp, opCount: ops.length };
}

/** Returns the total number of edits across all sessions, by adding up each session's latest sequence number. */
export function countOf(heads: ChainHeads): number {
  return Object.values(heads).reduce((sum, [seq]) => sum + seq, 0);
}
