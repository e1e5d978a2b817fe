/** Visitors of a site from one machine, at a fixed rate: what they lost, and when an answer was new. See visitor-client.mjs. */
import { resolve } from 'node:path';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';

export interface VisitorOptions {
  readonly url: string;
  /** The name in `url` leads to these hosts. */
  readonly at: readonly LocalHost[];
  /** Requests on a connection of their own. */
  readonly newPerSecond: number;
  /** Requests on twenty connections that are kept. */
  readonly keptPerSecond?: number;
  /** One of so many requests is a POST of 4 kB. */
  readonly postEvery?: number;
  /** So many requests of 20 s are always under way, half of them on kept connections. */
  readonly slow?: number;
  /** So many are open; one that ends is opened again. */
  readonly websockets?: number;
  /** Failures are expected, and show only as answers. */
  readonly isProbe?: boolean;
  /** On the visitors' machine: the one authority that is believed. */
  readonly rootFile?: string;
}

export interface Moment {
  /** Wall clock of the machine. */
  readonly atMs: number;
  readonly text: string;
}

export interface Visits {
  readonly whole: number;
  /** Of the short requests that were answered. */
  readonly slowestMs: number;
  /** Bodies, 'HTTP-404' and the like, or error codes: each when nobody had had it for a second. */
  readonly answers: readonly Moment[];
  readonly lost: readonly Moment[];
  /** Ends of websockets, each with the last message that it heard. */
  readonly closed: readonly Moment[];
}

const client = resolve(import.meta.dirname, 'visitor-client.mjs');
const defaults = { keptPerSecond: 0, postEvery: 0, slow: 0, websockets: 0, isProbe: false };
const withinMs = 60_000;

export class Visitors implements AsyncDisposable {
  readonly #client: HostProcess;
  #stopped: Promise<unknown> | null = null;

  private constructor(started: HostProcess) {
    this.#client = started;
  }

  /** Resolves when the first request has ended, well or not. */
  static async from(host: LocalHost, { at, ...options }: VisitorOptions): Promise<Visitors> {
    const settings = { ...defaults, ...options, addresses: at.map(({ ip }) => ip) };
    const command = [process.execPath, client, JSON.stringify(settings)];
    const visitors = new Visitors(await host.spawn(command, { label: 'visitors' }));
    await visitors.answer(0, /./);
    return visitors;
  }

  /** The first new answer since then that fits. */
  answer(sinceMs: number, fits: RegExp): Promise<Moment> {
    const look = (): Moment => {
      const { answers } = this.peek();
      const found = answers.find(({ atMs, text }) => atMs >= sinceMs && fits.test(text));
      if (found !== undefined) return found;
      throw new Error(`last: ${answers.at(-1)?.text ?? this.#client.log().slice(-500)}`);
    };
    return eventually(look, { withinMs, everyMs: 100, what: `an answer like ${fits}` });
  }

  /** So far; the last line of the output may be torn. */
  peek(): Visits {
    const lines = this.#client.log().split('\n').slice(0, -1);
    const moments = (kind: string): Moment[] =>
      lines
        .filter((line) => line.startsWith(`${kind} `))
        .map((line) => line.split(' '))
        .map(([, at, ...words]) => ({ atMs: Number(at), text: words.join(' ') }));
    const count = lines.findLast((line) => line.startsWith('count '))?.split(' ') ?? [];
    return {
      whole: Number(count[1] ?? 0),
      slowestMs: Number(count[2] ?? 0),
      answers: moments('answer'),
      lost: moments('lost'),
      closed: moments('closed'),
    };
  }

  /** Rejects when the client has died meanwhile, since it would have lost nothing from then on. */
  async stop(): Promise<Visits> {
    await this[Symbol.asyncDispose]();
    const code = await this.#client.exited;
    if (code !== 0) throw new Error(`visitors: exit ${code}: ${this.#client.log().slice(-500)}`);
    return this.peek();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (this.#stopped ??= this.#client.signal('TERM').then(() => this.#client.exited));
  }
}

/** '3 of 9000 requests lost (2 kept-POST HTTP-502, 1 slow-new ECONNRESET), the slowest short one took 40 ms'. */
export function lossWords(all: readonly Visits[]): string {
  const lost = all.flatMap((one) => one.lost);
  const sent = all.reduce((sum, { whole }) => sum + whole, lost.length);
  const kinds = [...Map.groupBy(lost, ({ text }) => text)].map(
    ([text, { length }]) => `${length} ${text}`,
  );
  const slowestMs = Math.max(...all.map((one) => one.slowestMs));
  const which = kinds.length === 0 ? '' : ` (${kinds.join(', ')})`;
  return `${lost.length} of ${sent} requests lost${which}, the slowest short one took ${slowestMs} ms`;
}
