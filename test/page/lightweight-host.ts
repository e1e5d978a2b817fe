/**
 * A lightweight simulated host. It responds to probes, publishes status facts and forwards gossip, but stores no
 * documents and computes no plans. One process cannot run 100 full nodes in real time, but it can run 3 full nodes and
 * 97 of these.
 */
import { hex } from '../../crdt/ids.ts';
import type { ClusterId, NodeId } from '../../crdt/ids.ts';
import {
  instancesTopic,
  type InstanceFact,
  type InstancesFact,
} from '../../crdt/facts/instances-fact.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { leaseFactOf, leaseTopic } from '../../daemon/exclusive/facts.ts';
import { Membership } from '../../daemon/membership/membership.ts';
import type { Timer } from '../../daemon/base/ports.ts';
import { Facts } from '../../daemon/replication/facts.ts';
import { decodeMessage, encodeMessage } from '../../daemon/replication/wire.ts';
import type { Message } from '../../daemon/replication/wire.ts';
import type { KitHost } from '../cluster-kit.ts';
import type { SimNode, SimPorts } from '../sim/world.ts';
import { guardPort, hostFactOf, inventoryOf } from './facts.ts';
import type { PageGuards } from './guards.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { inventoryTopic } from '../../crdt/facts/inventory-fact.ts';

const apiPort = 8443;

export interface LightweightHostOptions {
  readonly ports: SimPorts;
  readonly clusterId: ClusterId;
  readonly host: KitHost;
  readonly index: number;
  readonly members: readonly NodeId[];
  /** The full nodes, which are the only ones that receive status facts. */
  readonly whole: ReadonlySet<NodeId>;
  readonly guards: PageGuards;
}

/** The hashes of messages that a lightweight host has already forwarded, so that the others do not forward them again. */
const passedOn = new Set<string>();
const passedOnMax = 1_000;

function isNew(frame: Uint8Array): boolean {
  const name = hex(systemCrypto.sha256(frame));
  if (passedOn.has(name)) return false;
  passedOn.add(name);
  const [oldest] = passedOn;
  if (passedOn.size > passedOnMax && oldest !== undefined) passedOn.delete(oldest);
  return true;
}

export class LightweightHost implements SimNode {
  readonly host: KitHost;
  readonly #options: LightweightHostOptions;
  readonly #facts: Facts;
  readonly #membership: Membership;
  #timer: Timer | null = null;

  constructor(options: LightweightHostOptions) {
    this.#options = options;
    this.host = options.host;
    const { ports, clusterId, host } = options;
    this.#facts = new Facts({
      clusterId,
      self: host.node,
      keys: host.keys,
      incarnation: 1,
      crypto: systemCrypto,
      config: defaultConfig,
    });
    this.#membership = new Membership({
      self: host.node,
      config: defaultConfig,
      random: ports.random,
      log: ports.log,
      incarnation: 1,
      send: (to, body) => this.#send(to, { t: 'swim', b: body }),
      onChange: () => undefined,
    });
  }

  start(): void {
    const { ports, members, host, index } = this.#options;
    ports.network.onFrame((from, frame) => this.#onFrame(from, frame));
    ports.network.onPeer((peer, isConnected) => {
      this.#membership.onConnection(peer, isConnected, this.#nowMs());
      if (isConnected) this.#tellAll(peer);
      this.#rearm();
    });
    this.#membership.setRoster(members, this.#nowMs());
    this.publish(hostTopic, hostFactOf(index, { name: host.name, apiPort, plan: null }));
    this.publish(inventoryTopic, inventoryOf(index));
    this.publishLeases();
    this.#rearm();
  }

  publishLeases(): void {
    const { guards, host } = this.#options;
    this.publish(leaseTopic, leaseFactOf(guards.status(host.host), guardPort, host.host, []));
  }

  say(instances: readonly InstanceFact[], wallMs: number): void {
    const fact: InstancesFact = { engine: { state: 'ok' }, instances, atMs: wallMs };
    this.publish(instancesTopic, fact);
  }

  publish(topic: string, value: unknown): void {
    const now = { monotonicMs: this.#nowMs(), wallMs: this.#options.ports.clock.wallMs() };
    const fact = this.#facts.publish(topic, value, now);
    if (fact === null || fact === 'too-large') return;
    for (const peer of this.#options.whole) this.#send(peer, { t: 'push', f: [[fact.signed, 0]] });
  }

  #tellAll(peer: NodeId): void {
    if (!this.#options.whole.has(peer)) return;
    const facts = this.#facts.missingFrom({});
    this.#send(peer, { t: 'push', f: facts.map(({ signed }) => [signed, 0] as const) });
  }

  #onFrame(from: NodeId, frame: Uint8Array): void {
    const { clusterId, ports, whole } = this.#options;
    const message = decodeMessage(clusterId, frame);
    if ('rejected' in message) return;
    if (message.t === 'swim') {
      this.#membership.onFrame(from, message.b, this.#nowMs());
      this.#rearm();
      return;
    }
    this.#membership.heard(from, this.#nowMs());
    // Echo the peer's own state during anti-entropy, so that this host needs no state of its own.
    if (message.t === 'sum') this.#send(from, { ...message, ask: false });
    if (message.t === 'det' && !message.back) this.#send(from, { ...message, back: true });
    if (message.t === 'push' && isNew(frame))
      for (const peer of whole) if (peer !== from) ports.network.send(peer, frame);
  }

  #send(to: NodeId, message: Message): void {
    const { ports, clusterId } = this.#options;
    ports.network.send(to, encodeMessage(clusterId, message));
  }

  #rearm(): void {
    const { clock } = this.#options.ports;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(this.#membership.nextDeadlineMs() - this.#nowMs(), () => {
      this.#membership.tick(this.#nowMs());
      this.#rearm();
    });
  }

  #nowMs(): number {
    return this.#options.ports.clock.monotonicMs();
  }
}
