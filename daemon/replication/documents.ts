/**
 * Stores this host's configuration documents as chains of envelopes, each of which is one signed Automerge change.
 *
 * A received envelope is parked (held in a bounded buffer) until `envelope-validator.ts` validates it, and is rechecked
 * whenever something new arrives. Automerge sees only validated changes, because it does not verify a change's checksum
 * and a corrupt copy would permanently block the genuine one.
 *
 * There is one chain per login session and document, so an envelope's sequence number equals Automerge's. The envelopes
 * are the source of truth; a saved document is only a faster way to load the same state.
 */
import { compareText } from '../../crdt/codec.ts';
import {
  decodeChange,
  genesisHash,
  type ApplyOutcome,
  type Container,
  type DecodedChange,
  type LeafRef,
  type TrellisDocument,
} from '../../crdt/document/document.ts';
import { hex, type ClusterId, type Hash, type SessionId } from '../../crdt/ids.ts';
import type { Edit, LeafReader } from '../../crdt/document/leaves.ts';
import {
  openAs,
  seal,
  type EnvelopeRecord,
  type Opened,
  type SignedBytes,
} from '../../crdt/records.ts';
import type { Config } from '../base/config.ts';
import { invariant } from '../base/errors.ts';
import type { DocName } from '../node-api.ts';
import type { Log } from '../base/ports.ts';
import { entryOf, indexOf, type ChainHeads, type Entry } from './chain-entry.ts';
import { DocState, type Ready, type Snapshot } from './doc-state.ts';
import { EnvelopeValidator, type EnvelopeValidatorOptions } from './envelope-validator.ts';
import { partitionValid } from './access/revoked-edits.ts';

export type EnvelopeOutcome = 'added' | 'known' | 'parked' | 'rejected';

export interface FieldWrite {
  readonly entry: Entry;
  readonly op: DecodedChange['ops'][number];
  readonly ref: LeafRef;
}

export interface DocumentsOptions extends EnvelopeValidatorOptions {
  readonly clusterId: ClusterId;
  readonly config: Config;
  readonly log: Log;
  /**
   * Whether the document belongs to a known environment. Without this check, peers could make this host store any
   * number of documents.
   */
  isDocument(doc: DocName): boolean;
  /** Called after edits from other hosts have been applied, so that they can be persisted. */
  onAdded(entries: readonly Entry[], touched: ReadonlyMap<DocName, ReadonlySet<Container>>): void;
  /** Whether the session was created on this host. */
  isOwn(session: SessionId): boolean;
  /**
   * Called when a second, different edit arrives with the same session and sequence number, which proves that two
   * writers share one key. `mine` is the edit that this host already has.
   */
  onEquivocation(mine: Entry, isFirst: boolean): void;
  /**
   * Called when local edits and their dependents were reverted because other hosts have different edits under the same
   * sequence numbers.
   */
  onSetBack(gone: readonly Entry[]): void;
}

/** The maximum number of documents that a daemon stores, counting `cluster` and one per environment. */
const documentsMax = 64;

export class Documents {
  readonly #options: DocumentsOptions;
  readonly #docs = new Map<DocName, DocState>();
  readonly #suspended = new Set<SessionId>();
  /** The sequence number of the earliest reverted edit, by document and session. */
  readonly #revertedTo = new Map<string, number>();
  readonly #parkedBytes = { count: 0 };
  readonly #judge: EnvelopeValidator;
  /** The number of received configuration changes that were rejected as invalid, for metrics and tests. */
  rejected = 0;

