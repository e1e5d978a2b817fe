/**
 * Stores facts, the signed status records that hosts publish about themselves. There is one per host and topic, with no
 * history, and the latest version wins.
 *
 * Only a host can write its own facts. A fact's age is sent with it and accumulates at each hop using local monotonic
 * clocks, so a dead host's facts expire everywhere without comparing wall clocks. An unchanged fact does not expire while
 * the same run of its owner keeps publishing other facts.
 *
 * Peers may send back facts from earlier runs of this daemon. These "echoes" are hidden but included in the hash that
 * hosts compare, so that otherwise identical hosts still agree. If an echo is newer than the current run's facts (for
 * example, after a disk restore reset the run counter), this run raises its counter (the incarnation) above the echo's,
 * since peers would otherwise ignore its updates.
 */
import { compareText, encode, equalBytes } from '../../crdt/codec.ts';
import { hex, type ClusterId, type Hash, type NodeId } from '../../crdt/ids.ts';
import { readFact, type Topic, defineFact } from '../../crdt/facts/topic.ts';
import { openAs, seal, signedBytes } from '../../crdt/records.ts';
import type { FactRecord, SignedBytes } from '../../crdt/records.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import type { Config } from '../base/config.ts';
import { invariant } from '../base/errors.ts';
import type { FactEntry } from '../node-api.ts';
import type { Crypto, KeyPair } from '../base/ports.ts';
import { ownEntry } from './own-entry.ts';
import { z } from 'zod';
import { storageTopic, isOnlyProgress } from '../../crdt/facts/storage-fact.ts';

/** The maximum number of topics under which one host may publish status records. Further topics are rejected. */
const topicsPerOwnerMax = 64;
/**
 * Matches valid topic names for status records. The pattern is strict because topics are also used as object keys,
 * where arbitrary strings would be unsafe.
 */
const topicPattern = /^[a-z0-9][a-z0-9/-]{0,63}$/;
/**
 * The highest daemon run counter (incarnation) accepted in a status record. Real values never reach it, and the limit
 * ensures that a host can always publish a higher one than before.
 */
const incarnationMax = 2 ** 48;

/** Only keeps a host's other facts from expiring. */
export const heartbeatTopic = defineFact('heartbeat', z.number());

export interface StoredFact {
  readonly signed: SignedBytes;
  readonly record: FactRecord;
  readonly owner: NodeId;
  /** Null if the fact is malformed. It is parsed on first use, because most facts are replaced without being read. */
  entry?: FactEntry | null;
  /** True if it differs from the fact that it replaced in nothing that affects what any host runs. */
  isOnlyReport?: boolean;
  /** When the status record was published, estimated on this host's monotonic clock. */
  readonly bornMs: number;
}

/**
 * The result of receiving a status record: the stored record if it was new, or otherwise the reason why it was not
 * stored.
 */
export type FactOutcome = StoredFact | 'known' | 'not-member' | 'rejected';

/** The version of a status record: the run counter of the daemon that published it, and a sequence number. */
export type FactVersion = readonly [number, number];

export class Facts {
  readonly #options: FactsOptions;
  readonly #byOwner = new Map<NodeId, Map<string, StoredFact>>();
  /**
   * The versions of the status records that this host published before the daemon restarted, for topics that it has not
   * published since.
   */
  readonly #echoes = new Map<string, FactVersion>();
  /** Recognizes a stored fact without decoding it. Gossip delivers each one several times. */
  readonly #byTail = new Map<number, SignedBytes>();
  /** May include owners whose facts have been dropped. */
  #sortedOwners: readonly NodeId[] | null = null;
  readonly #lists = new Map<string, readonly FactEntry[]>();
  /** The time of the last read, from which all entries compute their age. */
  #readMs = 0;
  #digest: Hash | null = null;
  #incarnation: number;
  #seq = 0;
  /** The number of status records from peers that were rejected as invalid, for metrics and tests. */
  rejected = 0;

  constructor(options: FactsOptions) {
    this.#options = options;
    this.#incarnation = options.incarnation;
  }

  get self(): NodeId {
    return this.#options.self;
  }

  /**
   * Publishes a status record about this host. Returns null if the value is unchanged, or 'too-large' if it exceeds
   * `factBytesMax`.
   */
  publish(
    topic: string,
    value: unknown,
    now: { monotonicMs: number; wallMs: number },
  ): StoredFact | 'too-large' | null {
    const { self, config } = this.#options;
    invariant(topicPattern.test(topic), `'${topic}' must be a valid topic name`);
    const mine = this.#byOwner.get(self)?.get(topic);
    if (mine !== undefined && isSameValue(mine.record.body, value)) return null;
    const fact = this.#sign(topic, value, Math.max(0, Math.round(now.wallMs)), now.monotonicMs);
    const isTooLarge =
      fact.signed.length > config.factBytesMax && encode(value).length > config.factBytesMax;
    if (isTooLarge) return 'too-large';
    this.#echoes.delete(topic);
    this.#store(fact);
    return fact;
  }

