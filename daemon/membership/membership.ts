/**
 * Detects which members are alive, using SWIM with the Lifeguard extensions. The code is synchronous and performs no
 * I/O. `daemon/docs/internals/membership.md` describes how it differs from the papers.
 *
 * In each probe interval, every node pings the member that it has not heard from for the longest time. A failed probe
 * makes the member a suspect, and this is gossiped. The suspect either refutes the suspicion by raising its incarnation
 * number (a version counter for its own status) or is eventually declared dead. Any authenticated message shows that
 * its sender is alive.
 *
 * Invariants:
 * 1. A member becomes 'dead' only after this node has suspected it. A single report from another node is never enough.
 * 2. Gossip with a lower incarnation is ignored. 'alive' overrides 'suspect', 'dead' and 'left' only with a higher
 *    incarnation.
 * 3. Only a member itself increments its incarnation, and it refutes every report that it is not alive.
 * 4. Time during which this node was starved of CPU does not count against any member.
 * 5. Nodes that are not cluster members are never listed, answered or gossiped about.
 *
 * This file handles scheduling and messages, `liveness-table.ts` the state transitions, and `prober.ts` the probes in
 * flight.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { Liveness } from '../../crdt/model.ts';
import type { Config } from '../base/config.ts';
import type { Log, Random } from '../base/ports.ts';
import { LivenessTable, claimAbout, isUnknown, type StatusChange } from './liveness-table.ts';
import { LocalHealth } from './health.ts';
import { isLive, nextToProbe, sample, type Member } from './member.ts';
import {
  parseBody,
  rumorsPerMessageMax,
  toBody,
  type Message,
  type Rumor,
  type SwimBody,
} from './messages.ts';
import { Prober, type ProbeMessage } from './prober.ts';
import { rumorSendsMax } from './rumors.ts';
import { compareText } from '../../crdt/codec.ts';

export type { StatusChange };

export interface MembershipOptions {
  readonly self: NodeId;
  readonly config: Config;
  readonly random: Random;
  readonly log: Log;
  /**
   * The initial SWIM incarnation number (the version of this node's status), 0 by default. If it increases with each
   * start, the node need not refute old reports that it is down.
   */
  readonly incarnation?: number;
  /** Sends a message to one member on a best-effort basis. The caller wraps the body in its own frame. */
  readonly send: (to: NodeId, body: SwimBody) => void;
  /** Called synchronously when a member's status changes. The callback may read from this object but must not modify it. */
  readonly onChange: (change: StatusChange) => void;
}

/** How often, and to how many members, new liveness updates are gossiped. Nothing is sent when there are none. */
const gossipIntervalMs = 200;
const gossipFanout = 3;
/** The maximum number of liveness updates piggybacked on one probe message. */
const piggybackMax = 6;
/** How often to send the full membership state (or a sample) to one member, in case a gossiped update was lost. */
const syncIntervalMs = 30_000;
/**
 * The most that one period of CPU starvation adds to this node's health score. A higher score slows down probing, and a
 * long stall should not do that for minutes afterward.
 */
const starvedHealthMax = 3;

export class Membership {
  /** These members are also probed in every round in which they were silent, however large the cluster is. */
  watched: ReadonlySet<NodeId> = new Set();
  readonly #options: MembershipOptions;
  readonly #health = new LocalHealth();
  readonly #table: LivenessTable;
  readonly #prober: Prober;
  #hasLeft = false;
  #roundDueMs = Number.POSITIVE_INFINITY;
  #syncDueMs = Number.POSITIVE_INFINITY;
  #gossipDueMs = Number.POSITIVE_INFINITY;
  #gossipedMs = Number.NEGATIVE_INFINITY;
  #nextDeadlineMs = Number.POSITIVE_INFINITY;

