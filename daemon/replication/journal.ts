/**
 * Persists this host's replicated state and reads it back after a restart.
 *
 * Two logs contain records in the order in which they were accepted: `roster` for membership and login records, and
 * `envelopes` for the edits of all documents (each stored with its index fields, so that no change needs decoding at
 * startup). Both logs are stored twice (`log-copy.ts`). There are also three kinds of files: `document-<name>` is a
 * document snapshot that speeds up loading, `plan-<env>` is the complete committed plan, and `addresses` has the last
 * published status of all members, so that a host that reboots alone still knows their addresses. An unusable record is
 * skipped, reported as damage and fetched again from a peer.
 */
import { decode, encode } from '../../crdt/codec.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import { openAs, type SignedBytes } from '../../crdt/records.ts';
import { genesisHash } from '../../crdt/document/document.ts';
import type { DocName } from '../node-api.ts';
import type { Damage, Storage, Log } from '../base/ports.ts';
import { entryOf, type ChainHeads, type Entry } from './chain-entry.ts';
import { copyNameOf, mergeLogs } from './log-copy.ts';
import type { StoredPlan } from './plans/plans.ts';
import { withoutReverted } from './access/equivocations.ts';
import type { Snapshot } from './doc-state.ts';

const rosterLog = 'roster';
const envelopeLog = 'envelopes';
const addressesFile = 'addresses';
const namedEditsMax = 5;

export interface SavedDocument extends Snapshot {
  readonly heads: ChainHeads;
}

type SavedPlan = Pick<StoredPlan, 'signed' | 'planBytes' | 'inputBytes'>;

/** Called once a write is durable, or with the reason why it failed. */
type Synced = (error?: Error) => void;

/**
 * The maximum number of unwritten records from other hosts kept for a retry. Above this, the oldest are dropped and
 * fetched again.
 */
const unsavedMax = 10_000;
const retryEveryMs = 1_000;

/** Tracks this process's writes to one log. Writes complete in the order in which they were issued. */
interface LogProgress {
  issued: number;
  answered: number;
  /**
   * Records that could not be written, for example on a full disk, in order. They are already applied in memory, and
   * local edits may depend on them.
   */
  unsaved: Uint8Array[];
  /** The number of unsaved records that are currently being retried. */
  retrying: number;
}

export class Journal {
  readonly #storage: Storage;
  readonly #damages: Damage[] = [];
  readonly #progress = new Map<string, LogProgress>();
  /**
   * Local edits and plans that are on disk, but are not acknowledged until all records that they may depend on are on
   * disk too.
   */
  #waiting: { readonly needs: ReadonlyMap<string, number>; readonly synced: () => void }[] = [];
  #retriedMs = Number.NEGATIVE_INFINITY;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Returns the damage found while reading logs and files since startup. */
  damages(): readonly Damage[] {
    return this.#damages;
  }

  roster(): readonly SignedBytes[] {
    return this.#readLog(rosterLog);
  }

  /**
   * Reads the stored edits, grouped by document in dependency order. Edits whose predecessor or dependencies are
   * missing are returned separately instead of being discarded: they may exist nowhere else, and become usable once a
   * peer supplies the missing ones. Edits from unknown sessions are also returned separately, since they cannot be
   * verified.
   */
  envelopes(
    hashOf: (payload: Uint8Array) => Hash,
    isSessionKnown: (session: SessionId) => boolean,
  ): {
    readonly byDoc: ReadonlyMap<DocName, readonly Entry[]>;
    readonly afterGap: readonly SignedBytes[];
  } {
    const usable: Entry[] = [];
    const known = new Set<Hash>([genesisHash]);
    const ends = new Map<string, number>();
    const read = this.#readLog(envelopeLog).map((record) => decodeEntry(record, hashOf));
    const readable = read.filter((entry) => entry !== null);
    let left = withoutReverted(readable);
    // One pass is usually enough. More are needed if records were written out of order after a retry.
    for (let before = left.length + 1; left.length < before;) {
      before = left.length;
      left = left.filter((entry) => {
        const chain = `${entry.doc} ${entry.session}`;
        const end = ends.get(chain) ?? 0;
        if (entry.seq <= end) return false;
        if (entry.seq !== end + 1 || !isSessionKnown(entry.session)) return true;
        if (!entry.deps.every((dep) => known.has(dep))) return true;
        ends.set(chain, entry.seq);
        known.add(entry.changeHash);
        usable.push(entry);
        return false;
      });
    }
    const unusable = read.length - readable.length;
    if (left.length + unusable > 0) {
      const detail = `${left.length} edits depend on earlier edits that were lost${summarizeEdits(left)}, and ${unusable} are unreadable; missing edits will be fetched from peers`;
      this.#damages.push({ name: envelopeLog, kind: 'corrupt', setAside: null, detail });
    }
    const byDoc = Map.groupBy(usable, ({ doc }) => doc);
    return { byDoc, afterGap: left.map((entry) => entry.signed) };
  }

