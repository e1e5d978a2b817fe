/**
 * Sends requests to a service from several hosts during a test, and records the responses and which version sent them.
 * Each host runs its own client process (load-client.mjs), so the test itself does not disturb the timing.
 */
import { resolve } from 'node:path';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { inContainer } from './request-loop.ts';

export interface LoadOptions {
  /** The URL, including the port. Responses start with the version and the name of the container. */
  readonly url: string;
  /** The Host header to send instead of the host in `url`. */
  readonly domain?: string;
  /** The interval between new connections from each host. Defaults to 20, or 50 per second. */
  readonly newEveryMs?: number;
  /** The interval between requests on the keep-alive connection. Defaults to 100. */
  readonly keptEveryMs?: number;
  /** Whether a 20 s request for /slow is always in progress. Defaults to true. */
  readonly isSlowAsked?: boolean;
  /**
   * How long a request may go without data before it counts as failed. The default of 15,000 allows for a busy machine,
   * which is slow but loses nothing.
   */
  readonly patienceMs?: number;
  /**
   * Sends from the network namespace of this container on each host, and resolves the name in `url` with this DNS
   * server.
   */
  readonly from?: { readonly container: string; readonly nameServer: string };
}

type Kind = 'new' | 'kept' | 'slow';

export interface LoadSample {
  readonly kind: Kind;
  readonly isOk: boolean;
  /** When the request was sent, by this machine's wall clock. */
  readonly atMs: number;
  readonly answeredMs: number;
  /** The duration of the request, excluding time in which the client was stalled. */
  readonly tookMs: number;
  /** Whether the first packet was lost and the kernel retransmitted it a second later. */
  readonly isSentAgain: boolean;
  /** The version and container name from the response, or an error code. */
  readonly answer: string;
}

export interface LoadResult {
  readonly ok: number;
  readonly failed: number;
  /** The number of requests that failed or whose first packet was lost. */
  readonly lost: number;
  /** The number of requests that were retried because the server had closed the keep-alive connection. */
  readonly resent: number;
  /** The longest period in which a host got no response on a new connection. */
  readonly longestGapMs: number;
  readonly slowestMs: number;
  /** The longest period in which a client was stalled. It is excluded from all other figures. */
  readonly stoodMs: number;
  /** All requests, ordered by response time. */
  readonly samples: readonly LoadSample[];
  /** Descriptions of the first few failed or lost requests. */
  readonly complaints: readonly string[];
}

const client = resolve(import.meta.dirname, 'load-client.mjs');
const durationMaxMs = 900_000;
const complaintsMax = 20;

export class Load {
  readonly #clients: readonly HostProcess[];

  private constructor(clients: readonly HostProcess[]) {
    this.#clients = clients;
  }

  /** Starts the clients, and resolves when every host has had a response on both a new and a keep-alive connection. */
  static async on(hosts: readonly LocalHost[], options: LoadOptions): Promise<Load> {
    const command = loadCommand(options);
    const { from } = options;
    const clients = await Promise.all(
      hosts.map(async (host) =>
        host.spawn(
          from === undefined ? command : await inContainer(host, from.container, command),
          {
            label: 'load',
          },
        ),
      ),
    );
    const load = new Load(clients);
    const isAnswered = (one: HostProcess): boolean => {
      const log = one.log();
      if (/^new ok/m.test(log) && /^kept ok/m.test(log)) return true;
      throw new Error(log.slice(-300));
    };
    await eventually(() => clients.every(isAnswered), {
      withinMs: 60_000,
      everyMs: 100,
      what: `answers of ${options.url} on all hosts`,
    });
    return load;
  }

