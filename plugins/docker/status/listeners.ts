/**
 * Checks whether a container listens on the ports that its service declares. It reads the kernel's socket table instead
 * of connecting, because many applications log every connection.
 *
 * The check avoids false alarms. Listening on one port is enough, since the others may depend on configuration. A
 * process that has listened once in this run may close its port again. Nothing is reported if the socket table might
 * belong to a different process.
 */
import type { DesiredInstance, PluginContext } from '../../api.ts';
import { type Listener, listenersOf } from './tcp-list.ts';
import { Limiter } from '../queues.ts';
import type { Timers } from '../../timers.ts';
import { listed } from '../../../crdt/listed.ts';

/** How long a process without a health check may take to open its ports. After that, it probably never will. */
export const listenMsMax = 30 * 60_000;
/**
 * The time that a process gets if it listens on another port or address, which suggests a mistake. If the instance was
 * slow to start before, it gets twice the time that it took then.
 */
const listenTimeoutMsMin = 30_000;
const pollMs = 5_000;
/** The interval for rechecking a process that is known not to listen. */
const recheckMs = 30_000;
const checksMax = 4;
const remembered = 1_000;
const portsNamedMax = 3;

export interface Program {
  readonly containerId: string;
  /** The container's start time, which distinguishes its runs. */
  readonly startedMs: number;
  /** The TCP ports inside the container. There is at least one. */
  readonly ports: readonly number[];
  /** Set if the container has a health check. Only a port on its loopback, which the check can reach, is then a fault. */
  readonly hasCheck?: boolean;
}

/** The main process of a running container, as reported by the engine. */
export interface Process {
  readonly pid: number;
  /** True if the container may forward connections elsewhere, so that it needs no listening socket. */
  readonly mayForward: boolean;
}

/**
 * Returns the TCP ports on which an instance is expected to listen. If the instance is allowed to exit, it could be a
 * job that opens a port only briefly, so only its published ports are included. Those are included because a Compose
 * server without a restart policy is also allowed to exit.
 */
export function portsToServe({
  ports,
  whenEnded,
}: Pick<DesiredInstance, 'ports' | 'whenEnded'>): readonly number[] {
  const meant = ports.filter(
    ({ protocol, host }) => protocol === 'tcp' && (whenEnded === undefined || host !== undefined),
  );
  return [...new Set(meant.map(({ container }) => container))];
}

interface Watched {
  readonly program: Program;
  readonly sinceMs: number;
  process: Process | null;
  hasMissed: boolean;
  fault: string | null;
  /** Infinite once checking has stopped, because the process is listening or its sockets cannot be examined. */
  nextMs: number;
}

interface ListenersOptions {
  readonly timers: Timers;
  readonly clock: Pick<PluginContext['clock'], 'monotonicMs'>;
  /** Returns a container's main process, or null if it cannot be inspected now. Never rejects. */
  processOf(containerId: string): Promise<Process | null>;
  onChange(): void;
  readonly procDir?: string;
}

export class Listeners {
  readonly #options: ListenersOptions;
  readonly #watched = new Map<string, Watched>();
  /** How long each instance took to start listening, by instance name. */
  readonly #tookMs = new Map<string, number>();
  readonly #limiter = new Limiter(checksMax);
  #isScheduled = false;

  constructor(options: ListenersOptions) {
    this.#options = options;
  }

  /** Sets the complete list of processes to check, by instance name. */
  watch(programs: ReadonlyMap<string, Program>): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [instance, { program }] of this.#watched)
      if (!isSame(program, programs.get(instance))) this.#watched.delete(instance);
    for (const [instance, program] of programs) {
      if (this.#watched.has(instance)) continue;
      this.#watched.set(instance, {
        program,
        sinceMs: nowMs,
        process: null,
        hasMissed: false,
        fault: null,
        nextMs: nowMs,
      });
    }
    this.#schedule();
  }

  /**
   * Returns a problem such as 'nothing listens on port 8081'. Null if the process is listening, still has time, or
   * cannot be checked.
   */
  faultOf(instance: string): string | null {
    return this.#watched.get(instance)?.fault ?? null;
  }

  #schedule(): void {
    const isWaiting = [...this.#watched.values()].some(({ nextMs }) => nextMs < Infinity);
    if (this.#isScheduled || !isWaiting) return;
    this.#isScheduled = true;
    this.#options.timers.after(pollMs, async () => {
      await this.look();
      this.#isScheduled = false;
      this.#schedule();
    });
  }

  /** Checks all processes that are due. Never rejects. */
  async look(): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    const due = [...this.#watched].filter(([, { nextMs }]) => nextMs <= nowMs);
    const checks = due.map(([instance, one]) =>
      this.#limiter.run(() => this.#check(instance, one)),
    );
    await Promise.all(checks);
  }

  async #check(instance: string, one: Watched): Promise<void> {
    const { program } = one;
    one.process ??= await this.#options.processOf(program.containerId);
    if (one.process === null) return;
    const open = one.process.mayForward
      ? null
      : await listenersOf(this.#options.procDir ?? '/proc', one.process.pid, program.containerId);
    if (this.#watched.get(instance) !== one) return;
    const before = one.fault;
    const forMs = this.#options.clock.monotonicMs() - one.sinceMs;
    if (
      open === null ||
      open.some(({ port, isLocal }) => !isLocal && program.ports.includes(port))
    ) {
      one.nextMs = Infinity;
      one.fault = null;
      if (open !== null && one.hasMissed) this.#remember(instance, forMs);
    } else {
      one.hasMissed = true;
      const isElsewhere = open.some(
        ({ port, isLocal }) => !isLocal || program.ports.includes(port),
      );
      const leastMs = isElsewhere ? listenTimeoutMsMin : listenMsMax;
      const timeoutMs = Math.max(leastMs, 2 * (this.#tookMs.get(instance) ?? 0));
      if (forMs >= timeoutMs) {
        const isExcused =
          program.hasCheck && !open.some(({ port }) => program.ports.includes(port));
        one.fault = isExcused ? null : describeProblem(program.ports, open);
        one.nextMs = this.#options.clock.monotonicMs() + recheckMs;
      }
    }
    if (one.fault !== before) this.#options.onChange();
  }

  #remember(instance: string, tookMs: number): void {
    if (this.#tookMs.size >= remembered) this.#tookMs.clear();
    this.#tookMs.set(instance, Math.max(tookMs, this.#tookMs.get(instance) ?? 0));
  }
}

function isSame(a: Program, b: Program | undefined): boolean {
  return (
    a.containerId === b?.containerId &&
    a.startedMs === b.startedMs &&
    a.ports.join() === b.ports.join()
  );
}

/** Describes a listening problem, worded to complete a sentence such as 'site-0 on h1 is running, but …'. */
export function describeProblem(ports: readonly number[], open: readonly Listener[]): string {
  const local = open.find(({ port }) => ports.includes(port));
  if (local !== undefined)
    return `port ${local.port} is bound only to 127.0.0.1 and is unreachable from outside the container`;
  const others = [...new Set(open.flatMap(({ port, isLocal: own }) => (own ? [] : [port])))];
  const nothing = `nothing listens on ${portsText(ports)}`;
  return others.length === 0 ? nothing : `${nothing}, only on ${portsText(others)}`;
}

function portsText(all: readonly number[]): string {
  const ports = all.toSorted((a, b) => a - b).slice(0, portsNamedMax);
  return `${ports.length === 1 ? 'port' : 'ports'} ${listed(ports.map(String))}`;
}
