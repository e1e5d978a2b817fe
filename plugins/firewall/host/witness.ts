/**
 * Lets other cluster members verify that a host's new firewall rules still admit them. A host with unconfirmed rules
 * names a few members in the status that it publishes. Each of them opens a new connection to the host and reports the
 * success in its own status.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { PluginContext } from '../../api.ts';
import { type FirewallPorts, firewallTopic } from './ports.ts';

const askedMax = 3;
/** The maximum number of other hosts whose new firewall rules this host tests at the same time. */
const answeredMax = 32;

export class Witness {
  readonly #context: PluginContext;
  readonly #ports: FirewallPorts;
  #trial: { readonly id: string; readonly asks: readonly HostId[] } | null = null;
  /** For each host that asked for a test connection and was reached, the ID of the rule change that was tested. */
  readonly #reached = new Map<HostId, string>();
  readonly #trying = new Set<HostId>();

  constructor(context: PluginContext, ports: FirewallPorts) {
    this.#context = context;
    this.#ports = ports;
  }

  /**
   * Asks other hosts to test this host's new rules by connecting to it. Call this once the rules are active, or with
   * null if none need testing. Safe to repeat, since more hosts may have come online.
   */
  ask(id: string | null): void {
    if (id === null && this.#trial === null) return;
    const { hostId } = this.#context.self;
    // Pick the members that follow this host in ID order, so that hosts do not all ask the same ones.
    const alive = this.#ports.peers().flatMap(({ host, isAlive }) => (isAlive ? [host] : []));
    const after = alive.filter((one) => one > hostId);
    const before = alive.filter((one) => one < hostId);
    const asks = [...after.toSorted(), ...before.toSorted()].slice(0, askedMax);
    this.#trial = id === null ? null : { id, asks };
    this.#publish();
  }

  /**
   * Whether another host has successfully connected since these new rules became active. Also true if there are no
   * other hosts.
   */
  isReached(id: string): boolean {
    const { hostId } = this.#context.self;
    if (this.#ports.peers().length === 0) return true;
    return this.#ports.said().some(({ fact }) => fact.reached[hostId] === id);
  }

  /** Connects to the hosts that have asked for a test. A failed connection is retried on the next call. */
  answer(): void {
    const asking = new Set<HostId>();
    for (const { host, fact } of this.#ports.said()) {
      if (fact.trial?.asks.includes(this.#context.self.hostId) !== true) continue;
      const { id } = fact.trial;
      if (asking.add(host).size > answeredMax) break;
      if (this.#reached.get(host) !== id && !this.#trying.has(host))
        this.#context.timers.once(() => this.#testConnection(host, id));
    }
    const over = [...this.#reached.keys()].filter((host) => !asking.has(host));
    for (const host of over) this.#reached.delete(host);
    if (over.length > 0) this.#publish();
  }

  async #testConnection(host: HostId, id: string): Promise<void> {
    this.#trying.add(host);
    const isReached = await this.#ports.knock(host);
    this.#trying.delete(host);
    if (!isReached) return;
    this.#reached.set(host, id);
    this.#publish();
  }

  #publish(): void {
    this.#context.publish(firewallTopic, {
      trial: this.#trial,
      reached: Object.fromEntries(this.#reached),
    });
  }
}
