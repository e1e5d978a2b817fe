/**
 * Sends client requests to a site from one machine at a fixed rate. Records which requests were lost, and when a new
 * response first appeared. See site-load-client.mjs.
 */
import { resolve } from 'node:path';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';

export interface SiteLoadOptions {
  readonly url: string;
  /** The hosts that the name in `url` resolves to. */
  readonly at: readonly LocalHost[];
  /** Requests per second that each use a new connection. */
  readonly newPerSecond: number;
  /** Requests per second that share twenty keep-alive connections. */
  readonly keptPerSecond?: number;
  /** Every nth request is a POST of 4 kB. */
  readonly postEvery?: number;
  /** The number of 20 s requests that are always in progress, half of them on keep-alive connections. */
  readonly slow?: number;
  /** The number of open WebSockets. One that closes is reopened. */
  readonly websockets?: number;
  /** Whether failures are expected. If so, they are recorded only as responses, not as losses. */
  readonly isProbe?: boolean;
  /** The path, on the client machine, of the only CA certificate to trust. */
  readonly rootFile?: string;
}

export interface TimedText {
  /** The time by this machine's wall clock. */
  readonly atMs: number;
  readonly text: string;
}

export interface SiteLoadResult {
  readonly whole: number;
  /** The duration of the slowest successful short request. */
  readonly slowestMs: number;
  /**
   * Response bodies, statuses such as 'HTTP-404', or error codes. Each is recorded only if it had not been seen for a
   * second.
   */
  readonly answers: readonly TimedText[];
  readonly lost: readonly TimedText[];
  /** WebSockets that closed, each with the last message that it received. */
  readonly closed: readonly TimedText[];
}

const client = resolve(import.meta.dirname, 'site-load-client.mjs');
const defaults = { keptPerSecond: 0, postEvery: 0, slow: 0, websockets: 0, isProbe: false };
const withinMs = 60_000;

export class SiteLoad implements AsyncDisposable {
  readonly #client: HostProcess;
  #stopped: Promise<unknown> | null = null;

  private constructor(started: HostProcess) {
    this.#client = started;
  }

  /** Starts the client, and resolves when the first request has either succeeded or failed. */
  static async from(host: LocalHost, { at, ...options }: SiteLoadOptions): Promise<SiteLoad> {
    const settings = { ...defaults, ...options, addresses: at.map(({ ip }) => ip) };
    const command = [process.execPath, client, JSON.stringify(settings)];
    const visitors = new SiteLoad(await host.spawn(command, { label: 'visitors' }));
    await visitors.answer(0, /./);
    return visitors;
  }

  /** Waits for the first new response after `sinceMs` that matches the pattern. */
  answer(sinceMs: number, pattern: RegExp): Promise<TimedText> {
    const find = (): TimedText => {
      const { answers } = this.peek();
      const found = answers.find(({ atMs, text }) => atMs >= sinceMs && pattern.test(text));
      if (found !== undefined) return found;
      throw new Error(`last: ${answers.at(-1)?.text ?? this.#client.log().slice(-500)}`);
    };
    return eventually(find, { withinMs, everyMs: 100, what: `an answer like ${pattern}` });
  }

  /** Returns the results so far, ignoring an incomplete last line of output. */
  peek(): SiteLoadResult {
    const lines = this.#client.log().split('\n').slice(0, -1);
    const entries = (kind: string): TimedText[] =>
      lines
        .filter((line) => line.startsWith(`${kind} `))
        .map((line) => line.split(' '))
        .map(([, at, ...words]) => ({ atMs: Number(at), text: words.join(' ') }));
    const count = lines.findLast((line) => line.startsWith('count '))?.split(' ') ?? [];
    return {
      whole: Number(count[1] ?? 0),
      slowestMs: Number(count[2] ?? 0),
      answers: entries('answer'),
      lost: entries('lost'),
      closed: entries('closed'),
    };
  }

  /**
   * Stops the client and returns the results. Rejects if the client has crashed, because it would have recorded no
   * losses since then.
   */
  async stop(): Promise<SiteLoadResult> {
    await this[Symbol.asyncDispose]();
    const code = await this.#client.exited;
    if (code !== 0) throw new Error(`visitors: exit ${code}: ${this.#client.log().slice(-500)}`);
    return this.peek();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (this.#stopped ??= this.#client.signal('TERM').then(() => this.#client.exited));
  }
}

/**
 * Summarizes the losses, for example '3 of 9000 requests lost (2 kept-POST HTTP-502, 1 slow-new ECONNRESET), the
 * slowest short one took 40 ms'.
 */
export function formatLosses(all: readonly SiteLoadResult[]): string {
  const lost = all.flatMap((one) => one.lost);
  const sent = all.reduce((sum, { whole }) => sum + whole, lost.length);
  const kinds = [...Map.groupBy(lost, ({ text }) => text)].map(
    ([text, { length }]) => `${length} ${text}`,
  );
  const slowestMs = Math.max(...all.map((one) => one.slowestMs));
  const which = kinds.length === 0 ? '' : ` (${kinds.join(', ')})`;
  return `${lost.length} of ${sent} requests lost${which}, the slowest short one took ${slowestMs} ms`;
}