  document(doc: DocName): SavedDocument | null {
    const value = this.#readFile(`document-${fileName(doc)}`) as SavedDocument | null;
    return value !== null && value.saved instanceof Uint8Array ? value : null;
  }

  plan(env: string): SavedPlan | null {
    const value = this.#readFile(`plan-${env}`) as SavedPlan | null;
    return value !== null && value.signed instanceof Uint8Array ? value : null;
  }

  /** Returns the stored, signed status records that contain the members' addresses. Their age is unknown. */
  addresses(): readonly SignedBytes[] {
    const value = this.#readFile(addressesFile);
    return Array.isArray(value) ? value.filter((item) => item instanceof Uint8Array) : [];
  }

  /** Appends a membership or login record to its log. If the write fails, the record is kept for a retry. */
  appendRoster(signed: SignedBytes, synced: Synced): void {
    this.#append(rosterLog, signed, { isKept: true }, synced);
  }

  /** Appends an edit from another host to the log. If the write fails, the edit is kept for a retry. */
  appendEnvelope(entry: Entry, synced: Synced): void {
    this.#append(envelopeLog, encodeEntry(entry), { isKept: true }, synced);
  }

  /**
   * Appends a local edit to the log. The callback runs only once all previously accepted records are on disk too,
   * because the edit is unusable after a restart without its session and dependencies. If the write fails, it is not
   * retried.
   */
  appendOwnEnvelope(entry: Entry, synced: Synced): void {
    const whenUsable = this.#afterSaved([rosterLog, envelopeLog], synced);
    this.#append(envelopeLog, encodeEntry(entry), { isKept: false }, whenUsable);
  }

  /** Retries the records that could not be written. Call this periodically. */
  retry(nowMs: number): void {
    if (nowMs - this.#retriedMs < retryEveryMs) return;
    this.#retriedMs = nowMs;
    for (const [log, progress] of this.#progress) {
      if (progress.unsaved.length === 0 || progress.answered < progress.issued) continue;
      const records = progress.unsaved.splice(0);
      progress.retrying = records.length;
      const hasCopy = log === rosterLog || log === envelopeLog;
      for (const record of records)
        this.#append(log, record, { isKept: true, hasCopy }, () => progress.retrying--);
    }
  }

  writeDocument(doc: DocName, document: SavedDocument, synced: Synced): void {
    this.#storage.writeFile(`document-${fileName(doc)}`, encode(document), synced);
  }

  /**
   * Saves a plan. The callback runs only once the session that signed it is durable too, because the plan is unusable
   * after a restart without it.
   */
  writePlan(plan: StoredPlan, synced: Synced): void {
    const { signed, planBytes, inputBytes } = plan;
    const bytes = encode({ signed, planBytes, inputBytes });
    this.#storage.writeFile(
      `plan-${plan.pointer.env}`,
      bytes,
      this.#afterSaved([rosterLog], synced),
    );
  }

