/** One document of `documents.ts`: its accepted edits, as chains, and the parked ones. */
import type { ConflictIndex } from '../../crdt/document/conflicts.ts';
import { genesisHash } from '../../crdt/document/document.ts';
import type { DecodedChange, LeafRef, TrellisDocument } from '../../crdt/document/document.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import type { Opened } from '../../crdt/records.ts';
import { invariant } from '../errors.ts';
import type { ChainHeads, Entry } from './chain-entry.ts';
import type { EditPlace } from './standing.ts';

/** Nobody has vouched for parked edits. Counted over all documents; beyond it the oldest are dropped and fetched again. */
const parkedBytesMax = 64 << 20;

/** Edits of a session that a peer is told again when it has others under their numbers. */
const branchMax = 16;

/** Size of the parked edits of all documents together. */
export class ParkedBytes {
  count = 0;
}

export interface Parked {
  readonly opened: Opened<'envelope'>;
  change: DecodedChange | null;
  isVerified: boolean;
  /** A person has been told that the edit does not count: once is enough. */
  isTold: boolean;
  /** Grants privileges, and its author was no admin when it was judged. */
  isForbidden?: boolean;
}

/** An envelope that may be applied now. */
export interface Ready extends EditPlace {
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

  /** `parkedBytes`: shared by all documents. */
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
    invariant(entry.seq === chain.length + 1, 'a chain has no gap');
    chain.push(entry);
    this.byChange.set(entry.changeHash, entry);
    this.byHash.set(entry.hash, entry);
  }

  noteChange(change: DecodedChange): void {
    this.conflicts.noteChange(change, (obj) => this.document.containerOfOp(obj));
  }

  /** Looks at these leaves, and again at those that had several values: one may have been picked since. */
  noteConflicts(refs: readonly LeafRef[]): void {
    for (const ref of [...refs, ...this.conflicts.watched()])
      this.conflicts.noteCurrent(ref, this.document.concurrentOps(ref));
  }

  /** The envelope that holds an op; null when it is not here. */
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

  /** The envelope itself, those after it in its chain, and all that were built on any of them. */
  restingOn(entry: Entry): readonly Entry[] {
    const found = new Set<Hash>([entry.changeHash]);
    // In order of acceptance: causes come before what builds on them.
    return [...this.byHash.values()].filter((other) => {
      const isNext = other.session === entry.session && other.seq >= entry.seq;
      const isFound = isNext || other.deps.some((dep) => found.has(dep));
      if (isFound) found.add(other.changeHash);
      return isFound;
    });
  }

  /** Envelopes that a peer with these heads lacks, or has others for, in chain order, at most `max`. */
  missingFrom(theirs: ChainHeads, max: number): readonly Entry[] {
    const out: Entry[] = [];
    for (const entry of this.byHash.values()) {
      if (out.length >= max) break;
      const [seq, hash] = theirs[entry.session] ?? [0, ''];
      const known = this.chains.get(entry.session)?.[seq - 1];
      // The peer has other edits in this chain, and where they begin is not known: the last few before its end are told again.
      const isOther = known !== undefined && known.hash !== hash;
      if (entry.seq > (isOther ? seq - branchMax : seq)) out.push(entry);
    }
    return out;
  }

  has(change: Hash): boolean {
    return change === genesisHash || this.byChange.has(change);
  }

  /** Is `change` a cause of `of`? Walks back along dependencies; conflicts are rare, so this is too. */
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
