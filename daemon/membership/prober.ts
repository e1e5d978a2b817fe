/**
 * Tracks the probes in flight, both this node's and those that it relays for other nodes.
 *
 * A probe pings its target. After a timeout it pings again and asks helper nodes to do the same, and after a second
 * timeout it fails. Any frame from the target makes it succeed. A helper that cannot reach the target sends a nack,
 * which shows the requester that its own network works. Missing nacks worsen the requester's local health score.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { Config } from '../base/config.ts';
import { isLongStall, type LocalHealth } from './health.ts';
import { RoundTrips } from './round-trips.ts';

export type ProbeMessage =
  | { readonly k: 'ping'; readonly q: number }
  | { readonly k: 'ask'; readonly q: number; readonly n: NodeId }
  | { readonly k: 'nack'; readonly q: number }
  | { readonly k: 'ack'; readonly q: number; readonly n: NodeId; readonly i: number };

export interface ProberOptions {
  readonly config: Pick<Config, 'probeTimeoutMs'>;
  readonly health: LocalHealth;
  readonly send: (to: NodeId, message: ProbeMessage) => void;
  /** Returns randomly chosen live members that can probe `target` on this node's behalf. */
  readonly helpers: (target: NodeId) => readonly NodeId[];
  /**
   * Whether there is a connection to the target. Without one a direct ping cannot arrive, so helpers are asked
   * immediately.
   */
  readonly isConnected: (target: NodeId) => boolean;
  readonly onFailed: (target: NodeId, nowMs: number) => void;
}

interface Probe {
  readonly target: NodeId;
  readonly q: number;
  isIndirect: boolean;
  dueMs: number;
  asked: number;
  nacks: number;
  /** Whether the result affects this node's local health score. It does not if the target was already suspect or dead. */
  readonly affectsLocalHealth: boolean;
}

interface Relay {
  readonly asker: NodeId;
  readonly askerQ: number;
  readonly target: NodeId;
  readonly dueMs: number;
}

/** The maximum number of concurrent probes. Members that are skipped are probed in a later round. */
const probesMax = 64;
/**
 * The maximum number of concurrent probes on behalf of other nodes. Further requests are ignored, so the requester gets
 * no answer and rates its own health as worse.
 */
const relaysMax = 64;
/**
 * A probe on behalf of another node uses this fraction of the normal timeout, so that a failure report reaches the
 * requester before its own timeout.
 */
const relayShare = 0.8;

export class Prober {
  readonly #options: ProberOptions;
  readonly #probes = new Map<NodeId, Probe>();
  readonly #relays = new Map<number, Relay>();
  readonly roundTrips = new RoundTrips();
  #q = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
  }

  isProbing(target: NodeId): boolean {
    return this.#probes.has(target);
  }

  start(target: NodeId, nowMs: number, affectsLocalHealth: boolean): void {
    if (this.#probes.has(target) || this.#probes.size >= probesMax) return;
    const probe: Probe = {
      target,
      q: ++this.#q,
      isIndirect: false,
      dueMs: nowMs + this.#timeoutMs(),
      asked: 0,
      nacks: 0,
      affectsLocalHealth,
    };
    this.#probes.set(target, probe);
    if (!this.#options.isConnected(target)) return this.#goIndirect(probe, nowMs);
    this.roundTrips.sent(target, probe.q, nowMs);
    this.#options.send(target, { k: 'ping', q: probe.q });
  }

  /** Completes a probe successfully because a frame has arrived from its target. */
  heard(target: NodeId): void {
    const probe = this.#probes.get(target);
    if (probe === undefined) return;
    this.#probes.delete(target);
    if (probe.affectsLocalHealth) this.#options.health.improve();
  }

  /**
   * Switches to an indirect probe immediately, because the connection to `target` was lost and no direct response can
   * arrive.
   */
  hurry(target: NodeId, nowMs: number): void {
    const probe = this.#probes.get(target);
    if (probe !== undefined && !probe.isIndirect) this.#goIndirect(probe, nowMs);
  }

  forget(target: NodeId): void {
    this.#probes.delete(target);
    this.roundTrips.forget(target);
  }

  clear(): void {
    this.#probes.clear();
    this.#relays.clear();
  }

  /** Discards the probes whose results are meaningless because this node was starved of CPU for `lateMs`. */
  discardAfterStall(lateMs: number): void {
    if (isLongStall(lateMs, this.#timeoutMs())) this.#probes.clear();
    this.#relays.clear();
  }

  onAsk(asker: NodeId, request: { q: number; n: NodeId }, nowMs: number): void {
    if (this.#relays.size >= relaysMax) return;
    const q = ++this.#q;
    const dueMs = nowMs + this.#options.config.probeTimeoutMs * relayShare;
    this.#relays.set(q, { asker, askerQ: request.q, target: request.n, dueMs });
    this.#options.send(request.n, { k: 'ping', q });
  }

  /** Handles a direct response to a ping, and forwards it if the ping was sent for another node. */
  onAck(from: NodeId, answer: { q: number; i: number }): void {
    const relay = this.#relays.get(answer.q);
    if (relay === undefined || relay.target !== from) return;
    this.#relays.delete(answer.q);
    this.#options.send(relay.asker, { k: 'ack', q: relay.askerQ, n: from, i: answer.i });
  }

  onNack(q: number): void {
    for (const probe of this.#probes.values()) if (probe.q === q) probe.nacks++;
  }

  /** Handles a member's response that was forwarded by a node that probed it on this node's behalf. */
  onRelayedAck(target: NodeId, q: number): void {
    if (this.#probes.get(target)?.q === q) this.heard(target);
  }

  tick(nowMs: number): void {
    for (const [q, relay] of this.#relays) {
      if (relay.dueMs > nowMs) continue;
      this.#relays.delete(q);
      this.#options.send(relay.asker, { k: 'nack', q: relay.askerQ });
    }
    // A failed probe may be restarted immediately. The loop then visits it again, but skips it because it is not due
    // yet.
    for (const probe of this.#probes.values()) {
      if (probe.dueMs > nowMs) continue;
      if (probe.isIndirect) this.#fail(probe, nowMs);
      else this.#goIndirect(probe, nowMs);
    }
  }

  nextDeadlineMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const probe of this.#probes.values()) nextMs = Math.min(nextMs, probe.dueMs);
    for (const relay of this.#relays.values()) nextMs = Math.min(nextMs, relay.dueMs);
    return nextMs;
  }

  #goIndirect(probe: Probe, nowMs: number): void {
    probe.isIndirect = true;
    if (this.#options.isConnected(probe.target))
      this.#options.send(probe.target, { k: 'ping', q: probe.q });
    for (const helper of this.#options.helpers(probe.target)) {
      probe.asked++;
      this.#options.send(helper, { k: 'ask', q: probe.q, n: probe.target });
    }
    probe.dueMs = nowMs + this.#timeoutMs();
  }

  #fail(probe: Probe, nowMs: number): void {
    this.#probes.delete(probe.target);
    if (probe.affectsLocalHealth) {
      const missing = probe.asked === 0 ? 1 : probe.asked - probe.nacks;
      this.#options.health.worsen(Math.max(0, missing));
    }
    this.#options.onFailed(probe.target, nowMs);
  }

  #timeoutMs(): number {
    return this.#options.health.scaled(this.#options.config.probeTimeoutMs);
  }
}