  /** Returns the results so far. */
  peek(): LoadResult {
    return mergeResults(this.#clients.map((one) => readLoad(one.log())));
  }

  async stop(): Promise<LoadResult> {
    await Promise.all(this.#clients.map((one) => one.signal('TERM')));
    await Promise.all(this.#clients.map((one) => one.exited));
    return this.peek();
  }
}

export function loadCommand(options: LoadOptions): string[] {
  const settings = {
    url: options.url,
    domain: options.domain,
    newEveryMs: options.newEveryMs ?? 20,
    keptEveryMs: options.keptEveryMs ?? 100,
    isSlowAsked: options.isSlowAsked ?? true,
    patienceMs: options.patienceMs ?? 15_000,
    durationMaxMs,
    nameServer: options.from?.nameServer,
  };
  return [process.execPath, client, JSON.stringify(settings)];
}

/** Parses the output of one client, ignoring an incomplete last line. */
export function readLoad(log: string): LoadResult {
  const samples: LoadSample[] = [];
  const stalls: { readonly untilMs: number; readonly ms: number }[] = [];
  const marks: number[] = [];
  let resent = 0;
  for (const line of log.slice(0, log.lastIndexOf('\n') + 1).split('\n')) {
    const [kind, ...fields] = line.split(' ');
    if (kind === 'start' || kind === 'end') marks.push(Number(fields[0]));
    if (kind === 'stood') stalls.push({ untilMs: Number(fields[0]), ms: Number(fields[1]) });
    if (kind === 'resent') resent++;
    if (kind === 'new' || kind === 'kept' || kind === 'slow')
      samples.push(parseSample(kind, fields));
  }
  for (const { kind, isOk, answeredMs } of samples)
    if (isOk && kind === 'new') marks.push(answeredMs);
  const good = samples.filter(({ isOk }) => isOk);
  const bad = samples.filter((one) => !one.isOk || one.isSentAgain);
  return {
    ok: good.length,
    failed: samples.length - good.length,
    lost: bad.length,
    resent,
    longestGapMs: longestGap(marks, stalls),
    slowestMs: maxOf(good.filter(({ kind }) => kind !== 'slow').map(({ tookMs }) => tookMs)),
    stoodMs: maxOf(stalls.map(({ ms }) => ms)),
    samples,
    complaints: bad.slice(0, complaintsMax).map(describeFailure),
  };
}

function parseSample(
  kind: Kind,
  [result, at, answered, took, ...answer]: readonly string[],
): LoadSample {
  return {
    kind,
    isOk: result !== 'failed',
    atMs: Number(at),
    answeredMs: Number(answered),
    tookMs: Number(took),
    isSentAgain: result === 'again',
    answer: answer.join(' '),
  };
}

function longestGap(
  marks: readonly number[],
  stalls: readonly { readonly untilMs: number; readonly ms: number }[],
): number {
  const sorted = marks.toSorted((a, b) => a - b);
  const gaps = sorted.slice(1).map((mark, i) => {
    const since = sorted[i] as number;
    const within = stalls.filter(({ untilMs }) => untilMs > since && untilMs <= mark);
    return mark - since - within.reduce((sum, { ms }) => sum + ms, 0);
  });
  return maxOf(gaps);
}

function mergeResults(all: readonly LoadResult[]): LoadResult {
  const sum = (of: (one: LoadResult) => number): number =>
    all.reduce((total, one) => total + of(one), 0);
  return {
    ok: sum(({ ok }) => ok),
    failed: sum(({ failed }) => failed),
    lost: sum(({ lost }) => lost),
    resent: sum(({ resent }) => resent),
    longestGapMs: maxOf(all.map(({ longestGapMs }) => longestGapMs)),
    slowestMs: maxOf(all.map(({ slowestMs }) => slowestMs)),
    stoodMs: maxOf(all.map(({ stoodMs }) => stoodMs)),
    samples: all.flatMap(({ samples }) => samples).toSorted((a, b) => a.answeredMs - b.answeredMs),
    complaints: all.flatMap(({ complaints }) => complaints).slice(0, complaintsMax),
  };
}

function describeFailure({ kind, isOk, atMs, tookMs, answer }: LoadSample): string {
  const how = isOk ? 'its first packet was lost' : `${answer} after ${tookMs} ms`;
  return `${new Date(atMs).toISOString().slice(11, 23)} ${kind}: ${how}`;
}

function maxOf(all: readonly number[]): number {
  return all.reduce((highest, one) => Math.max(highest, one), 0);
}
