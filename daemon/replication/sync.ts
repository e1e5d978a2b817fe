/**
 * Replicates records between hosts. Gossip is a best-effort fast path, and a periodic comparison of state
 * (anti-entropy) guarantees delivery.
 *
 * A new record is pushed immediately to a few peers, which forward it if it is new to them. Lost records are found by
 * comparing hashes of the state (digests), on connect and every few seconds with one random peer. If the digests
 * differ, both sides list their records by category and push what the other is missing. This exchange alone can rebuild
 * all state, in this order: membership records, cluster document, other documents, host status, plans.
 *
 * Differences from textbook push-pull gossip: known records are not rebroadcast, exchanges are limited in size and
 * continue while `more` is set, and digests are exact (a hash over versions) instead of probabilistic, since a cluster
 * has thousands of records, not millions.
 */
import { compareText, encode } from '../../crdt/codec.ts';
import { hex, type ClusterId, type Hash, type NodeId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import type { Config } from '../base/config.ts';
import type { Crypto, Network, Random } from '../base/ports.ts';
import type { ChainHeads, Entry } from './chain-entry.ts';
import type { Documents } from './documents.ts';
import type { Facts, StoredFact } from './facts.ts';
import type { Plans } from './plans/plans.ts';
import type { Roster } from './access/roster.ts';
import { encodeMessage } from './wire.ts';
import type { DetailMessage, Message, PushMessage, SummaryMessage } from './wire.ts';
import { packHashes, unpackHashes } from './access/authorization.ts';
import { ownEntry } from './own-entry.ts';
import { idleScale } from '../base/idle-scale.ts';
import { storageTopic, storageEpochsTopic } from '../../crdt/facts/storage-fact.ts';

/**
 * The minimum interval between polls of a peer while an operator waits for a change to be replicated. Polling faster
 * would only add traffic.
 */
const askIntervalMs = 100;
/** How long a request for a part of a plan is not repeated, because its answer is probably on the way. */
const wantIntervalMs = 250;
/**
 * The maximum size of the records in one message to a peer, which the receiver applies in a single step. Larger sets of
 * records are split across several messages.
 */
const pushBytesMax = 64 << 10;
const pushFramesMax = 64;
const rumorBytesMax = 512 << 10;
/** How long the state hashes that a peer last reported are considered current. */
const summaryFreshMs = 60_000;
/**
 * In a large cluster, a host starts at most this many comparisons with new peers per round, and follows up on as many
 * differences. Otherwise, every peer would send the whole state to a host that connects.
 */
const exchangesPerRoundMax = 4;
/**
 * In a large cluster, a host spreads these large and often changing facts at most once in this many milliseconds per
 * member, because their total cost grows with the square of the cluster's size. At most `pacedMembersMax` count.
 */
const paceMsPerMember = new Map<string, number>([
  [storageTopic, 15],
  [storageEpochsTopic, 100],
]);
const pacedMembersMax = 100;

export interface SyncOptions {
  readonly clusterId: ClusterId;
  readonly config: Config;
  readonly network: Network;
  readonly random: Random;
  readonly crypto: Crypto;
  readonly roster: Roster;
  readonly documents: Documents;
  readonly facts: Facts;
  readonly plans: Plans;
  /** Applies the records that a peer pushed, and returns the new ones for forwarding. */
  take(from: NodeId, push: PushMessage): Rumor;
}

/** New records to gossip to peers. */
export interface Rumor {
  readonly r?: readonly SignedBytes[];
  readonly e?: readonly Entry[];
  readonly f?: readonly StoredFact[];
  readonly p?: readonly SignedBytes[];
}

export class Sync {
  readonly #options: SyncOptions;
  /** The document hashes that each peer last reported. They show which peers have received an edit, without polling. */
  readonly #summaries = new Map<NodeId, { docs: SummaryMessage['d']; atMs: number }>();
  readonly #askedMs = new Map<NodeId, number>();
  readonly #wantedMs = new Map<string, number>();
  #sortedPeers: readonly NodeId[] | null = null;
  #nextRoundMs = 0;
  #rounds = 0;
  readonly #factsToRelay: StoredFact[] = [];
  #nextRelayMs = 0;
  /** When each paced topic may be spread again, and this host's fact that waits for that. */
  readonly #paced = new Map<string, { readonly atMs: number; waiting?: StoredFact }>();
  #thisRound = { greeted: 0, followedUp: 0 };

  constructor(options: SyncOptions) {
    this.#options = options;
  }

  get isLarge(): boolean {
    return this.#options.roster.members().size - 1 > this.#options.config.floodPeersMax;
  }

  /** Starts the periodic state comparison with a random peer if it is due, and returns when to call again. */
  tick(nowMs: number): number {
    this.#relayFacts(nowMs);
    for (const { waiting } of this.#paced.values()) if (waiting) this.spreadOwn(waiting, nowMs);
    if (nowMs >= this.#nextRoundMs) {
      this.#thisRound = { greeted: 0, followedUp: 0 };
      const peers = this.#options.network.connected().toSorted(compareText);
      const peer = peers[Math.floor(this.#options.random.next() * peers.length)];
      // A comparison that finds a difference lists the status records of every host.
      const isDue = ++this.#rounds % Math.floor(idleScale(peers.length)) === 0;
      if (peer !== undefined && isDue) this.#compareWith(peer);
      this.#askForPlanBlobs(peers, nowMs);
      const jitter = 0.75 + 0.5 * this.#options.random.next();
      this.#nextRoundMs = nowMs + this.#options.config.syncIntervalMs * jitter;
    }
    return this.nextDeadlineMs();
  }

  nextDeadlineMs(): number {
    return Math.min(
      this.#nextRoundMs,
      this.#factsToRelay.length > 0 ? this.#nextRelayMs : Infinity,
      ...this.#paced.values().map(({ atMs, waiting }) => (waiting ? atMs : Infinity)),
    );
  }

  /** Gossips a fact that this host has published. */
  spreadOwn(fact: StoredFact, nowMs: number): void {
    const { topic } = fact.record;
    const paced = this.#paced.get(topic);
    if (paced !== undefined && nowMs < paced.atMs) {
      paced.waiting = fact;
      return;
    }
    const members = Math.min(pacedMembersMax, this.#options.roster.members().size);
    const paceMs = this.isLarge ? members * (paceMsPerMember.get(topic) ?? 0) : 0;
    if (paceMs > 0) this.#paced.set(topic, { atMs: nowMs + paceMs });
    else this.#paced.delete(topic);
    this.spread({ f: [fact] }, nowMs, null);
  }

  #relayFacts(nowMs: number): void {
    if (this.#factsToRelay.length === 0 || nowMs < this.#nextRelayMs) return;
    this.#nextRelayMs = nowMs + this.#options.config.relayIntervalMs;
    const packer = new Packer((push) => {
      const frame = encodeMessage(this.#options.clusterId, push);
      for (const peer of this.#targets(null)) this.#options.network.send(peer, frame);
    });
    for (const fact of this.#factsToRelay.splice(0))
      if (this.#options.facts.stored(fact.owner, fact.record.topic) === fact)
        packer.add('f', aged(fact, nowMs));
    packer.flush();
  }

  onPeer(peer: NodeId, isConnected: boolean): void {
    this.#sortedPeers = null;
    if (isConnected) {
      if (!this.isLarge || this.#thisRound.greeted++ < exchangesPerRoundMax)
        this.#compareWith(peer);
      return;
    }
    this.#summaries.delete(peer);
    this.#askedMs.delete(peer);
  }

  /** Gossips new records to peers other than `except`. */
  spread(rumor: Rumor, nowMs: number, except: NodeId | null): void {
    const push: PushMessage = {
      t: 'push',
      ...(rumor.r?.length ? { r: rumor.r } : {}),
      ...(rumor.e?.length ? { e: rumor.e.map((entry) => entry.signed) } : {}),
      ...(rumor.f?.length ? { f: rumor.f.map((fact) => aged(fact, nowMs)) } : {}),
      ...(rumor.p?.length ? { p: rumor.p } : {}),
    };
    if (Object.keys(push).length === 1) return;
    const frame = encodeMessage(this.#options.clusterId, push);
    // If the records are too large for one message, send only the state hashes. The peer will notice the difference and
    // fetch the records in pieces.
    const targets = this.#targets(except);
    if (frame.length > rumorBytesMax) for (const peer of targets) this.#send(peer, this.summary());
    else for (const peer of targets) this.#options.network.send(peer, frame);
  }

  onMessage(from: NodeId, message: Exclude<Message, { t: 'swim' }>, nowMs: number): void {
    switch (message.t) {
      case 'push': {
        const news = this.#options.take(from, message);
        if (this.isLarge) this.#factsToRelay.push(...(news.f ?? []));
        this.spread(this.isLarge ? { ...news, f: [] } : news, nowMs, from);
        this.#relayFacts(nowMs);
        // Ask for more only if this batch contained new records. Otherwise the peer would resend the same records in an
        // endless loop; the next periodic sync is soon enough.
        if (message.more === true && hasNews(news)) this.#send(from, this.summary());
        // A peer that announces a plan has it, even if it did not when it was last asked.
        if (message.p?.length) this.#wantedMs.clear();
        this.#askForPlanBlobs([from], nowMs);
        return;
      }
      case 'sum':
        this.#onSummary(from, message, nowMs);
        return;
      case 'det':
        this.#onDetail(from, message, nowMs);
        return;
      case 'want': {
        const part = this.#options.plans.part(message.h, message.o);
        if (part !== null)
          this.#send(from, { t: 'part', h: message.h, o: message.o, n: part.total, b: part.bytes });
        return;
      }
      case 'part': {
        const outcome = this.#options.plans.takePart(message.h, message.o, message.n, message.b);
        if (outcome === 'waiting-for-blobs') this.#askForPlanBlobs([from], nowMs);
        if (outcome === 'adopted' || outcome === 'refused') this.#options.take(from, { t: 'push' });
        return;
      }
    }
  }

  /**
   * Whether the peer has the same version of a document as this host, or null if the peer has not reported its state
   * recently.
   */
  hasDocument(peer: NodeId, doc: string, nowMs: number): boolean | null {
    const summary = this.#summaries.get(peer);
    if (summary === undefined || nowMs - summary.atMs > summaryFreshMs) return null;
    const { documents, crypto } = this.#options;
    return summary.docs[doc] === digestOf(documents.chainHeads(doc), crypto);
  }

  /** Polls these peers for their state (for `--wait`), each at most once per `askIntervalMs`. */
  ask(peers: readonly NodeId[], nowMs: number): void {
    for (const peer of peers) {
      if (nowMs - (this.#askedMs.get(peer) ?? -Infinity) < askIntervalMs) continue;
      this.#askedMs.set(peer, nowMs);
      this.#send(peer, { ...this.summary(), ask: true });
    }
  }

  push(peer: NodeId, entries: readonly Entry[]): void {
    this.#send(peer, { t: 'push', e: entries.map(({ signed }) => signed) });
  }

  summary(): SummaryMessage {
    const { roster, documents, facts, plans } = this.#options;
    const docs: Record<string, Hash> = {};
    for (const doc of documents.names()) {
      const heads = documents.chainHeads(doc);
      // Omit documents without edits, which exist only because something on this host looked them up.
      if (Object.keys(heads).length > 0) docs[doc] = digestOf(heads, this.#options.crypto);
    }
    return { t: 'sum', r: roster.digest(), d: docs, f: facts.digest(), p: plans.heads() };
  }

  // ---- Responses ----------------------------------------------------------------------------------------------

  #onSummary(from: NodeId, theirs: SummaryMessage, nowMs: number): void {
    this.#summaries.set(from, { docs: theirs.d, atMs: nowMs });
    // If the sender asked for this host's state hashes, send them even if they match its own.
    if (theirs.ask === true) this.#send(from, this.summary());
    if (this.isLarge && this.#thisRound.followedUp >= exchangesPerRoundMax) return;
    const mine = this.summary();
    const names = [...new Set([...Object.keys(theirs.d), ...Object.keys(mine.d)])].slice(0, 64);
    const docs = names.filter((doc) => theirs.d[doc] !== mine.d[doc]);
    const r = theirs.r !== mine.r;
    const f = theirs.f !== mine.f;
    const p = encode(theirs.p).join() !== encode(mine.p).join();
    const d = docs.length === 0 ? null : docs;
    if (!r && !f && !p && d === null) return;
    this.#thisRound.followedUp++;
    this.#sendDetail(from, false, { r, d, f, p });
  }

  /** Pushes the records that the sender is missing, and requests those that this host is missing. */
  #onDetail(from: NodeId, theirs: DetailMessage, nowMs: number): void {
    const { roster, documents, facts, plans } = this.#options;
    const packer = new Packer((push) => this.#send(from, push));
    if (theirs.r !== undefined) {
      const known = unpackHashes(theirs.r);
      for (const [hash, signed] of roster.records())
        if (!known.has(hash.slice(0, 16))) packer.add('r', signed);
    }
    for (const [doc, heads] of Object.entries(theirs.d ?? {}).toSorted(clusterFirst)) {
      for (const entry of documents.missingFrom(doc, heads, 10_000)) packer.add('e', entry.signed);
    }
    if (theirs.f !== undefined) {
      facts.forgetEchoes(theirs.f);
      for (const fact of facts.missingFrom(theirs.f)) packer.add('f', aged(fact, nowMs));
    }
    if (theirs.p !== undefined) {
      for (const env of plans.environments()) {
        const plan = plans.current(env);
        if (plan !== null && ownEntry(theirs.p, env) !== plan.hash) packer.add('p', plan.signed);
      }
    }
    packer.flush();
    if (theirs.back) return;
    this.#sendDetail(from, true, {
      r: theirs.r !== undefined,
      d: theirs.d === undefined ? null : Object.keys(theirs.d).slice(0, 64),
      f: theirs.f !== undefined,
      p: theirs.p !== undefined,
    });
  }

  /** Lists this host's records in the categories that differ, so that the peer can push the missing ones. */
  #sendDetail(
    peer: NodeId,
    back: boolean,
    differs: { r: boolean; d: readonly string[] | null; f: boolean; p: boolean },
  ): void {
    const { roster, documents, facts, plans } = this.#options;
    const chains = differs.d?.map((doc) => [doc, documents.chainHeads(doc)] as const);
    this.#send(peer, {
      t: 'det',
      back,
      ...(differs.r ? { r: packHashes([...roster.records().keys()]) } : {}),
      ...(chains === undefined ? {} : { d: Object.fromEntries(chains) }),
      ...(differs.f ? { f: facts.versions() } : {}),
      ...(differs.p ? { p: plans.heads() } : {}),
    });
  }

  #askForPlanBlobs(peers: readonly NodeId[], nowMs: number): void {
    for (const [key, atMs] of this.#wantedMs)
      if (nowMs - atMs >= wantIntervalMs) this.#wantedMs.delete(key);
    for (const want of this.#options.plans.wanted()) {
      const peer = peers[Math.floor(this.#options.random.next() * peers.length)];
      const key = `${peer} ${want.hash} ${want.offset}`;
      if (peer === undefined || this.#wantedMs.has(key)) continue;
      this.#wantedMs.set(key, nowMs);
      this.#send(peer, { t: 'want', h: want.hash, o: want.offset });
    }
  }

  /**
   * Selects the peers to gossip a new record to. In a small cluster, the originator sends to every peer, and receivers
   * still forward to a few in case the originator cannot reach them all. In a larger cluster, each host sends to a few
   * random peers and to the peer with the next higher ID, so that no host is missed for long.
   */
  #targets(except: NodeId | null): readonly NodeId[] {
    const { network, config, random } = this.#options;
    this.#sortedPeers ??= network.connected().toSorted(compareText);
    const peers =
      except === null ? this.#sortedPeers : this.#sortedPeers.filter((peer) => peer !== except);
    const isSmall = peers.length <= config.floodPeersMax;
    if (isSmall && except === null) return peers;
    const count = Math.min(isSmall ? config.relayFanout : config.rumorFanout, peers.length);
    const chosen = new Set<NodeId>();
    const next = peers.find((peer) => peer > this.#options.facts.self) ?? peers[0];
    if (next !== undefined) chosen.add(next);
    while (chosen.size < count) {
      const peer = peers[Math.floor(random.next() * peers.length)];
      if (peer !== undefined) chosen.add(peer);
    }
    return [...chosen];
  }

  /** Starts a state comparison. It covers only the active plan, so concurrently committed plans are sent along. */
  #compareWith(peer: NodeId): void {
    this.#send(peer, this.summary());
    const rivals = this.#options.plans.rivals();
    if (rivals.length > 0) this.#send(peer, { t: 'push', p: rivals });
  }

  #send(peer: NodeId, message: Message): void {
    this.#options.network.send(peer, encodeMessage(this.#options.clusterId, message));
  }
}

function hasNews(rumor: Rumor): boolean {
  return [rumor.r, rumor.e, rumor.f, rumor.p].some((plane) => (plane?.length ?? 0) > 0);
}

/**
 * Packs records into messages of limited size. If there are too many, the last message indicates that some were left
 * out.
 */
class Packer {
  readonly #send: (push: PushMessage) => void;
  #bytes = 0;
  #frames = 0;
  #push = emptyPush();

  constructor(send: (push: PushMessage) => void) {
    this.#send = send;
  }

  add(plane: 'r' | 'e' | 'p', item: SignedBytes): void;
  add(plane: 'f', item: readonly [SignedBytes, number]): void;
  add(plane: 'r' | 'e' | 'p' | 'f', item: SignedBytes | readonly [SignedBytes, number]): void {
    if (this.#frames >= pushFramesMax) return;
    const bytes = item instanceof Uint8Array ? item : item[0];
    if (this.#bytes > 0 && this.#bytes + bytes.length > pushBytesMax)
      this.#emit(this.#frames + 1 >= pushFramesMax);
    if (this.#frames >= pushFramesMax) return;
    (this.#push[plane] as unknown[]).push(item);
    this.#bytes += bytes.length;
  }

  flush(): void {
    if (this.#bytes > 0) this.#emit(false);
  }

  #emit(isMore: boolean): void {
    this.#send({ t: 'push', ...this.#push, ...(isMore ? { more: true } : {}) });
    this.#push = emptyPush();
    this.#bytes = 0;
    this.#frames++;
  }
}

function emptyPush(): Record<'r' | 'e' | 'p', SignedBytes[]> & { f: [SignedBytes, number][] } {
  return { r: [], e: [], f: [], p: [] };
}

function digestOf(heads: ChainHeads, crypto: Crypto): Hash {
  return hex(crypto.sha256(encode(heads))) as Hash;
}

function aged(fact: StoredFact, nowMs: number): [SignedBytes, number] {
  return [fact.signed, Math.max(0, Math.round(nowMs - fact.bornMs))];
}

function clusterFirst([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return Number(b === 'cluster') - Number(a === 'cluster') || compareText(a, b);
}