  /** Returns a write callback that reports success only once these logs have saved all records issued so far. */
  #afterSaved(logs: readonly string[], synced: Synced): Synced {
    const needs = new Map(logs.map((log) => [log, this.#progressOf(log).issued]));
    return (error) => {
      if (error !== undefined) return synced(error);
      this.#waiting.push({ needs, synced });
      this.#notifyWaiting();
    };
  }

  writeAddresses(facts: readonly SignedBytes[], synced: Synced): void {
    this.#storage.writeFile(addressesFile, encode(facts), synced);
  }

  note(damage: Damage): void {
    this.#damages.push(damage);
  }

  #append(
    log: string,
    record: Uint8Array,
    options: { readonly isKept: boolean; readonly hasCopy?: boolean },
    synced: Synced,
  ): void {
    const progress = this.#progressOf(log);
    progress.issued++;
    this.#storage.append(log, record, (error) => {
      progress.answered++;
      if (error !== undefined && options.isKept) {
        progress.unsaved.push(record);
        if (progress.unsaved.length > unsavedMax) progress.unsaved.shift();
      }
      if (error === undefined && options.hasCopy !== false) this.#copy(log, record);
      synced(error);
      this.#notifyWaiting();
    });
  }

  #notifyWaiting(): void {
    const isWhole = (log: string, issued: number): boolean => {
      const { answered, unsaved, retrying } = this.#progressOf(log);
      return answered >= issued && unsaved.length === 0 && retrying === 0;
    };
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if ([...one.needs].every(([log, issued]) => isWhole(log, issued))) one.synced();
      else this.#waiting.push(one);
    }
  }

  #progressOf(log: string): LogProgress {
    if (!this.#progress.has(log))
      this.#progress.set(log, { issued: 0, answered: 0, unsaved: [], retrying: 0 });
    return this.#progress.get(log)!;
  }

  /**
   * Appends the record to the log's backup copy in the background. Until that finishes, only the main log has the
   * record.
   */
  #copy(log: string, record: Uint8Array): void {
    this.#append(copyNameOf(log), record, { isKept: true, hasCopy: false }, () => {});
  }

  #readLog(log: string): readonly Uint8Array[] {
    const { records, damage } = this.#storage.readLog(log);
    const copy = this.#storage.readLog(copyNameOf(log));
    const { all, missing, missingInCopy } = mergeLogs(records, copy.records);
    for (const record of missing)
      this.#append(log, record, { isKept: true, hasCopy: false }, () => {});
    for (const record of missingInCopy) this.#copy(log, record);
    const found = damage ?? (missing.length === 0 ? null : shortened(log));
    if (found !== null) {
      const detail = `${found.detail}; ${missing.length} records were restored from the backup copy`;
      this.#damages.push({ ...found, detail });
    }
    if (copy.damage !== null) this.#damages.push(copy.damage);
    return all;
  }

  #readFile(name: string): unknown {
    const { bytes, damage } = this.#storage.readFile(name);
    if (damage !== null) this.#damages.push(damage);
    return bytes === null ? null : decode(bytes);
  }
}

export function warnOnFailure(log: Log, event: string, values: object = {}): Synced {
  return (error) => {
    if (error !== undefined) log.warn(event, { ...values, error: error.message });
  };
}

function shortened(log: string): Damage {
  return { name: log, kind: 'missing', setAside: null, detail: 'records are missing' };
}

function summarizeEdits(entries: readonly Entry[]): string {
  if (entries.length === 0) return '';
  const named = entries.slice(0, namedEditsMax).map((entry) => entry.message);
  return ` (${named.join('; ')}${entries.length > named.length ? '; and more' : ''})`;
}

function encodeEntry(entry: Entry): Uint8Array {
  const { signed, changeHash, deps, startOp, opCount } = entry;
  return encode({ v: 1, s: signed, c: changeHash, d: deps, o: startOp, n: opCount });
}

function decodeEntry(record: Uint8Array, hashOf: (payload: Uint8Array) => Hash): Entry | null {
  const value = decode(record) as Partial<Record<'s' | 'c' | 'd' | 'o' | 'n', unknown>> | null;
  if (!(value?.s instanceof Uint8Array) || typeof value.c !== 'string' || !Array.isArray(value.d))
    return null;
  const opened = openAs('envelope', value.s);
  if (opened === null) return null;
  return entryOf(opened, hashOf(opened.payload), {
    changeHash: value.c as Hash,
    deps: value.d as Hash[],
    startOp: Number(value.o),
    opCount: Number(value.n),
  });
}

/** Converts a document name such as 'env/prod' to a valid file name. */
function fileName(doc: DocName): string {
  return doc.replaceAll('/', '-');
}
