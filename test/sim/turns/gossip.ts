/**
 * Replicates status facts and plans between minimal nodes, without signatures. The newest fact per owner and topic
 * wins, as does the highest plan. A frame contains only an index into a message table that all nodes share.
 */
import type { NodeId } from '../../../crdt/ids.ts';
import type { CommittedPlan, FactEntry } from '../../../daemon/node-api.ts';
import type { Network } from '../../../daemon/base/ports.ts';

interface VersionedFact extends FactEntry {
  readonly run: number;
  readonly number: number;
}

interface Message {
  readonly facts: readonly VersionedFact[];
  readonly plan: CommittedPlan | null;
}

export class MessageTable {
  readonly #messages: Message[] = [];

  frame(message: Message): Uint8Array {
    const number = this.#messages.push(message) - 1;
    return new Uint8Array(new Uint32Array([number]).buffer);
  }

  open(frame: Uint8Array): Message {
    return this.#messages[new Uint32Array(frame.slice().buffer)[0] ?? 0] as Message;
  }
}

export class Gossip {
  readonly #self: NodeId;
  readonly #run: number;
  readonly #network: Network;
  readonly #post: MessageTable;
  readonly #facts = new Map<string, VersionedFact>();
  #number = 0;
  plan: CommittedPlan | null;

  constructor(options: {
    readonly self: NodeId;
    readonly run: number;
    readonly network: Network;
    readonly post: MessageTable;
    readonly plan: CommittedPlan | null;
  }) {
    this.#self = options.self;
    this.#run = options.run;
    this.#network = options.network;
    this.#post = options.post;
    this.plan = options.plan;
  }

  facts(topic: string): readonly FactEntry[] {
    return [...this.#facts.values()].filter((entry) => entry.topic === topic);
  }

  publish(topic: string, value: unknown): void {
    const entry = { owner: this.#self, topic, value, ageMs: 0 };
    const fact = { ...entry, run: this.#run, number: ++this.#number };
    this.#facts.set(`${topic} ${this.#self}`, fact);
    this.#broadcast({ facts: [fact], plan: null });
  }

  commit(plan: CommittedPlan): void {
    if (!this.#take(plan)) return;
    this.#broadcast({ facts: [], plan });
  }

  /** Sends all facts and the plan to every peer, as a heartbeat and to make up for lost messages. */
  tellAll(): void {
    this.#broadcast({ facts: [...this.#facts.values()], plan: this.plan });
  }

  /** Applies a received frame and returns whether it contained anything new. */
  hear(frame: Uint8Array): boolean {
    const { facts, plan } = this.#post.open(frame);
    let isNews = plan !== null && this.#take(plan);
    for (const fact of facts) {
      const name = `${fact.topic} ${fact.owner}`;
      const known = this.#facts.get(name);
      const isNewer =
        known === undefined ||
        fact.run > known.run ||
        (fact.run === known.run && fact.number > known.number);
      if (fact.owner === this.#self || !isNewer) continue;
      this.#facts.set(name, fact);
      isNews = true;
    }
    return isNews;
  }

  #take(plan: CommittedPlan): boolean {
    const before = this.plan;
    const isHigher =
      before === null ||
      plan.pointer.seq > before.pointer.seq ||
      (plan.pointer.seq === before.pointer.seq && plan.pointerHash > before.pointerHash);
    if (isHigher) this.plan = plan;
    return isHigher;
  }

  #broadcast(message: Message): void {
    const frame = this.#post.frame(message);
    for (const peer of this.#network.connected()) this.#network.send(peer, frame);
  }
}
