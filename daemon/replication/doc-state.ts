/**
 * The state of one configuration document: the accepted edits of each login session, and the parked edits, which were
 * received but cannot be applied yet.
 */
import { ConflictIndex } from '../../crdt/document/conflicts.ts';
import { genesisHash, TrellisDocument } from '../../crdt/document/document.ts';
import type { DecodedChange, LeafRef } from '../../crdt/document/document.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import type { Opened } from '../../crdt/records.ts';
import { invariant } from '../base/errors.ts';
import type { ChainHeads, Entry } from './chain-entry.ts';
import type { EditPosition } from './access/authorization.ts';

/**
 * The maximum total size of received edits that cannot be applied yet, across all documents. They are unverified, so
 * above the limit the oldest are dropped and fetched again later.
 */
const parkedBytesMax = 64 << 20;

/** How many of a session's edits are resent to a peer that has different edits under the same sequence numbers. */
const branchMax = 16;

export interface Snapshot {
  readonly saved: Uint8Array;
  readonly conflicts: unknown;
}

export interface Parked {
  readonly opened: Opened<'envelope'>;
  change: DecodedChange | null;
  isVerified: boolean;
  /** Whether the edit has already been reported as invalid, so that it is reported only once. */
  isTold: boolean;
  /** Set if the edit exceeds its author's permission. It lists the projects that the author was then known to have. */
  forbiddenFor?: string;
}

/** A signed configuration change that has been validated and is ready to be applied. */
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
  readonly #parkedBytes: { count: number };

  /** `parkedBytes` is shared by all documents, and counts the size of the edits that are waiting to be applied. */
  constructor(snapshot: Snapshot | null, parkedBytes: { count: number }) {
    this.document = new TrellisDocument(snapshot?.saved ?? null);
    this.conflicts =
      snapshot === null ? new ConflictIndex() : ConflictIndex.load(snapshot.conflicts);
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

  unpark(hash: Hash): void {
    const parked = this.parked.get(hash);
    if (parked === undefined) return;
    this.parked.delete(hash);
    this.#parkedBytes.count -= parked.opened.signed.length;
  }

  add(entry: Entry): void {
    const chain = this.chain(entry.session);
    invariant(
      entry.seq === chain.length + 1,
      "a session's configuration changes must be numbered without gaps",
    );
    chain.push(entry);
    this.byChange.set(entry.changeHash, entry);
    this.byHash.set(entry.hash, entry);
  }

  noteChange(change: DecodedChange): void {
    this.conflicts.noteChange(change, (obj) => this.document.containerOfOp(obj));
  }

  /** Checks these fields for conflicts, and rechecks previously conflicting fields because they may have been resolved. */
  noteConflicts(refs: readonly LeafRef[]): void {
    for (const ref of [...refs, ...this.conflicts.watched()])
      this.conflicts.noteCurrent(ref, this.document.concurrentOps(ref));
  }

  /** Returns the edit that contains the given Automerge operation, or null if this host does not have it. */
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

  /** Returns the given edit, all later edits of the same session, and all edits that depend on any of them. */
  restingOn(entry: Entry): readonly Entry[] {
    const found = new Set<Hash>([entry.changeHash]);
    // A single pass is enough, because edits are stored in the order in which they were accepted, so dependencies come
    // first.
    return [...this.byHash.values()].filter((other) => {
      const isNext = other.session === entry.session && other.seq >= entry.seq;
      const isFound = isNext || other.deps.some((dep) => found.has(dep));
      if (isFound) found.add(other.changeHash);
      return isFound;
    });
  }

  /**
   * Returns up to `max` edits that a peer is missing or has different versions of, oldest first. `theirs` is the peer's
   * latest edit for each session.
   */
  missingFrom(theirs: ChainHeads, max: number): readonly Entry[] {
    const out: Entry[] = [];
    for (const entry of this.byHash.values()) {
      if (out.length >= max) break;
      const [seq, hash] = theirs[entry.session] ?? [0, ''];
      const known = this.chains.get(entry.session)?.[seq - 1];
      // If the peer's latest edit of this session differs from the local one with the same number, the histories
      // diverged at an unknown point, so also resend a few earlier edits.
      const isOther = known !== undefined && known.hash !== hash;
      if (entry.seq > (isOther ? seq - branchMax : seq)) out.push(entry);
    }
    return out;
  }

  has(change: Hash): boolean {
    return change === genesisHash || this.byChange.has(change);
  }

  /**
   * Whether the change `of` depends on `change`, directly or indirectly. Walking the dependencies is slow but
   * acceptable, because this is needed only for conflicts, which are rare.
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
