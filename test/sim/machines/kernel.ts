/**
 * Runs the processes of simulated machines in virtual time. Every event belongs to one process, and all promise
 * callbacks that it causes run before the next event. `current()` therefore tells the replaced modules who calls them.
 */
import { Scheduler, type ScheduledEvent } from '../scheduler.ts';
import { wallStartMs } from '../sim-clock.ts';
import { SimRandom } from '../sim-random.ts';
import type { Machine } from './machine.ts';

/** Node.js runs all pending promise callbacks between two immediates, so a batch needs only one event loop tick. */
const eventsPerBatch = 128;
const realSetImmediate = setImmediate;

let running: SimProcess | null = null;

export function currentOrNull(): SimProcess | null {
  return running;
}

export function current(): SimProcess {
  if (running === null) throw new Error('no simulated process is running');
  return running;
}

export class Kernel {
  readonly scheduler = new Scheduler();
  readonly random: SimRandom;
  readonly machines: Machine[] = [];
  /** Uncaught errors, each of which would have crashed a real process. */
  readonly crashes: string[] = [];
  /** Called whenever a machine boots or a partition heals, so that stalled connections continue. */
  readonly onConnectivity = new Set<() => void>();
  readonly print: ((line: string) => void) | null;
  /** The work that all daemons have done. */
  readonly counts = { messages: 0, programs: 0, engineCalls: 0 };
  wallOffsetMs = wallStartMs;
  /** The daemons' timers fire at multiples of this. */
  timerStepMs = 200;
  /** Concurrent starts of containers on one machine finish this far apart. */
  startSpacingMs = 0;
  /** How many builds the registry has had under each tag. It is 0 without the extra `registry`. */
  imageBuilds = 0;
  /** Whether the engines have an `ImageStore`, so that the cluster stores images instead of pinning digests. */
  storesImages = false;
  /** The feature level of new environments, if it is not that of this release. */
  initialLevel: number | null = null;
  /** The edits of the builds that have any, by digest. */
  readonly imageEdits = new Map<string, readonly string[]>();
  /** The files of each commit that was pushed. Without any, the repository changes by itself. */
  readonly commits: Readonly<Record<string, string>>[] = [];
  /** The machines that are cut off from all others. */
  isolated: ReadonlySet<Machine> = new Set();
  #nextPid = 100;

  get isLarge(): boolean {
    return this.machines.length > 10;
  }

  constructor(seed: string, print: ((line: string) => void) | null) {
    this.random = new SimRandom(seed);
    this.print = print;
  }

  get nowMs(): number {
    return this.scheduler.nowMs;
  }

  get wallMs(): number {
    return this.wallOffsetMs + this.scheduler.nowMs;
  }

  newPid(): number {
    return this.#nextPid++;
  }

  canReach(from: Machine, to: Machine): boolean {
    return to.isOn && this.isolated.has(from) === this.isolated.has(to);
  }

  connectivityChanged(): void {
    const waiting = [...this.onConnectivity];
    this.onConnectivity.clear();
    for (const retry of waiting) retry();
  }

  /** Runs events until `work` settles. */
  async run<T>(work: Promise<T>): Promise<T> {
    const state = { isSettled: false };
    void Promise.allSettled([work]).then(() => (state.isSettled = true));
    const step = (): void => {
      running = null;
      if (!state.isSettled) this.scheduler.step(Number.POSITIVE_INFINITY);
    };
    while (!state.isSettled) {
      for (let count = 0; count < eventsPerBatch; count++) realSetImmediate(step);
      await new Promise((resolve) => realSetImmediate(resolve));
      running = null;
    }
    return await work;
  }
}

export class SimProcess {
  readonly machine: Machine;
  readonly kernel: Kernel;
  readonly name: string;
  readonly pid: number;
  readonly startedMs: number;
  /** Releases what the process has open when it exits. */
  readonly onExit = new Set<() => void>();
  isAlive = true;
  execPath = '/usr/bin/node';
  args: readonly string[] = [];
  /** Handles SIGTERM. */
  terminate = (): void => this.exit();

  constructor(machine: Machine, name: string) {
    this.machine = machine;
    this.kernel = machine.kernel;
    this.name = name;
    this.pid = this.kernel.newPid();
    this.startedMs = this.kernel.nowMs;
    machine.processes.set(this.pid, this);
  }

  /** Runs `work` in this process after a delay, unless the process has exited by then. */
  after(delayMs: number, work: () => void): ScheduledEvent {
    return this.kernel.scheduler.after(delayMs, () => {
      if (!this.isAlive) return;
      enter(this);
      work();
    });
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  exit(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.machine.processes.delete(this.pid);
    for (const release of this.onExit) release();
  }
}

function enter(process: SimProcess): void {
  running = process;
}

/** Creates an error like those of Node.js's system calls. */
export function systemError(code: string, what: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${what}`), { code });
}