  constructor(options: MembershipOptions) {
    this.#options = options;
    const health = this.#health;
    this.#table = new LivenessTable({
      ...options,
      incarnation: options.incarnation ?? 0,
      health,
      probe: (member, nowMs) => this.#probe(member, nowMs),
    });
    this.#prober = new Prober({
      config: options.config,
      health,
      send: (to, message) => this.#sendProbe(to, message),
      helpers: (target) => this.#helpers(target),
      isConnected: (target) => this.#table.get(target)?.isConnected ?? false,
      onFailed: (target, nowMs) => this.#onProbeFailed(target, nowMs),
    });
  }

  /** This node's SWIM incarnation number, which increases each time it refutes a report that it is down. */
  get incarnation(): number {
    return this.#table.incarnation;
  }

  /** Sets the list of members, which may include this node. The first call starts the probe and sync timers. */
  setRoster(roster: Iterable<NodeId>, nowMs: number): void {
    const wanted = new Set(roster);
    wanted.delete(this.#options.self);
    for (const { id } of this.#table.members()) {
      if (wanted.has(id)) continue;
      this.#table.remove(id);
      this.#prober.forget(id);
    }
    for (const id of wanted) this.#table.add(id);
    if (this.#roundDueMs === Number.POSITIVE_INFINITY) {
      this.#roundDueMs = nowMs + this.#options.random.next() * this.#options.config.probeIntervalMs;
      this.#syncDueMs = nowMs + this.#options.random.next() * syncIntervalMs;
    }
    this.#updateDeadline(nowMs);
  }

  /** Handles the body of an incoming membership frame. The frame also shows that its sender is alive. */
  onFrame(from: NodeId, body: unknown, nowMs: number): void {
    const sender = this.#table.get(from);
    if (sender === undefined || this.#hasLeft) return;
    this.#noticeStarvation(nowMs);
    const message = parseBody(body);
    if (message === null) {
      this.#options.log.warn('membership.rejected', { from });
      return;
    }
    this.#markHeard(sender, nowMs);
    for (const rumor of message.r) this.#table.onRumor(rumor, from, nowMs);
    this.#onMessage(sender, message, nowMs);
    this.#updateDeadline(nowMs);
  }

  /** Records that an authenticated frame arrived from `node`, which shows that it was alive when it sent the frame. */
  heard(node: NodeId, nowMs: number): void {
    const member = this.#table.get(node);
    if (member === undefined || this.#hasLeft) return;
    this.#noticeStarvation(nowMs);
    this.#markHeard(member, nowMs);
    this.#updateDeadline(nowMs);
  }

  /**
   * Handles a connection opening or closing. A lost connection does not mean that the member is dead, but it triggers
   * an immediate probe.
   */
  onConnection(node: NodeId, isConnected: boolean, nowMs: number): void {
    const member = this.#table.get(node);
    if (member === undefined) return;
    member.isConnected = isConnected;
    member.connectingUntilMs = isConnected || isLive(member) ? nowMs : null;
    if (this.#hasLeft) return;
    this.#noticeStarvation(nowMs);
    if (isConnected && this.#isCrowded()) {
      this.#send(node, { k: 'sync', i: this.incarnation, r: this.#accusation(member) });
      if (member.status !== 'alive' && !isUnknown(member)) this.#probe(member, nowMs);
    } else if (isConnected) {
      this.#sendSync(member);
      this.#probe(member, nowMs);
    } else if (isLive(member)) {
      this.#prober.hurry(node, nowMs);
      this.#probe(member, nowMs);
    }
    this.#updateDeadline(nowMs);
  }

  /**
   * Runs all tasks that are due and returns the time of the next tick. Other methods may move that time earlier; see
   * `nextDeadlineMs`.
   */
  tick(nowMs: number): number {
    if (this.#hasLeft) return this.#nextDeadlineMs;
    this.#noticeStarvation(nowMs);
    this.#prober.tick(nowMs);
    this.#table.expireSuspects(nowMs);
    if (nowMs >= this.#roundDueMs) this.#startRound(nowMs);
    if (nowMs >= this.#gossipDueMs) this.#gossip(nowMs);
    if (nowMs >= this.#syncDueMs) this.#startSync(nowMs);
    this.#updateDeadline(nowMs);
    return this.#nextDeadlineMs;
  }

  /** Returns the monotonic time at which `tick` should next be called, or infinity if nothing is scheduled. */
  nextDeadlineMs(): number {
    return this.#nextDeadlineMs;
  }

  /** Returns a node's liveness. Unknown nodes and members that have never been heard from are 'dead'. */
  statusOf(node: NodeId): Liveness {
    if (node === this.#options.self) return this.#hasLeft ? 'left' : 'alive';
    return this.#table.get(node)?.status ?? 'dead';
  }

  /** Returns the monotonic time of the member's last frame, or null if none has arrived since the daemon started. */
  lastHeardMs(node: NodeId): number | null {
    return this.#table.get(node)?.lastHeardMs ?? null;
  }

  /** Returns the recent round-trip time to a member, or null if it has not been measured. */
  roundTripMs(node: NodeId): number | null {
    return this.#prober.roundTrips.of(node);
  }

  /** Lists all members except this node, sorted by ID. */
  list(): readonly Member[] {
    const copies = [...this.#table.members()].map((member) => ({ ...member }));
    return copies.toSorted((a, b) => compareText(a.id, b.id));
  }

  /**
   * Notifies the live members (a sample, in a large cluster) that this node is leaving, and then permanently stops
   * sending.
   */
  leave(nowMs: number): void {
    if (this.#hasLeft) return;
    this.#noticeStarvation(nowMs);
    const farewell = this.#table.leave();
    for (const { id } of this.#someReachable(rumorsPerMessageMax))
      this.#send(id, { k: 'gossip', r: [farewell] });
    this.#hasLeft = true;
    this.#prober.clear();
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY;
  }

  /** Whether so many members may connect at once that each only introduces itself, instead of listing the others. */
  #isCrowded(): boolean {
    return this.#table.size > rumorsPerMessageMax;
  }

  // ---- Messages ----

  #onMessage(sender: Member, message: Message, nowMs: number): void {
    switch (message.k) {
      case 'ping': {
        this.#table.onAlive(sender, message.i);
        const r = this.#piggyback(sender);
        this.#send(sender.id, { k: 'ack', q: message.q, i: this.incarnation, n: null, r });
        break;
      }
      case 'ack':
        this.#onAck(sender, message, nowMs);
        break;
      case 'ask':
        if (this.#table.get(message.n) !== undefined) this.#prober.onAsk(sender.id, message, nowMs);
        break;
      case 'nack':
        this.#prober.onNack(message.q);
        break;
      case 'sync':
        this.#table.onAlive(sender, message.i);
        break;
      case 'gossip':
        break;
    }
  }

  #onAck(sender: Member, message: Extract<Message, { k: 'ack' }>, nowMs: number): void {
    if (message.n === null) {
      this.#prober.roundTrips.answered(sender.id, message.q, nowMs);
      this.#table.onAlive(sender, message.i);
      this.#prober.onAck(sender.id, message);
      return;
    }
    const target = this.#table.get(message.n);
    if (target === undefined) return;
    this.#table.onAlive(target, message.i);
    this.#prober.onRelayedAck(target.id, message.q);
  }

  #markHeard(member: Member, nowMs: number): void {
    const quietMs = nowMs - (member.lastHeardMs ?? Number.NEGATIVE_INFINITY);
    member.lastHeardMs = nowMs;
    this.#prober.heard(member.id);
    // A member that is considered suspect, dead or gone has sent a message. Probe it so that it learns of that status
    // and can refute it, but not after every message.
    if (member.status === 'alive' || quietMs < this.#options.config.probeTimeoutMs) return;
    this.#probe(member, nowMs);
  }

  /**
   * Detects that this node's timers fired late. Missing responses may then simply be unread, so they must not count
   * against other members (invariant 4).
   */
  #noticeStarvation(nowMs: number): void {
    const lateMs = nowMs - this.#nextDeadlineMs;
    const { probeIntervalMs, probeTimeoutMs } = this.#options.config;
    if (lateMs < probeTimeoutMs) return;
    this.#options.log.info('membership.starved', { lateMs: Math.round(lateMs) });
    this.#prober.discardAfterStall(lateMs);
    this.#health.worsen(Math.min(starvedHealthMax, 1 + Math.floor(lateMs / probeIntervalMs)));
    this.#table.extendSuspicions(lateMs, nowMs);
    this.#roundDueMs = Math.max(this.#roundDueMs, nowMs);
    this.#gossipDueMs = Math.max(this.#gossipDueMs, nowMs);
    this.#syncDueMs = Math.max(this.#syncDueMs, nowMs);
    this.#updateDeadline(nowMs);
  }

  // ---- Probe and gossip rounds ----

  #startRound(nowMs: number): void {
    this.#roundDueMs = nowMs + this.#health.scaled(this.#options.config.probeIntervalMs);
    const next = nextToProbe(this.#table.members(), (id) => this.#prober.isProbing(id));
    if (next !== null) this.#probe(next, nowMs);
    const silentSinceMs = nowMs - 0.9 * this.#options.config.probeIntervalMs;
    for (const id of this.watched) {
      const member = this.#table.get(id);
      if (member?.status !== 'alive' || this.#prober.isProbing(id)) continue;
      if ((member.lastHeardMs ?? nowMs) < silentSinceMs) this.#probe(member, nowMs);
    }
  }

  #probe(member: Member, nowMs: number): void {
    member.lastProbedMs = nowMs;
    this.#prober.start(member.id, nowMs, member.status === 'alive');
  }

  #onProbeFailed(target: NodeId, nowMs: number): void {
    const member = this.#table.get(target);
    if (member === undefined || !isLive(member) || this.#mayBeConnecting(member, nowMs)) return;
    this.#options.log.debug('membership.probe-failed', {
      node: target,
      health: this.#health.score,
    });
    this.#table.accuse(member, nowMs);
    // Probe a suspect continuously to give it every chance to respond.
    this.#probe(member, nowMs);
  }

  /**
   * A member of a large cluster needs a while to connect to all others, and until then most helpers cannot reach it
   * either. Suspecting it is left to the nodes that are already connected to it.
   */
  #mayBeConnecting(member: Member, nowMs: number): boolean {
    const { floodPeersMax, probeTimeoutMs } = this.#options.config;
    if (this.#table.size <= floodPeersMax || member.status !== 'alive') return false;
    member.connectingUntilMs ??= nowMs + (this.#table.size * probeTimeoutMs) / 2;
    return nowMs < member.connectingUntilMs;
  }

  #helpers(target: NodeId): readonly NodeId[] {
    const candidates = this.#table
      .reachable()
      .filter(({ id, status }) => id !== target && status === 'alive');
    return sample(candidates, this.#options.config.indirectProbes, this.#options.random).map(
      ({ id }) => id,
    );
  }

  #gossip(nowMs: number): void {
    this.#gossipedMs = nowMs;
    this.#gossipDueMs = Number.POSITIVE_INFINITY;
    for (const member of this.#someReachable(gossipFanout)) {
      const r = this.#piggyback(member);
      if (r.length > 0) this.#send(member.id, { k: 'gossip', r });
    }
  }

  #startSync(nowMs: number): void {
    this.#syncDueMs = nowMs + syncIntervalMs;
    for (const member of this.#someReachable(1)) this.#sendSync(member);
  }

  #someReachable(count: number): readonly Member[] {
    return sample(this.#table.reachable(), count, this.#options.random);
  }

  // ---- Sending ----

  #sendSync(to: Member): void {
    const known = [...this.#table.members()].filter(
      (member) => member !== to && !isUnknown(member),
    );
    const sampled = sample(known, rumorsPerMessageMax, this.#options.random);
    this.#send(to.id, { k: 'sync', i: this.incarnation, r: sampled.map(claimAbout) });
  }

  #sendProbe(to: NodeId, message: ProbeMessage): void {
    const member = this.#table.get(to);
    if (member === undefined) return;
    const r = this.#piggyback(member);
    this.#send(
      to,
      message.k === 'ping' ? { ...message, i: this.incarnation, r } : { ...message, r },
    );
  }

  /**
   * Picks the liveness updates to attach to a message. A message to a member that is suspected of being down always
   * starts with that suspicion, so that the member can refute it quickly (Lifeguard's buddy system).
   */
  #piggyback(to: Member): Rumor[] {
    const sendsMax = rumorSendsMax(this.#table.size + 1);
    const rest = this.#table.rumours.take({ max: piggybackMax, except: to.id, sendsMax });
    return [...this.#accusation(to), ...rest];
  }

  #accusation(member: Member): Rumor[] {
    return member.status === 'alive' || isUnknown(member) ? [] : [claimAbout(member)];
  }

  #send(to: NodeId, message: Message): void {
    this.#options.send(to, toBody(message));
  }

  /**
   * Recomputes the time of the next scheduled task. A task that has just become due is scheduled for now, because
   * `#noticeStarvation` would mistake a time in the past for a stall of this process.
   */
  #updateDeadline(nowMs: number): void {
    if (this.#hasLeft) return;
    if (!this.#table.rumours.isEmpty && this.#gossipDueMs === Number.POSITIVE_INFINITY) {
      this.#gossipDueMs = Math.max(nowMs, this.#gossipedMs + gossipIntervalMs);
    }
    this.#nextDeadlineMs = Math.min(
      this.#roundDueMs,
      this.#syncDueMs,
      this.#gossipDueMs,
      this.#prober.nextDeadlineMs(),
      this.#table.nextDeadlineMs(),
    );
  }
}
