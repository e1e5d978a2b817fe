/**
 * Decides when a received envelope (a signed configuration change) may be applied to its document.
 *
 * An envelope is valid only if its login session is known, its signature covers the exact bytes, the decoded change has
 * the same actor and sequence number, it directly follows the session's previous envelope, all its dependencies are
 * present, and its author has permission. An envelope that merely arrived early keeps waiting; an invalid one is
 * dropped and counted.
 */
import { compareText } from '../../crdt/codec.ts';
import { decodeChange, type DecodedChange } from '../../crdt/document/document.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import { signedBytes, type EnvelopeRecord, type Opened } from '../../crdt/records.ts';
import type { DocName } from '../node-api.ts';
import type { Crypto } from '../base/ports.ts';
import type { DocState, Parked, Ready } from './doc-state.ts';
import { withoutForbidden, type PrivilegeRules } from './access/privileged-edits.ts';
import type { EditPosition } from './access/authorization.ts';
import { partitionValid } from './access/revoked-edits.ts';

export interface EnvelopeValidatorOptions extends PrivilegeRules {
  readonly crypto: Crypto;
  /** Returns the public key of a login session, or null if this host has not received the session's record yet. */
  sessionKey(session: SessionId): Uint8Array | null;
  /** Whether the edit is authorized, or null if its author's permissions have not been received yet. */
  counts(edit: EditPosition): boolean | null;
  /** Called once for each edit that turns out to be unauthorized. */
  onVoid(edits: readonly EditPosition[]): void;
}

interface ValidationContext {
  /** Sessions that are suspended because two writers used the same key. */
  readonly suspended: ReadonlySet<SessionId>;
  cluster(): DocState;
  reject(reason: string): void;
}

/** The edits found ready to apply so far in one validation pass. Later edits in the same pass may depend on them. */
interface Round {
  readonly changes: Set<Hash>;
  readonly chainEnds: Map<string, { readonly seq: number; readonly hash: string }>;
}

export class EnvelopeValidator {
  readonly #options: EnvelopeValidatorOptions;
  readonly #context: ValidationContext;

  constructor(options: EnvelopeValidatorOptions, around: ValidationContext) {
    this.#options = options;
    this.#context = around;
  }

  /** Returns the waiting edits that can be applied now, in dependency order. */
  ready(state: DocState, doc: DocName): readonly Ready[] {
    const ready: Ready[] = [];
    const coming = new Set<Hash>();
    const round: Round = { changes: new Set(), chainEnds: new Map() };
    for (let again = true; again;) {
      again = false;
      const waiting = [...state.parked].filter(([hash]) => !coming.has(hash));
      waiting.sort(
        (a, b) => a[1].opened.record.seq - b[1].opened.record.seq || compareText(a[0], b[0]),
      );
      for (const [hash, parked] of waiting) {
        const change = this.#validate(state, { doc, hash, parked }, round);
        if (change === null) continue;
        coming.add(hash);
        round.changes.add(change.hash);
        const { session } = parked.opened.record;
        round.chainEnds.set(session, { seq: change.seq, hash });
        const { hash: changeHash, deps, seq } = change;
        const place = { doc, session: session as SessionId, seq, hash };
        ready.push({ ...place, opened: parked.opened, change, changeHash, deps });
        again = true;
      }
    }
    const { kept, left } = partitionValid(ready, (one) => this.counts(one));
    const news = left.filter(({ hash }) => state.parked.get(hash)?.isTold === false);
    for (const { hash } of news) state.parked.get(hash)!.isTold = true;
    if (news.length > 0) this.#options.onVoid(news);
    return withoutForbidden(state, kept, this.#options);
  }

  /**
   * Returns false only if the edit is known to be unauthorized, and true if it is authorized or its author's
   * permissions have not been received yet.
   */
  counts(edit: EditPosition): boolean {
    return this.#options.counts(edit) !== false;
  }

  /** Verifies an edit's signature. Returns null if the session that signed it is not known yet. */
  isSigned(opened: Opened<'envelope'>): boolean | null {
    const key = this.#options.sessionKey(opened.record.session as SessionId);
    if (key === null) return null;
    return this.#options.crypto.verify(key, signedBytes(opened.payload), opened.signature);
  }

  /**
   * Returns the decoded change if a received edit can be applied now, or null if it must wait. Invalid edits are
   * dropped.
   */
  #validate(
    state: DocState,
    { doc, hash, parked }: { doc: DocName; hash: Hash; parked: Parked },
    round: Round,
  ): DecodedChange | null {
    const { record } = parked.opened;
    const drop = (reason: string): null => {
      state.unpark(hash);
      this.#context.reject(reason);
      return null;
    };
    const session = record.session as SessionId;
    if (this.#context.suspended.has(session)) return drop('suspended');
    if (!parked.isVerified) {
      const isSigned = this.isSigned(parked.opened);
      if (isSigned === null) return null;
      if (!isSigned) return drop('signature');
      parked.isVerified = true;
    }
    if (record.epoch.n !== 0) return null;
    const last = state.chains.get(session)?.at(-1);
    const end = round.chainEnds.get(session) ?? { seq: last?.seq ?? 0, hash: last?.hash ?? '' };
    if (record.seq !== end.seq + 1) return record.seq <= end.seq ? drop('fork') : null;
    if (record.prev !== end.hash) return drop('chain');
    if (this.#options.counts({ doc, session, seq: record.seq, hash }) === null) return null;
    if (!this.#hasClusterHeads(record)) return null;
    parked.change ??= decodeChange(record.change);
    const { change } = parked;
    if (change === null || change.actor !== session || change.seq !== record.seq)
      return drop('change');
    return change.deps.every((dep) => state.has(dep) || round.changes.has(dep)) ? change : null;
  }

  /**
   * Whether this host has the version of the cluster document that the author saw. That version defines the permissions
   * for the edit.
   */
  #hasClusterHeads(record: EnvelopeRecord): boolean {
    if (record.doc === 'cluster') return true;
    const cluster = this.#context.cluster();
    return record.clusterHeads.every((head) => cluster.has(head as Hash));
  }
}
