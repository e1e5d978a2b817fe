/**
 * Publishes this host's status to the other members whenever it changes: its name, version, addresses and readiness.
 * `init` and `join` wait for the host to become ready.
 */
import { knownLevel } from '../../crdt/levels.ts';
import { type HostFact, hostTopic } from '../../crdt/facts/host-fact.ts';
import { localAddresses, type LocalAddress } from '../net/local-addresses.ts';
import type { NodeApi } from '../node-api.ts';
import type { Clock } from '../base/ports.ts';
import { hex, type NodeId } from '../../crdt/ids.ts';
import { openAs, type SignedBytes } from '../../crdt/records.ts';
import { readFact } from '../../crdt/facts/topic.ts';
import { Timers } from '../../plugins/timers.ts';

/** The daemon settings that determine how this host presents itself to the other members. */
export interface HostSettings {
  readonly version: string;
  /** The multiaddrs to listen on. */
  readonly listen: readonly string[];
  /** The address to advertise, or null to use the first usable address. */
  readonly advertise: string | null;
  readonly clock: Clock;
}

export interface LocalHostFactOptions extends HostSettings {
  readonly node: Pick<NodeApi, 'self' | 'hosts' | 'publishFact'>;
  readonly bootId: string;
  /** The address that this host advertised before the daemon started, or null if it never did. */
  readonly lastAddress: string | null;
  readonly peerPort: () => number;
  readonly apiPort: () => number;
}

/** The fields of this host's published status that other components supply. Omitted fields keep their values. */
export type HostState = Partial<
  Pick<HostFact, 'isLeaving' | 'keepsVote' | 'engine' | 'plan' | 'isBusy'>
>;

export class LocalHostFact {
  readonly #options: LocalHostFactOptions;
  readonly #ready = Promise.withResolvers<void>();
  readonly #drains = new Set<string>();
  #published: HostFact | null = null;
  #lastAddress: string;
  #isReady = false;
  #state: HostState = {};

  constructor(options: LocalHostFactOptions) {
    this.#options = options;
    this.#lastAddress = options.lastAddress ?? '127.0.0.1';
  }

  /** The status that this host most recently published, or null if it has not published one yet. */
  get published(): HostFact | null {
    return this.#published;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  hostName(): string {
    const { node } = this.#options;
    return node.hosts().find((host) => host.id === node.self.host)?.name ?? 'host';
  }

  advertise(): string {
    if (this.#options.advertise !== null) return this.#options.advertise;
    const listened = /^\/ip[46]\/([^/]+)\//.exec(this.#options.listen[0] ?? '')?.[1];
    if (listened !== undefined && listened !== '0.0.0.0' && listened !== '::') return listened;
    this.#lastAddress = addressToUse(this.#lastAddress, localAddresses());
    return this.#lastAddress;
  }

  /** Starts or ends a drain that the host decides on itself. It stays drained while any cause remains. */
  setDraining(cause: string, isDraining: boolean): void {
    if (this.#drains.has(cause) === isDraining) return;
    if (isDraining) this.#drains.add(cause);
    else this.#drains.delete(cause);
    this.publish();
  }

  publish(state: HostState = {}): void {
    this.#state = { ...this.#state, ...state };
    const { node, version, bootId, peerPort, apiPort } = this.#options;
    const fact: HostFact = {
      v: 1,
      name: this.hostName(),
      version,
      level: knownLevel,
      addresses: localAddresses().map((entry) => entry.address),
      advertise: this.advertise(),
      peerPort: peerPort(),
      apiPort: apiPort(),
      isReady: this.#isReady,
      isLeaving: this.#state.isLeaving ?? false,
      ...(this.#state.keepsVote === true && { keepsVote: true }),
      isDraining: this.#drains.size > 0,
      plansData: true,
      bootId,
      engine: this.#state.engine ?? 'absent',
      plan: this.#state.plan ?? null,
      isBusy: this.#state.isBusy ?? false,
    };
    this.#published = fact;
    node.publishFact(hostTopic, fact);
  }

  /**
   * Resolves once the plugins have inspected this host, or after `limitMs`. After a timeout, the host still becomes
   * ready later.
   */
  whenReady(limitMs: number): Promise<void> {
    return new Timers(this.#options.clock).within(limitMs, this.#ready.promise, () => undefined);
  }

  markReady(): void {
    if (this.#isReady) return;
    this.#isReady = true;
    this.#ready.resolve();
    this.publish();
  }
}

/**
 * Chooses the address to advertise. The current address is kept for as long as it exists, even if a VPN or another
 * interface adds more. An IPv6 address is used only until an IPv4 address, which supports port forwarding, appears.
 * With no address at all, the last one is kept because it will most likely return.
 */
export function addressToUse(last: string, local: readonly LocalAddress[]): string {
  const now = local.find(({ address }) => address === last);
  if (now?.family === 'ip4') return last;
  const best = local.find(({ family }) => family === 'ip4') ?? now ?? local[0];
  return best?.address ?? last;
}

/**
 * Returns the address that this host last advertised, or null if it never did. `facts` are the stored, signed status
 * records of this and other hosts. A machine that boots with its network cable unplugged has no usable address, but its
 * published ports must still be restored on the previous one.
 */
export function lastAddressOf(self: NodeId, facts: readonly SignedBytes[]): string | null {
  return new Map(storedHostFacts(facts)).get(self)?.advertise || null;
}

export function storedHostFacts(facts: readonly SignedBytes[]): readonly [NodeId, HostFact][] {
  return facts.flatMap((signed) => {
    const record = openAs('fact', signed)?.record;
    const fact = record && readFact(hostTopic, record.body);
    return fact ? [[hex(record.owner) as NodeId, fact]] : [];
  });
}
