/** What the steps and checks of one sequence share. */
import { observe } from './belongings.ts';
import { Client } from './client.ts';
import type { Cluster } from './cluster.ts';
import { Neighbors } from './neighbors.ts';
import { Operator } from './operator.ts';
import { rentedHost, type Setup } from './setup.ts';
import { State, Violation } from './state.ts';

export class Run {
  readonly cluster: Cluster;
  readonly state: State;
  readonly operator: Operator;
  readonly clients: readonly Client[];
  readonly neighbors: Neighbors;
  readonly print: (line: string) => void;
  /** The commands that run in the background. */
  readonly background = new Set<Promise<unknown>>();
  /** Until this time, an earlier step may still interrupt a service. */
  unsettledUntilMs = 0;
  /** The end of the last fault, repair or command. */
  changedMs = 0;

  constructor(cluster: Cluster, setup: Setup, print: (line: string) => void) {
    this.cluster = cluster;
    this.print = print;
    this.state = new State(setup, cluster.canJump);
    this.operator = new Operator(cluster, this.state, print);
    this.clients = setup.projects.map((project) => new Client(cluster, this.state, project));
    this.neighbors = new Neighbors(
      setup.projects.map(({ name }) => name),
      { nowMs: () => cluster.nowMs(), observe: (projects) => observe(this, projects) },
      setup.extras.includes('level9'),
    );
  }

  /** Waits, but throws as soon as a check has failed. */
  async wait(delayMs: number): Promise<void> {
    const untilMs = this.cluster.nowMs() + delayMs;
    do {
      await this.cluster.wait(Math.min(1_000, untilMs - this.cluster.nowMs()));
      await this.followProvider();
      this.throwIfFailed();
    } while (untilMs - this.cluster.nowMs() >= 1);
  }

  /** Notices that the cluster has rented or released its host, and runs the Rental check. */
  async followProvider(): Promise<void> {
    const host = this.state.host(rentedHost);
    if (host === undefined) return;
    const { isMember, hasNotes = false } = await this.cluster.readDisk(rentedHost);
    if (this.state.mustKeepNotes && !(isMember && hasNotes))
      throw new Violation('Rental', `${rentedHost} was released with the only copy of its data`);
    if (isMember === (host.isMember || host.isRemoved)) return;
    const faultless = { isRemoved: false, isDiskFull: false, isPluginBroken: false };
    Object.assign(host, { isMember, isOn: isMember, hasDaemon: isMember, ...faultless });
  }

  throwIfFailed(): void {
    const [crash] = this.cluster.crashes();
    if (crash !== undefined) throw new Violation('Crash', crash);
    for (const { violation } of this.clients) if (violation !== null) throw violation;
  }

  /** Notices hosts that have left, and returns the writes on the disks of the remaining members. */
  async readDisks(): Promise<readonly string[]> {
    await this.followProvider();
    const writes: string[] = [];
    for (const host of this.state.hosts.filter((one) => one.isMember || one.isRemoved)) {
      const disk = await this.cluster.readDisk(host.name);
      if (!disk.isMember) Object.assign(host, { isMember: false, isRemoved: false });
      if (host.isMember) writes.push(...disk.writes);
    }
    return writes;
  }

  /** Checks that the writes of every stopped service are on a member's disk. */
  async checkDisks(): Promise<void> {
    if (this.background.size > 0) return;
    const first = await this.readDisks();
    for (const { writes, isServed } of this.clients)
      // Read again before failing, because a real host may have been renaming a copy.
      if (!isServed && !writes.isOnDisks(first))
        writes.checkDisks([...first, ...(await this.readDisks())]);
  }
}
