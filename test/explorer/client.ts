/** A client outside the cluster. It probes one project's database through every host, writes to it, and checks each reply. */
import type { Cluster, Reply } from './cluster.ts';
import { DataIdentity } from './data-identity.ts';
import { dataOf } from './edits.ts';
import type { Project } from './projects.ts';
import { Secret } from './secrets.ts';
import { Violation, type State } from './state.ts';
import { Writes } from './writes.ts';

const probeEveryMs = 250;

export class Client {
  readonly project: Project;
  readonly writes: Writes;
  readonly identity: DataIdentity;
  readonly secret: Secret;
  /** The first failed check. */
  violation: Violation | null = null;
  /** The last time at which the database did not respond, or had moved. */
  interruptedMs = 0;
  /** The last time at which the database responded. */
  servedMs = 0;
  isServed = false;
  lastReply: Reply | null = null;
  /** The hosts' wall clock at each acknowledged write. */
  readonly history: { readonly id: string; readonly atMs: number; readonly wallMs: number }[] = [];
  readonly #cluster: Cluster;
  readonly #state: State;
  #count = 0;
  #hadTwoWriters = false;
  #isStopped = false;
  #running: Promise<void> = Promise.resolve();

  constructor(cluster: Cluster, state: State, project: Project) {
    this.#cluster = cluster;
    this.#state = state;
    this.project = project;
    this.secret = new Secret(project.name);
    this.identity = new DataIdentity(project);
    this.writes = new Writes(project.name);
    this.writes.data = this.identity.data?.id ?? null;
  }

  start(): void {
    const run = async (): Promise<void> => {
      let writtenMs = this.#cluster.nowMs();
      while (!this.#isStopped) {
        const isDue = this.#cluster.nowMs() - writtenMs >= this.#state.writeEveryMs;
        if (await this.probe(isDue && this.#state.isWriting)) writtenMs = this.#cluster.nowMs();
        await this.#cluster.wait(probeEveryMs);
      }
    };
    this.#running = run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Sends a request through every member that is on. Returns whether a write was acknowledged. */
  async probe(isWrite: boolean): Promise<boolean> {
    const { acknowledged } = this.writes.counts;
    const members = this.#state.members(this.#state.envOf(this.project)).filter(({ isOn }) => isOn);
    const found = await Promise.all(members.map(({ name }) => this.#request(name, isWrite)));
    const replies = found.filter((reply) => reply !== null);
    // A database without data may run twice.
    const writers = replies.filter(({ edits = [] }) => dataOf(this.project, edits) !== null);
    const hosts = [...new Set(writers.map(({ host }) => host))];
    // Real requests take time, so a handover can fall between two of the same round.
    if (hosts.length > 1 && this.#hadTwoWriters)
      this.violation ??= new Violation(
        'Writes',
        `${this.project.name} runs on ${hosts.join(' and ')}`,
      );
    this.#hadTwoWriters = hosts.length > 1;
    const host = replies[0]?.host;
    this.isServed = host !== undefined;
    if (this.isServed) this.servedMs = this.#cluster.nowMs();
    if (host === undefined || host !== this.#state.primaries.get(this.project))
      this.interruptedMs = this.#cluster.nowMs();
    if (host !== undefined) this.#state.primaries.set(this.project, host);
    return this.writes.counts.acknowledged > acknowledged;
  }

  async #request(through: string, isWrite: boolean): Promise<Reply | null> {
    const id = isWrite ? `${this.project.name}-${++this.#count}` : null;
    const sentMs = this.#cluster.nowMs();
    const reply = await this.#cluster.request(through, this.project, id);
    if (reply === null) return null;
    this.lastReply = reply;
    try {
      this.identity.follow(reply.edits ?? [], reply.host);
      this.writes.data = this.identity.data?.id ?? null;
      this.writes.checkReply(reply, sentMs);
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.violation ??= error;
    }
    if (id !== null && reply.writes.includes(id)) {
      const atMs = this.#cluster.nowMs();
      this.writes.acknowledge({ id, host: reply.host, atMs });
      this.identity.noteWrite(atMs);
      this.history.push({ id, atMs, wallMs: this.#cluster.wallMs?.() ?? Date.now() });
    }
    return reply;
  }
}
