/**
 * The state of one document in `documents.ts`: its chains of accepted edits, and the parked edits that cannot be
 * applied yet.
 */
import type { ConflictIndex } from '../../crdt/document/conflicts.ts';
import { genesisHash } from '../../crdt/document/document.ts';
import type { DecodedChange, LeafRef, TrellisDocument } from '../../crdt/document/document.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import type { Opened } from '../../crdt/records.ts';
import { invariant } from '../errors.ts';
import type { ChainHeads, Entry } from './chain-entry.ts';
import type { EditPosition } from './authorization.ts';

/**
 * Limits the total size of parked edits across all documents, since they are not yet trusted. Above the limit, the
 * oldest are dropped and fetched again later.
 */
const parkedBytesMax = 64 << 20;

/** How many of a session's edits are resent to a peer that has different edits under the same sequence numbers. */
const branchMax = 16;

/** The total size of the parked edits of all documents. */
export class ParkedBytes {
  count = 0;
}

export interface Parked {
  readonly opened: Opened<'envelope'>;
  change: DecodedChange | null;
  isVerified: boolean;
  /** Whether the edit has already been reported as invalid, so that it is reported only once. */
  isTold: boolean;
  /** Whether the edit grants privileges although its author was not an admin when it was checked. */
  isForbidden?: boolean;
}

/** An envelope that is ready to be applied. */
export interface Ready extends EditPosition {
  readonly opened: Opened<'envelope'>;
  readonly change: DecodedChange;
  readonly changeHash: Hash;
  readonly deps: readonly Hash[];
}

export class DocState {
  readonly document: TrellisDocument;
  readonly conflicts: ConflictIndex;
  readonly chains = new Map<SessionId, Entry[]>();
  readonly byChange = new Map<Hash, Entry>();
  readonly byHash = new Map<Hash, Entry>();
  readonly parked = new Map<Hash, Parked>();
  readonly #parkedBytes: ParkedBytes;

  /** The `parkedBytes` counter is shared by all documents. */
  constructor(document: TrellisDocument, conflicts: ConflictIndex, parkedBytes: ParkedBytes) {
    this.document = document;
    this.conflicts = conflicts;
    this.#parkedBytes = parkedBytes;
  }

  chain(session: SessionId): Entry[] {
    let chain = this.chains.get(session);
    if (chain === undefined) this.chains.set(session, (chain = []));
    return chain;
  }

  park(hash: Hash, opened: Opened<'envelope'>, countMax: number): void {
    this.parked.set(hash, { opened, change: null, isVerified: false, isTold: false });
    this.#parkedBytes.count += opened.signed.length;
    for (const oldest of this.parked.keys()) {
      if (this.parked.size <= countMax && this.#parkedBytes.count <= parkedBytesMax) break;
      this.unpark(oldest);
    }
  }

  tell(hash: Hash): void {
    const parked = this.parked.get(hash);
    if (parked !== undefined) parked.isTold = true;
  }

  unpark(hash: Hash): void {
    const parked = this.parked.get(hash);
    if (parked === undefined) return;
    this.parked.delete(hash);
    this.#parkedBytes.count -= parked.opened.signed.length;
  }

  add(entry: Entry): void {
    const chain = this.chain(entry.session);
    invariant(entry.seq === chain.length + 1, 'an envelope chain must have no gaps');
    chain.push(entry);
    this.byChange.set(entry.changeHash, entry);
    this.byHash.set(entry.hash, entry);
  }

  noteChange(change: DecodedChange): void {
    this.conflicts.noteChange(change, (obj) => this.document.containerOfOp(obj));
  }

  /**
   * Checks these fields for conflicts, and rechecks previously conflicting fields because they may have been resolved.
   */
  noteConflicts(refs: readonly LeafRef[]): void {
    for (const ref of [...refs, ...this.conflicts.watched()])
      this.conflicts.noteCurrent(ref, this.document.concurrentOps(ref));
  }

  /** Returns the envelope that contains an operation, or null if this host does not have it. */
  entryOfOp(id: string): Entry | null {
    const [counter, actor] = id.split('@') as [string, SessionId];
    const chain = this.chains.get(actor) ?? [];
    let [from, to] = [0, chain.length];
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((chain[middle]?.startOp ?? 0) <= Number(counter)) from = middle + 1;
      else to = middle;
    }
    return chain[from - 1] ?? null;
  }

  /** Returns the envelope, its successors in the chain, and all envelopes that depend on any of them. */
  restingOn(entry: Entry): readonly Entry[] {
    const found = new Set<Hash>([entry.changeHash]);
    // Entries are in acceptance order, so dependencies come before their dependents.
    return [...this.byHash.values()].filter((other) => {
      const isNext = other.session === entry.session && other.seq >= entry.seq;
      const isFound = isNext || other.deps.some((dep) => found.has(dep));
      if (isFound) found.add(other.changeHash);
      return isFound;
    });
  }

  /**
   * Returns up to `max` envelopes, in chain order, that a peer with these heads is missing or has different versions
   * of.
   */
  missingFrom(theirs: ChainHeads, max: number): readonly Entry[] {
    const out: Entry[] = [];
    for (const entry of this.byHash.values()) {
      if (out.length >= max) break;
      const [seq, hash] = theirs[entry.session] ?? [0, ''];
      const known = this.chains.get(entry.session)?.[seq - 1];
      // The peer's chain has diverged at an unknown point, so resend the last few edits before its head.
      const isOther = known !== undefined && known.hash !== hash;
      if (entry.seq > (isOther ? seq - branchMax : seq)) out.push(entry);
    }
    return out;
  }

  has(change: Hash): boolean {
    return change === genesisHash || this.byChange.has(change);
  }

  /**
   * Whether `change` is an ancestor of `of`. Walking the dependencies is acceptable because it is needed only for
   * conflicts, which are rare.
   */
  isInPast(change: Hash, of: Hash): boolean {
    const seen = new Set<Hash>();
    const queue = [...(this.byChange.get(of)?.deps ?? [])];
    for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
      if (next === change) return true;
      if (seen.has(next)) continue;
      seen.add(next);
      queue.push(...(this.byChange.get(next)?.deps ?? []));
    }
    return false;
  }
}