  #sign(topic: string, body: unknown, at: number, bornMs: number): StoredFact {
    const { self, keys, clusterId } = this.#options;
    const record: FactRecord = {
      kind: 'fact',
      v: 1,
      clusterId,
      owner: keys.publicKey,
      topic,
      incarnation: this.#incarnation,
      seq: ++this.#seq,
      at,
      body,
    };
    const signed = seal(record, (bytes) => keys.sign(bytes));
    return { signed, record, owner: self, bornMs };
  }

  /**
   * Accepts a status record from a peer. `ageMs` is the age that the sender reported; negative or non-finite ages count
   * as zero.
   */
  accept(
    signed: SignedBytes,
    ageMs: number,
    nowMs: number,
    isMember: (node: NodeId) => boolean,
  ): FactOutcome {
    const { config, clusterId, self } = this.#options;
    if (signed.length > config.factBytesMax + 1024) return this.#reject();
    const same = this.#byTail.get(tailOf(signed));
    if (same !== undefined && equalBytes(same, signed)) return 'known';
    const opened = openAs('fact', signed);
    if (opened === null || opened.record.clusterId !== clusterId) return this.#reject();
    const { record } = opened;
    if (!topicPattern.test(record.topic) || record.incarnation > incarnationMax)
      return this.#reject();
    const owner = hex(record.owner) as NodeId;
    if (!isMember(owner)) return 'not-member';
    const topics = this.#byOwner.get(owner);
    const known = topics?.get(record.topic);
    if (known !== undefined && !isNewer(versionOf(record), versionOf(known.record))) return 'known';
    const age = Number.isFinite(ageMs) && ageMs > 0 ? ageMs : 0;
    // Ignore expired status records. Hosts drop them at slightly different times and must not keep sending them back to
    // each other.
    if (this.#isExpired(owner, record, nowMs - age, nowMs)) return 'known';
    if (known === undefined && (topics?.size ?? 0) >= topicsPerOwnerMax) return this.#reject();
    if (!this.#options.crypto.verify(record.owner, signedBytes(opened.payload), opened.signature))
      return this.#reject();
    if (owner === self) return this.#acceptOwn(record);
    const stored: StoredFact = { signed, record, owner, bornMs: nowMs - age };
    this.#store(stored);
    return stored;
  }

  /** Handles a status record that this host published before the daemon restarted and that a peer has sent back. */
  #acceptOwn(record: FactRecord): FactOutcome {
    const mine = this.#byOwner.get(this.#options.self) ?? new Map<string, StoredFact>();
    const echo = this.#echoes.get(record.topic);
    if (echo !== undefined && !isNewer(versionOf(record), echo)) return 'known';
    if (!mine.has(record.topic) && mine.size + this.#echoes.size < topicsPerOwnerMax)
      this.#echoes.set(record.topic, versionOf(record));
    this.#digest = null;
    if (record.incarnation < this.#incarnation) return 'known';
    this.#incarnation = record.incarnation + 1;
    for (const { record: old, bornMs } of Array.from(mine.values()))
      this.#store(this.#sign(old.topic, old.body, old.at, bornMs));
    return 'known';
  }

  get<Fact>(topic: Topic<Fact>, owner: NodeId, nowMs: number): FactEntry<Fact> | null {
    this.#readMs = nowMs;
    const stored = this.#byOwner.get(owner)?.get(topic);
    if (stored === undefined) return null;
    if (stored.entry !== undefined) return stored.entry as FactEntry<Fact> | null;
    const value = readFact(topic, stored.record.body);
    const ageMs = (): number => Math.max(0, this.#readMs - stored.bornMs);
    return (stored.entry = value && {
      owner,
      topic,
      value,
      run: stored.record.incarnation,
      get ageMs() {
        return ageMs();
      },
    });
  }

  /** Returns the same array until a fact of the topic changes, so that callers can cache what they compute from it. */
  all<Fact>(topic: Topic<Fact>, nowMs: number): readonly FactEntry<Fact>[] {
    this.#readMs = nowMs;
    const known = this.#lists.get(topic) as readonly FactEntry<Fact>[] | undefined;
    if (known !== undefined) return known;
    this.#sortedOwners ??= [...this.#byOwner.keys()].toSorted(compareText);
    const entries = this.#sortedOwners
      .map((owner) => this.get(topic, owner, nowMs))
      .filter((entry) => entry !== null);
    this.#lists.set(topic, entries);
    return entries;
  }

  stored(owner: NodeId, topic: string): StoredFact | null {
    return this.#byOwner.get(owner)?.get(topic) ?? null;
  }

  /** Drops the status records of hosts that are no longer members, and records older than the retention period. */
  forget(nowMs: number, isMember: (node: NodeId) => boolean): void {
    for (const [owner, topics] of this.#byOwner) {
      if (owner === this.self) continue;
      for (const [topic, fact] of topics) {
        if (isMember(owner) && !this.#isExpired(owner, fact.record, fact.bornMs, nowMs)) continue;
        topics.delete(topic);
        this.#lists.delete(topic);
        this.#byTail.delete(tailOf(fact.signed));
        this.#digest = null;
      }
      if (topics.size === 0) this.#byOwner.delete(owner);
    }
  }

  #isExpired(owner: NodeId, { incarnation }: FactRecord, bornMs: number, nowMs: number): boolean {
    const oldest = nowMs - this.#options.config.deadFactRetentionMs;
    if (bornMs > oldest) return false;
    return ![...(this.#byOwner.get(owner)?.values() ?? [])].some(
      (other) => other.bornMs > oldest && other.record.incarnation === incarnation,
    );
  }

  /** Whether this host must publish something, because its facts would otherwise expire on other hosts. */
  isHeartbeatDue(nowMs: number): boolean {
    const own = [...(this.#byOwner.get(this.self)?.values() ?? [])];
    const dueMs = nowMs - this.#options.config.deadFactRetentionMs / 6;
    return own.length > 0 && own.every(({ bornMs }) => bornMs < dueMs);
  }

  versions(): Record<string, Record<string, FactVersion>> {
    const out: Record<string, Record<string, FactVersion>> = {};
    for (const [owner, topics] of this.#byOwner) {
      const mine: Record<string, FactVersion> = {};
      for (const [topic, fact] of topics) mine[topic] = versionOf(fact.record);
      out[owner] = mine;
    }
    if (this.#echoes.size > 0)
      out[this.self] = { ...Object.fromEntries(this.#echoes), ...out[this.self] };
    return out;
  }

  /**
   * Forgets status records from earlier runs of this daemon if a peer does not have them. Only their versions are
   * stored here, so they cannot be sent, and the two hosts would never appear to be in sync. Any host that still has
   * such a record will send it again.
   */
  forgetEchoes(theirs: Record<string, Record<string, FactVersion>>): void {
    const known = ownEntry(theirs, this.self);
    for (const [topic, echo] of this.#echoes) {
      const version = ownEntry(known, topic);
      if (version !== undefined && !isNewer(echo, version)) continue;
      this.#echoes.delete(topic);
      this.#digest = null;
    }
  }

  /** Returns the status records that a peer is missing or has older versions of, given the versions that it reported. */
  missingFrom(theirs: Record<string, Record<string, FactVersion>>): readonly StoredFact[] {
    const out: StoredFact[] = [];
    for (const [owner, topics] of this.#byOwner) {
      const known = ownEntry(theirs, owner);
      for (const [topic, fact] of topics) {
        const version = ownEntry(known, topic);
        if (version === undefined || isNewer(versionOf(fact.record), version)) out.push(fact);
      }
    }
    // An old fact is accepted only after a recent one of the same owner.
    return out.toSorted((a, b) => b.bornMs - a.bornMs);
  }

  digest(): Hash {
    this.#digest ??= hex(this.#options.crypto.sha256(encode(this.versions()))) as Hash;
    return this.#digest;
  }

  #store(fact: StoredFact): void {
    let topics = this.#byOwner.get(fact.owner);
    if (topics === undefined) {
      this.#byOwner.set(fact.owner, (topics = new Map()));
      this.#sortedOwners = null;
    }
    const replaced = topics.get(fact.record.topic);
    if (replaced !== undefined) this.#byTail.delete(tailOf(replaced.signed));
    this.#byTail.set(tailOf(fact.signed), fact.signed);
    topics.set(fact.record.topic, fact);
    this.#lists.delete(fact.record.topic);
    fact.isOnlyReport = isOnlyReport(fact.record, replaced?.record);
    this.#digest = null;
  }

  #reject(): FactOutcome {
    this.rejected++;
    return 'rejected';
  }
}

export interface FactsOptions {
  readonly clusterId: ClusterId;
  readonly self: NodeId;
  readonly keys: KeyPair;
  /** A number that increases each time the daemon starts. */
  readonly incarnation: number;
  readonly crypto: Crypto;
  readonly config: Config;
}

/** Topics that are only shown to users. */
const reportTopics = new Set(['events', 'audit', 'heartbeat', 'usage']);

function isOnlyReport(record: FactRecord, before: FactRecord | undefined): boolean {
  if (record.topic !== storageTopic) return reportTopics.has(record.topic);
  return record.incarnation === before?.incarnation && isOnlyProgress(before.body, record.body);
}

/** Returns three bytes of the signature, with which a record ends. */
function tailOf(signed: SignedBytes): number {
  return ((signed.at(-2) ?? 0) << 16) | ((signed.at(-3) ?? 0) << 8) | (signed.at(-4) ?? 0);
}

function isNewer([run, seq]: FactVersion, [otherRun, otherSeq]: FactVersion): boolean {
  return run > otherRun || (run === otherRun && seq > otherSeq);
}

function versionOf({ incarnation, seq }: FactRecord): FactVersion {
  return [incarnation, seq];
}
