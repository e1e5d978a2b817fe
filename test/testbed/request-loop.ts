/** A client inside a testbed host that sends requests continuously and records the outcome of each. */
import { resolve } from 'node:path';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

/**
 * The timeout for tests in which no request may be lost. It is long because a stalled machine delays all requests but
 * loses none.
 */
export const longTimeoutMs = 5_000;
/** A client retransmits a lost packet after a second, during which later requests are answered. */
const lostMs = 900;

export interface RequestLoopOptions {
  readonly url: string;
  /** The interval between the starts of two requests, whether or not the earlier one has finished. Defaults to 50. */
  readonly everyMs?: number;
  /** The timeout for each request. Defaults to 1000. */
  readonly timeoutMs?: number;
  /** The loop stops automatically after `requestsMax` requests (default 20,000) or `durationMaxMs` (default 10 minutes). */
  readonly requestsMax?: number;
  readonly durationMaxMs?: number;
  /** Sends from this container's network namespace instead of the host's. */
  readonly fromContainer?: string;
}

export interface Sample {
  /** When the request was sent, by this machine's wall clock. */
  readonly atMs: number;
  readonly tookMs: number;
  readonly isOk: boolean;
  /** The first 100 characters of the response body, or an error code. */
  readonly answer: string;
}

export interface RequestLoopResult {
  readonly ok: number;
  readonly failed: number;
  /**
   * The number of requests that failed or lost a packet. A packet counts as lost if a later request was answered much
   * earlier.
   */
  readonly lost: number;
  /** The longest period without a successful response, including before the first one and after the last one. */
  readonly longestGapMs: number;
  readonly samples: readonly Sample[];
  /** How often each response occurred. */
  readonly answers: Readonly<Record<string, number>>;
}

export interface RequestLoop {
  /** Returns the results so far. */
  peek(): RequestLoopResult;
  stop(): Promise<RequestLoopResult>;
}

const client = resolve(import.meta.dirname, 'request-client.mjs');

/** Starts a request loop, and resolves without waiting for a successful response. */
export async function requestLoop(
  host: LocalHost,
  options: RequestLoopOptions,
): Promise<RequestLoop> {
  const settings = JSON.stringify({
    url: options.url,
    everyMs: options.everyMs ?? 50,
    timeoutMs: options.timeoutMs ?? 1000,
    requestsMax: options.requestsMax ?? 20_000,
    durationMaxMs: options.durationMaxMs ?? 600_000,
  });
  const program = [process.execPath, client, settings];
  const command =
    options.fromContainer === undefined
      ? program
      : await inContainer(host, options.fromContainer, program);
  const started = await host.spawn(command, { label: 'requests' });
  const read = () => summarize(started.log());
  return {
    peek: read,
    stop: async () => {
      await started.signal('TERM');
      await started.exited;
      return read();
    },
  };
}

/** Wraps a command so that it runs in a container's network namespace, but with the host's file system. */
export async function inContainer(
  host: LocalHost,
  container: string,
  program: readonly string[],
): Promise<string[]> {
  const pid = (await host.docker(['inspect', '-f', '{{.State.Pid}}', container])).stdout.trim();
  if (!/^[1-9]\d*$/.test(pid))
    throw new ClusterError('NOT_FOUND', {
      kind: 'running container',
      name: container,
      list: 'docker ps',
    });
  return ['nsenter', '-t', pid, '-n', '--', ...program];
}

/** Parses the client's log, ignoring a last line that is still being written. */
export function summarize(log: string): RequestLoopResult {
  const samples: Sample[] = [];
  let startMs = 0;
  let endMs = 0;
  for (const line of log.slice(0, log.lastIndexOf('\n') + 1).split('\n')) {
    const [kind, at, took, ...rest] = line.split(' ');
    if (kind === 'start') startMs = Number(at);
    if (kind === 'end') endMs = Number(at);
    if (kind === 'ok' || kind === 'failed') {
      samples.push({
        atMs: Number(at),
        tookMs: Number(took),
        isOk: kind === 'ok',
        answer: rest.join(' '),
      });
    }
  }
  const good = samples.filter((sample) => sample.isOk).map((sample) => sample.atMs + sample.tookMs);
  good.sort((a, b) => a - b);
  const last = endMs || Math.max(startMs, ...samples.map((sample) => sample.atMs + sample.tookMs));
  const marks = [startMs, ...good, last];
  const answers: Record<string, number> = {};
  for (const { answer } of samples) answers[answer] = (answers[answer] ?? 0) + 1;
  return {
    ok: good.length,
    failed: samples.length - good.length,
    lost: samples.filter((sample) => !sample.isOk || isOvertaken(sample, samples)).length,
    longestGapMs: marks.reduce(
      (longest, mark, i) => Math.max(longest, mark - (marks[i - 1] ?? mark)),
      0,
    ),
    samples,
    answers,
  };
}

function isOvertaken({ atMs, tookMs }: Sample, samples: readonly Sample[]): boolean {
  if (tookMs < lostMs) return false;
  const isBefore = (other: Sample): boolean =>
    other.isOk && other.atMs > atMs && other.atMs + other.tookMs < atMs + tookMs - lostMs / 2;
  return samples.some(isBefore);
}
