/** A client that writes consecutive numbers to a service and records which writes were acknowledged. */
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../await.ts';

/** A Compose project with a database, with the operations that its clients and its administrator use. */
export interface DatabaseProject {
  readonly name: string;
  /** The delay between two writes. */
  readonly intervalMs: number;
  /** Resolves to whether the write was acknowledged. */
  write(number: number): Promise<boolean>;
  /** Returns the numbers stored in the database on this host. */
  stored(primary: number): Promise<ReadonlySet<number>>;
  /** Rejects if the database's own integrity check finds a problem. */
  checkIntegrity(primary: number): Promise<void>;
}

export interface Write {
  readonly number: number;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

export class WriteLoad {
  readonly project: DatabaseProject;
  /** Acknowledged writes, oldest first, without those that `takeLost` has returned. */
  writes: Write[] = [];
  readonly #loop: Promise<void>;
  #isStopped = false;

  constructor(project: DatabaseProject) {
    this.project = project;
    this.#loop = this.#run();
  }

  /** Waits until `count` writes that were sent after `sinceMs` are acknowledged. */
  async waitForWrites(count: number, sinceMs = Date.now()): Promise<void> {
    await eventually(() => this.writes.filter(({ sentMs }) => sentMs > sinceMs).length >= count, {
      withinMs: 120_000,
      what: `${this.project.name} accepts writes`,
    });
  }

  /** Returns the longest period without an acknowledgment since `sinceMs`. */
  longestGapMs(sinceMs: number): number {
    const times = this.writes.map((write) => write.acknowledgedMs).filter((ms) => ms > sinceMs);
    return Math.max(...times.map((ms, index) => ms - (times[index - 1] ?? sinceMs)));
  }

  /** Returns the acknowledged writes that the database does not have, and forgets them. */
  async takeLost(primary: number): Promise<Write[]> {
    const acknowledged = [...this.writes];
    const stored = await this.project.stored(primary);
    const lost = acknowledged.filter(({ number }) => !stored.has(number));
    this.writes = this.writes.filter((write) => !lost.includes(write));
    return lost;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loop;
  }

  async #run(): Promise<void> {
    for (let number = 1; !this.#isStopped; number += 1) {
      const sentMs = Date.now();
      const isAcknowledged = await this.project.write(number);
      if (isAcknowledged) this.writes.push({ number, sentMs, acknowledgedMs: Date.now() });
      await delay(isAcknowledged ? this.project.intervalMs : 200);
    }
  }
}