  constructor(options: DocumentsOptions) {
    this.#options = options;
    this.#judge = new EnvelopeValidator(options, {
      suspended: this.#suspended,
      cluster: () => this.#state('cluster'),
      reject: (reason) => this.#reject(reason),
    });
  }

  names(): readonly DocName[] {
    return [...this.#docs.keys()].toSorted(compareText);
  }

  /** Returns the named document, creating an empty one on first use. */
  document(doc: DocName): TrellisDocument {
    return this.#state(doc).document;
  }

  /** Looks up an edit by the hash that was returned when it was made. */
  entryByHash(hash: Hash): Entry | null {
    for (const state of this.#docs.values()) {
      const entry = state.byHash.get(hash);
      if (entry !== undefined) return entry;
    }
    return null;
  }

  /** Returns all edits of a document in the order in which this host received them. */
  entries(doc: DocName): readonly Entry[] {
    return [...(this.#docs.get(doc)?.byHash.values() ?? [])];
  }

  parkedCount(): number {
    let count = 0;
    for (const state of this.#docs.values()) count += state.parked.size;
    return count;
  }

  /**
   * Signs and applies a local edit, or returns null if it changes nothing. The caller must persist the edit before
   * acknowledging it or sending it to peers, and call `rollBack` if that fails.
   */
  create(options: {
    readonly doc: DocName;
    readonly edit: Edit;
    readonly session: SessionId;
    readonly sign: (bytes: Uint8Array) => Uint8Array;
    readonly wallMs: number;
  }): { entry: Entry; changed: number; touched: ReadonlySet<Container> } | null {
    const state = this.#state(options.doc);
    const chain = state.chain(options.session);
    const made = state.document.edit(options.session, options.edit.message, options.edit.puts);
    if (made === null) return null;
    const record: EnvelopeRecord = {
      kind: 'envelope',
      v: 1,
      clusterId: this.#options.clusterId,
      doc: options.doc,
      epoch: { n: 0, id: '' },
      session: options.session,
      seq: chain.length + 1,
      prev: chain.at(-1)?.hash ?? '',
      clusterHeads: options.doc === 'cluster' ? [] : this.#clusterHeads(),
      change: made.change,
      message: options.edit.message,
      ...(options.edit.source === undefined ? {} : { source: options.edit.source }),
      ...(options.edit.approval === undefined ? {} : { approval: options.edit.approval }),
      at: Math.max(0, Math.round(options.wallMs)),
    };
    const signed = seal(record, options.sign);
    const opened = openAs('envelope', signed);
    const change = decodeChange(made.change);
    invariant(
      opened !== null && change !== null,
      'a configuration change that this host has just signed must be decodable',
    );
    invariant(
      change.seq === record.seq,
      'a signed configuration change must have the same sequence number as the Automerge change in it',
    );
    const entry = entryOf(opened, this.#hashOf(opened.payload), indexOf(change));
    state.add(entry);
    state.noteChange(change);
    const touched = new Set(options.edit.puts.map((put) => put.object));
    // A field that was just written locally has a single value, so only previously conflicting fields need rechecking.
    state.noteConflicts([]);
    return { entry, changed: made.changed, touched };
  }

  /**
   * Reverts a local edit that could not be persisted or that no other host accepts, along with the edits that depend on
   * it, which exist only on this host. Returns the removed edits; the sessions that signed them must not be used again.
   */
  rollBack(entry: Entry): readonly Entry[] {
    const taken = this.#state(entry.doc).restingOn(entry);
    const gone = new Set(taken);
    const kept = this.entries(entry.doc).filter((other) => !gone.has(other));
    this.#rebuild(entry.doc, kept, []);
    return taken;
  }

  /** Accepts signed edits from other hosts in any order, and returns the outcome for each. */
  accept(envelopes: readonly SignedBytes[]): readonly EnvelopeOutcome[] {
    const outcomes = envelopes.map((signed) => this.#take(signed));
    this.retry();
    return outcomes;
  }

  /**
   * Rechecks all received edits that could not be applied yet. Call this after a permission, a login session or another
   * edit arrives.
   */
  retry(): void {
    const added: Entry[] = [];
    const touched = new Map<DocName, ReadonlySet<Container>>();
    // The cluster document sorts first, which matters because it defines the permissions for the others.
    for (const doc of this.names()) {
      const state = this.#state(doc);
      const ready = this.#judge.ready(state, doc);
      if (ready.length > 0) touched.set(doc, this.#apply(state, ready, added));
    }
    if (added.length === 0) return;
    this.#options.onAdded(added, touched);
    this.retry();
  }

  /** Reverts edits that a newly received revocation has invalidated. Returns the documents that changed. */
  review(isRevoked: (session: SessionId) => boolean): readonly DocName[] {
    return this.names().filter((doc) => {
      const state = this.#state(doc);
      // A revocation invalidates only a session's edits after a certain point, so checking its last edit shows whether
      // any are affected.
      const isDoubtful = [...state.chains].some(([session, chain]) => {
        const last = chain.at(-1);
        return last !== undefined && isRevoked(session) && !this.#judge.counts(last);
      });
      if (!isDoubtful) return false;
      const { kept, left } = partitionValid(this.entries(doc), (entry) =>
        this.#judge.counts(entry),
      );
      if (left.length === 0) return false;
      this.#rebuild(doc, kept, left);
      return true;
    });
  }

  /** Builds a document again from `kept`. The edits in `left` and the parked ones are then received again. */
  #rebuild(doc: DocName, kept: readonly Entry[], left: readonly Entry[]): void {
    const state = this.#state(doc);
    const parked = [...state.parked.values()].map(({ opened }) => opened);
    for (const hash of Array.from(state.parked.keys())) state.unpark(hash);
    this.#docs.delete(doc);
    this.restore(doc, kept, null);
    this.accept([...left, ...parked].map(({ signed }) => signed));
  }

  chainHeads(doc: DocName): ChainHeads {
    const heads: Record<string, readonly [number, Hash]> = {};
    for (const [session, chain] of this.#docs.get(doc)?.chains ?? []) {
      const last = chain.at(-1);
      if (last !== undefined) heads[session] = [last.seq, last.hash];
    }
    return heads;
  }

  /**
   * Whether this host has the given changes of each document, such as those that a plan was computed from. `heads` comes
   * from another host, so looking up an unknown document name must not create that document.
   */
  hasHeads(heads: Readonly<Record<string, readonly Hash[]>>): boolean {
    return Object.entries(heads).every(([doc, known]) =>
      known.every((head) => this.#docs.get(doc)?.document.hasChange(head) === true),
    );
  }

  /** See `DocState.missingFrom`. */
  missingFrom(doc: DocName, theirs: ChainHeads, max: number): readonly Entry[] {
    return this.#docs.get(doc)?.missingFrom(theirs, max) ?? [];
  }

  /** Returns a reader for the document as it was just after `source` (such as a file) was last applied. */
  lastApply(doc: DocName, source: string): LeafReader | null {
    const entry = this.entries(doc).findLast((candidate) => candidate.source === source);
    return entry === undefined ? null : this.document(doc).readerAt(entry.changeHash);
  }

  openConflicts(
    doc: DocName,
  ): readonly { readonly ref: LeafRef; readonly ops: readonly string[] }[] {
    const state = this.#docs.get(doc);
    if (state === undefined) return [];
    return state.conflicts.open(
      (ref) => this.conflictId(doc, ref),
      (change, of) => state.isInPast(change, of),
    );
  }

  conflictId(doc: DocName, ref: LeafRef): string {
    const text = `${doc}\n${ref.container}\n${ref.pointer}`;
    return hex(this.#options.crypto.sha256(new TextEncoder().encode(text))).slice(0, 12);
  }

  entryOfOp(doc: DocName, id: string): Entry | null {
    return this.#docs.get(doc)?.entryOfOp(id) ?? null;
  }

  change(entry: Entry): DecodedChange | null {
    const opened = openAs('envelope', entry.signed);
    return opened === null ? null : decodeChange(opened.record.change);
  }

  /** Returns an edit's Automerge operations that set a configuration field, each with that field. */
  writes(entry: Entry): readonly FieldWrite[] {
    return (this.change(entry)?.ops ?? []).flatMap((op) => {
      const container = op.action === 'set' ? this.document(entry.doc).containerOfOp(op.obj) : null;
      return container === null ? [] : { entry, op, ref: { container, pointer: op.key } };
    });
  }

  // ---- Snapshots ----------------------------------------------------------------------------------------------

  /** Returns a snapshot of the document that is stored next to the log and can be passed to `restore`. */
  snapshot(doc: DocName): Snapshot {
    const state = this.#state(doc);
    return { saved: state.document.save(), conflicts: state.conflicts.save() };
  }

  /**
   * Rebuilds a document from this host's log, whose entries are already verified, and from its snapshot if that is
   * intact.
   */
  restore(doc: DocName, entries: readonly Entry[], snapshot: Snapshot | null): void {
    invariant(!this.#docs.has(doc), 'a document must be restored only once');
    const state = new DocState(snapshot, this.#parkedBytes);
    for (const entry of entries) state.add(entry);
    const behind = entries.filter((entry) => !state.document.hasChange(entry.changeHash));
    if (behind.length === 0) {
      this.#docs.set(doc, state);
      return;
    }
    const changes = behind.map((entry) => openAs('envelope', entry.signed)?.record.change);
    const outcome = state.document.apply(changes.filter((change) => change !== undefined));
    for (const entry of behind) {
      const change = this.change(entry);
      if (change !== null) state.noteChange(change);
    }
    state.noteConflicts(outcome.conflicted);
    // Register the document last, so that if anything above throws, the caller can retry without the snapshot.
    this.#docs.set(doc, state);
  }

  // ---- Acceptance ---------------------------------------------------------------------------------------------

  /**
   * Checks a received edit's format and cluster ID, and detects duplicates. `EnvelopeValidator` performs the remaining
   * checks once the records that the edit depends on have arrived.
   */
  #take(signed: SignedBytes): EnvelopeOutcome {
    const opened = openAs('envelope', signed);
    if (opened === null || opened.record.clusterId !== this.#options.clusterId)
      return this.#reject('shape');
    const { record } = opened;
    if (record.change.length > this.#options.config.editBytesMax) return this.#reject('size');
    if (!isDocName(record.doc)) return this.#reject('document');
    const isNew = !this.#docs.has(record.doc);
    // The edit that registers the environment may have arrived in the same message.
    if (isNew && this.#state('cluster').parked.size > 0) this.retry();
    if (isNew && (this.#docs.size >= documentsMax || !this.#options.isDocument(record.doc)))
      return this.#reject('documents');
    const state = this.#state(record.doc);
    const hash = this.#hashOf(opened.payload);
    if (state.byHash.has(hash)) return 'known';
    if (state.parked.has(hash)) return 'parked';
    const existing = state.chains.get(record.session as SessionId)?.[record.seq - 1];
    if (existing !== undefined) return this.#equivocation(opened, existing);
    state.park(hash, opened, this.#options.config.parkedMax);
    return 'parked';
  }

  /**
   * Resolves two different edits with the same session and sequence number. This happens when a host is restored from a
   * virtual machine snapshot and reuses numbers. Other hosts already have the original edits, so the new local ones are
   * reverted. Each revert must go further back than the last, so that an attacker with a stolen key cannot cause
   * endless reverts.
   */
  #equivocation(opened: Opened<'envelope'>, mine: Entry): EnvelopeOutcome {
    const { session, doc, seq } = mine;
    if (this.#judge.isSigned(opened) !== true) return this.#reject('signature');
    const chain = `${doc} ${session}`;
    const isEarlier = seq < (this.#revertedTo.get(chain) ?? Infinity);
    // An edit can be reverted locally only if no edit from another host depends on it.
    const isAlone = (one: Entry): boolean => this.#options.isOwn(one.session);
    if (isEarlier && this.#state(doc).restingOn(mine).every(isAlone)) {
      this.#revertedTo.set(chain, seq);
      this.#options.onSetBack(this.rollBack(mine));
      return this.#take(opened.signed);
    }
    const isFirst = !this.#suspended.has(session);
    this.#suspended.add(session);
    this.#options.onEquivocation(mine, isFirst);
    return 'rejected';
  }

  /** Applies validated, signed changes to their document and appends them to `added`. Returns the changed objects. */
  #apply(state: DocState, ready: readonly Ready[], added: Entry[]): ReadonlySet<Container> {
    const touched = new Set<Container>();
    const conflicted: LeafRef[] = [];
    for (const { items, outcome } of this.#batches(state, ready)) {
      for (const item of items) state.unpark(item.hash);
      if (outcome === null) continue;
      for (const container of outcome.touched) touched.add(container);
      conflicted.push(...outcome.conflicted);
      for (const item of items) {
        const entry = entryOf(item.opened, item.hash, indexOf(item.change));
        state.add(entry);
        state.noteChange(item.change);
        added.push(entry);
      }
    }
    state.noteConflicts(conflicted);
    return touched;
  }

  /**
   * Applies all changes in one batch, which is four times faster than applying them individually. If that fails, applies
   * them one at a time and skips those that fail.
   */
  *#batches(
    state: DocState,
    ready: readonly Ready[],
  ): Generator<{ readonly items: readonly Ready[]; readonly outcome: ApplyOutcome | null }> {
    try {
      const outcome = state.document.apply(ready.map((item) => item.opened.record.change));
      yield { items: ready, outcome };
      return;
    } catch (error) {
      this.#options.log.warn('replication.batch-refused', {
        count: ready.length,
        error: String(error),
      });
    }
    for (const item of ready) {
      try {
        yield { items: [item], outcome: state.document.apply([item.opened.record.change]) };
      } catch (error) {
        this.#options.log.error('replication.poison', { hash: item.hash, error: String(error) });
        this.#reject('poison');
        yield { items: [item], outcome: null };
      }
    }
  }

  #clusterHeads(): Hash[] {
    return this.#state('cluster')
      .document.heads()
      .filter((head) => head !== genesisHash);
  }

  #state(doc: DocName): DocState {
    let state = this.#docs.get(doc);
    if (state === undefined) this.#docs.set(doc, (state = new DocState(null, this.#parkedBytes)));
    return state;
  }

  #hashOf(payload: Uint8Array): Hash {
    return hex(this.#options.crypto.sha256(payload)) as Hash;
  }

  #reject(reason: string): EnvelopeOutcome {
    this.rejected++;
    this.#options.log.warn('replication.rejected', { reason });
    return 'rejected';
  }
}

function isDocName(text: string): boolean {
  return text === 'cluster' || /^env\/[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(text);
}
