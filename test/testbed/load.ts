/**
 * Consumers of a service on several hosts while something happens to it: what they were answered, and by which version. Each host's
 * are one process (load-client.mjs), which the work of the test does not disturb.
 */
import { resolve } from 'node:path';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { inContainer } from './request-loop.ts';

export interface LoadOptions {
  /** With the port; answers begin with a version and the name of the container that has it. */
  readonly url: string;
  /** Named in each request instead of the host of `url`. */
  readonly domain?: string;
  /** Between two new connections of a host. Default 20: 50 a second. */
  readonly newEveryMs?: number;
  /** Between two requests on the connection that is kept. Default 100. */
  readonly keptEveryMs?: number;
  /** Default true: one request for /slow is always under way, which takes 20 s. */
  readonly isSlowAsked?: boolean;
  /** Silence after which a request counts as failed. Default 15 000: a busy machine is slow and loses nothing. */
  readonly patienceMs?: number;
  /** Sends from the network of this container of each host, and asks this server for the name in `url`. */
  readonly from?: { readonly container: string; readonly nameServer: string };
}

type Kind = 'new' | 'kept' | 'slow';

export interface LoadSample {
  readonly kind: Kind;
  readonly isOk: boolean;
  /** Wall clock of the machine. */
  readonly atMs: number;
  readonly answeredMs: number;
  /** Without the time in which the machine did not let the client run. */
  readonly tookMs: number;
  /** The first packet was lost, and the kernel sent it again a second later. */
  readonly isSentAgain: boolean;
  /** Version and container, or an error code. */
  readonly answer: string;
}

export interface LoadResult {
  readonly ok: number;
  readonly failed: number;
  /** Failed ones, and those whose first packet was lost. */
  readonly lost: number;
  /** Requests that were sent again, because the server had ended the kept connection when they arrived. */
  readonly resent: number;
  /** Longest time in which a host had no answer over a new connection. */
  readonly longestGapMs: number;
  readonly slowestMs: number;
  /** Longest time in which the machine did not let a client run; it is part of no other figure. */
  readonly stoodMs: number;
  /** In the order of their answers. */
  readonly samples: readonly LoadSample[];
  /** The first failures and losses in words. */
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

  /** Resolves when every host has had an answer of each kind but the slow one. */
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

  /** So far. */
  peek(): LoadResult {
    return joined(this.#clients.map((one) => readLoad(one.log())));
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

/** The output of one client; its last line may be torn. */
export function readLoad(log: string): LoadResult {
  const samples: LoadSample[] = [];
  const stood: { readonly untilMs: number; readonly ms: number }[] = [];
  const marks: number[] = [];
  let resent = 0;
  for (const line of log.slice(0, log.lastIndexOf('\n') + 1).split('\n')) {
    const [kind, ...words] = line.split(' ');
    if (kind === 'start' || kind === 'end') marks.push(Number(words[0]));
    if (kind === 'stood') stood.push({ untilMs: Number(words[0]), ms: Number(words[1]) });
    if (kind === 'resent') resent++;
    if (kind === 'new' || kind === 'kept' || kind === 'slow') samples.push(sampleOf(kind, words));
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
    longestGapMs: longestGap(marks, stood),
    slowestMs: most(good.filter(({ kind }) => kind !== 'slow').map(({ tookMs }) => tookMs)),
    stoodMs: most(stood.map(({ ms }) => ms)),
    samples,
    complaints: bad.slice(0, complaintsMax).map(wordsOf),
  };
}

function sampleOf(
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
  stood: readonly { readonly untilMs: number; readonly ms: number }[],
): number {
  const sorted = marks.toSorted((a, b) => a - b);
  const gaps = sorted.slice(1).map((mark, i) => {
    const since = sorted[i] as number;
    const within = stood.filter(({ untilMs }) => untilMs > since && untilMs <= mark);
    return mark - since - within.reduce((sum, { ms }) => sum + ms, 0);
  });
  return most(gaps);
}

function joined(all: readonly LoadResult[]): LoadResult {
  const sum = (of: (one: LoadResult) => number): number =>
    all.reduce((total, one) => total + of(one), 0);
  return {
    ok: sum(({ ok }) => ok),
    failed: sum(({ failed }) => failed),
    lost: sum(({ lost }) => lost),
    resent: sum(({ resent }) => resent),
    longestGapMs: most(all.map(({ longestGapMs }) => longestGapMs)),
    slowestMs: most(all.map(({ slowestMs }) => slowestMs)),
    stoodMs: most(all.map(({ stoodMs }) => stoodMs)),
    samples: all.flatMap(({ samples }) => samples).toSorted((a, b) => a.answeredMs - b.answeredMs),
    complaints: all.flatMap(({ complaints }) => complaints).slice(0, complaintsMax),
  };
}

function wordsOf({ kind, isOk, atMs, tookMs, answer }: LoadSample): string {
  const how = isOk ? 'its first packet was lost' : `${answer} after ${tookMs} ms`;
  return `${new Date(atMs).toISOString().slice(11, 23)} ${kind}: ${how}`;
}

function most(all: readonly number[]): number {
  return all.reduce((highest, one) => Math.max(highest, one), 0);
}
