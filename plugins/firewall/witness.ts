/**
 * Members show each other that new rules let them in. A host on trial names a few in its fact; each of those opens a new connection to
 * it, and says so in its own.
 */
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { PluginContext } from '../api.ts';
import type { FirewallPorts } from './ports.ts';

const askedMax = 3;
/** Trials of other hosts that are remembered, and so connections at one time. */
const answeredMax = 32;

export class Witness {
  readonly #context: PluginContext;
  readonly #ports: FirewallPorts;
  #trial: { readonly id: string; readonly asks: readonly HostId[] } | null = null;
  /** Trials under which this host got in, by host. */
  readonly #reached = new Map<HostId, string>();
  readonly #trying = new Set<HostId>();

  constructor(context: PluginContext, ports: FirewallPorts) {
    this.#context = context;
    this.#ports = ports;
  }

  /** After the rules of a trial are in force; null: there is none. Fine to repeat: other members may be alive by now. */
  ask(id: string | null): void {
    if (id === null && this.#trial === null) return;
    const { hostId } = this.#context.self;
    // Members after this one in the order of ids, so that not all hosts ask the same ones.
    const alive = this.#ports.peers().flatMap(({ host, isAlive }) => (isAlive ? [host] : []));
    const [after, before] = [
      alive.filter((one) => one > hostId),
      alive.filter((one) => one < hostId),
    ];
    const asks = [...after.toSorted(), ...before.toSorted()].slice(0, askedMax);
    this.#trial = id === null ? null : { id, asks };
    this.#publish();
  }

  /** True also where there is no other member. */
  isReached(id: string): boolean {
    const { hostId } = this.#context.self;
    if (this.#ports.peers().length === 0) return true;
    return this.#ports
      .said()
      .some(({ fact }) => fieldsOf(fieldsOf(fact)['reached'])[hostId] === id);
  }

  /** Tries the hosts that ask for it. One that is not reached is tried again at the next call. */
  answer(): void {
    const asking = new Set<HostId>();
    for (const { host, fact } of this.#ports.said()) {
      const { id, asks } = fieldsOf(fieldsOf(fact)['trial']);
      const isAsked = Array.isArray(asks) && asks.includes(this.#context.self.hostId);
      if (!isAsked || typeof id !== 'string' || !/^\w{1,32}$/.test(id)) continue;
      if (asking.add(host).size > answeredMax) break;
      if (this.#reached.get(host) !== id && !this.#trying.has(host)) void this.#try(host, id);
    }
    const over = [...this.#reached.keys()].filter((host) => !asking.has(host));
    for (const host of over) this.#reached.delete(host);
    if (over.length > 0) this.#publish();
  }

  async #try(host: HostId, id: string): Promise<void> {
    this.#trying.add(host);
    const isReached = await this.#ports.knock(host);
    this.#trying.delete(host);
    if (!isReached) return;
    this.#reached.set(host, id);
    this.#publish();
  }

  #publish(): void {
    this.#context.publish({ trial: this.#trial, reached: Object.fromEntries(this.#reached) });
  }
}
