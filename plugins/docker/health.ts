/**
 * Checks of kind http and tcp, made from this host against a container's fixed address, because an image need not
 * contain a program that could make them.
 *
 * Same meaning as the engine's own checks: `retries` failures in a row make it unhealthy, one success makes it healthy,
 * and failures during the start period do not count. While an instance is starting it is asked more often, so that a
 * service that is ready at once counts at once; its failures count as if it was asked at the interval, so that a slow one
 * has its time.
 */
import { type ClientRequest, request } from 'node:http';
import { type Socket, connect, isIP } from 'node:net';
import type { HealthCheck } from '../../crdt/objects.ts';
import type { PluginContext } from '../api.ts';
import type { SiteRequest } from '../balancer-api.ts';
import { Limiter } from './files.ts';

/** Probes under way at one time. */
const probesMax = 16;
const startingIntervalMs = 200;
const lateIntervalMs = 1_000;
const lateMsMax = 600_000;
/** Spread of the interval, so that the probes of many instances do not fall together. */
const jitter = 0.1;
/** More of an answer's body than this is not read. */
const bodyBytesMax = 64 << 10;

export type ProbeStatus = 'starting' | 'healthy' | 'unhealthy';

/** Null: good. Else what came instead, for people. */
type Answer = string | null;

export interface Target {
  /** A new container starts from nothing. */
  readonly containerId: string;
  readonly address: string;
  /** Port inside the container. */
  readonly port: number;
  readonly check: HealthCheck;
  /** Absent: no site leads to the port. */
  readonly site?: SiteRequest | undefined;
  /** Wall clock at which it started, milliseconds. */
  readonly startedMs: number;
}

interface Probe {
  target: Target;
  status: ProbeStatus;
  failures: number;
  hasAnswered: boolean;
  hasPassed: boolean;
  answer: Answer;
  readonly sinceMs: number;
  /** When the last failure counted. */
  countedMs: number;
  timer: NodeJS.Timeout | null;
}

export class Prober {
  readonly #probes = new Map<string, Probe>();
  readonly #limiter = new Limiter(probesMax);
  readonly #clock: Pick<PluginContext['clock'], 'wallMs' | 'monotonicMs'>;
  readonly #onChange: () => void;
  #isStopped = false;

  constructor(options: {
    clock: Pick<PluginContext['clock'], 'wallMs' | 'monotonicMs'>;
    onChange: () => void;
  }) {
    this.#clock = options.clock;
    this.#onChange = options.onChange;
  }

  /** Probes exactly these from now on. Cheap when nothing changed. */
  watch(targets: ReadonlyMap<string, Target>): void {
    for (const [instance, probe] of this.#probes) {
      const target = targets.get(instance);
      // A change of the site keeps the status, so that a healthy instance keeps its traffic.
      if (target !== undefined && isSame(target, probe.target)) probe.target = target;
      else this.#drop(instance, probe);
    }
    if (this.#isStopped) return;
    for (const [instance, target] of targets) {
      if (this.#probes.has(instance)) continue;
      const probe: Probe = {
        target,
        status: 'starting',
        failures: 0,
        hasAnswered: false,
        hasPassed: false,
        answer: null,
        sinceMs: this.#clock.monotonicMs(),
        countedMs: Number.NEGATIVE_INFINITY,
        timer: null,
      };
      this.#probes.set(instance, probe);
      this.#schedule(instance, probe, 0);
    }
  }

  /** `answer`: what it got last, while it is not healthy. Null: not probed. */
  of(instance: string): { health: ProbeStatus; answer: string | null } | null {
    const probe = this.#probes.get(instance);
    if (probe === undefined) return null;
    const { status: health, answer } = probe;
    return { health, answer: health === 'healthy' ? null : answer };
  }

  /** False while some target has not been asked yet. */
  isSettled(): boolean {
    for (const { hasAnswered } of this.#probes.values()) if (!hasAnswered) return false;
    return true;
  }

  stop(): void {
    this.#isStopped = true;
    for (const [instance, probe] of this.#probes) this.#drop(instance, probe);
  }

  #drop(instance: string, probe: Probe): void {
    if (probe.timer !== null) clearTimeout(probe.timer);
    this.#probes.delete(instance);
  }

  /** The wall clock knows of the time before this daemon, and may jump; the other one does not. */
  #isCounted(probe: Probe): boolean {
    const { startedMs, check } = probe.target;
    const nowMs = this.#clock.monotonicMs();
    const forMs = Math.max(this.#clock.wallMs() - startedMs, nowMs - probe.sinceMs);
    return forMs > check.startPeriodMs && isDue(probe, nowMs);
  }

  #schedule(instance: string, probe: Probe, delayMs: number): void {
    probe.timer = setTimeout(() => {
      void this.#limiter
        .run(() => ask(probe.target))
        .then((answer) => {
          if (this.#probes.get(instance) === probe) this.#take(instance, probe, answer);
        });
    }, delayMs);
  }

  /** A slow program has used up its failures before it listens, and must not wait a whole interval for its traffic then. */
  #pauseMsMax({ status, hasPassed, sinceMs }: Probe): number {
    if (status === 'starting') return startingIntervalMs;
    const isLate = !hasPassed && this.#clock.monotonicMs() - sinceMs < lateMsMax;
    return isLate ? lateIntervalMs : Number.POSITIVE_INFINITY;
  }

  #take(instance: string, probe: Probe, answer: Answer): void {
    const { check } = probe.target;
    const before = { ...probe };
    probe.hasAnswered = true;
    probe.answer = answer;
    if (answer === null) {
      probe.failures = 0;
      probe.hasPassed = true;
      probe.status = 'healthy';
    } else if (probe.status !== 'starting' || this.#isCounted(probe)) {
      probe.countedMs = this.#clock.monotonicMs();
      probe.failures++;
      if (probe.failures >= check.retries) probe.status = 'unhealthy';
    }
    const isNews = probe.status !== 'healthy' && answer !== before.answer;
    if (probe.status !== before.status || !before.hasAnswered || isNews) this.#onChange();
    const intervalMs = Math.min(check.intervalMs, this.#pauseMsMax(probe));
    this.#schedule(instance, probe, intervalMs * (1 - jitter + 2 * jitter * Math.random()));
  }
}

/** Asked at the interval, give or take, it would have been asked again by now. */
function isDue(probe: Probe, nowMs: number): boolean {
  return nowMs - probe.countedMs >= probe.target.check.intervalMs * (1 - jitter);
}

function isSame(a: Target, b: Target): boolean {
  return (
    a.containerId === b.containerId &&
    a.address === b.address &&
    a.port === b.port &&
    a.startedMs === b.startedMs &&
    JSON.stringify(a.check) === JSON.stringify(b.check)
  );
}

/** One question with the check's time limit; null: the answer is good, else what came instead. Never rejects. */
export async function ask(target: Target): Promise<Answer> {
  try {
    return await (target.check.kind === 'http' ? askHttp(target) : askTcp(target));
  } catch (error) {
    // A path or port that no request can be made of: the check fails, as it would in a shell.
    return `no request can be made of ${target.check.path ?? '/'}: ${(error as Error).message}`;
  }
}

function askTcp(target: Target): Promise<Answer> {
  return new Promise((resolve) => {
    const socket = connect({ host: target.address, port: target.port });
    limit(socket, target, resolve);
    socket.once('connect', () => {
      resolve(null);
      socket.destroy();
    });
  });
}

async function askHttp(target: Target): Promise<Answer> {
  const { address: host, port, site } = target;
  if (site === undefined || site.protocol === 'http') return await askHttp1(target);
  if (site.protocol === 'h2c') return await askHttp2(target, connect({ host, port }));
  const tls = await import('node:tls');
  const socket = tls.connect({
    host,
    port,
    ...(isIP(site.host) === 0 ? { servername: site.host } : {}),
    ALPNProtocols: ['h2', 'http/1.1'],
    // Like the balancer: instances have no certificates for their addresses.
    rejectUnauthorized: false,
  });
  const failure = await new Promise<Answer>((resolve) => {
    limit(socket, target, resolve);
    socket.once('secureConnect', () => resolve(null));
  });
  return failure ?? (await (socket.alpnProtocol === 'h2' ? askHttp2 : askHttp1)(target, socket));
}

function headersOf({ site }: Target): Record<string, string> {
  const forwarded =
    site === undefined ? {} : { 'X-Forwarded-Host': site.host, 'X-Forwarded-Proto': site.scheme };
  return { 'User-Agent': 'trellis-health', ...forwarded };
}

function judgeStatus(status: number, path: string): Answer {
  return status >= 200 && status < 400 ? null : `${status} for ${path}`;
}

async function askHttp2(target: Target, socket: Socket): Promise<Answer> {
  const path = target.check.path ?? '/';
  const answer = Promise.withResolvers<Answer>();
  limit(socket, target, answer.resolve);
  const http2 = await import('node:http2');
  const { host, protocol } = target.site!;
  const origin = `${protocol === 'https' ? 'https' : 'http'}://${host}`;
  const session = http2.connect(origin, { createConnection: () => socket });
  const fail = (error: Error): void =>
    answer.resolve(failureOf(error, `${target.address}:${target.port}`));
  try {
    session
      .on('error', fail)
      .request({ ':path': path, ':authority': host, ...headersOf(target) })
      .on('error', fail)
      .once('response', (headers) => answer.resolve(judgeStatus(headers[':status'] ?? 0, path)));
    return await answer.promise;
  } finally {
    session.destroy();
  }
}

/** `socket`: an established TLS connection. */
function askHttp1(target: Target, socket?: Socket): Promise<Answer> {
  return new Promise((resolve) => {
    const path = target.check.path ?? '/';
    const asking = request({
      host: target.address,
      port: target.port,
      path,
      ...(socket === undefined ? { agent: false } : { createConnection: () => socket }),
      headers: {
        ...(target.site === undefined ? {} : { Host: target.site.host }),
        ...headersOf(target),
      },
    });
    limit(asking, target, resolve);
    asking.once('response', (response) => {
      const status = response.statusCode ?? 0;
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > bodyBytesMax) asking.destroy();
      });
      // The answer was given with its first line.
      response.on('error', () => asking.destroy());
      resolve(judgeStatus(status, path));
    });
    asking.end();
  });
}

/** Ends the attempt after the check's time limit; a request that was answered only loses its connection. */
function limit(
  attempt: Socket | ClientRequest,
  { address, port, check: { timeoutMs } }: Target,
  resolve: (answer: Answer) => void,
): void {
  const at = `${address}:${port}`;
  const timer = setTimeout(() => {
    resolve(`no answer from ${at} within ${timeoutMs / 1000} s`);
    attempt.destroy();
  }, timeoutMs);
  attempt.on('error', (error: NodeJS.ErrnoException) => resolve(failureOf(error, at)));
  attempt.once('close', () => {
    clearTimeout(timer);
    resolve(`${at} closed the connection without an answer`);
  });
}

function failureOf({ code, message }: NodeJS.ErrnoException, at: string): string {
  if (code === 'ECONNREFUSED') return `refused at ${at}`;
  if (code === 'ECONNRESET') return `${at} closed the connection without an answer`;
  if (code === 'EHOSTUNREACH' || code === 'ENETUNREACH') return `${at} cannot be reached`;
  // The parser's codes stand for answers that are no HTTP: another protocol on that port.
  if (code?.startsWith('HPE_') === true) return `${at} does not speak HTTP`;
  return `${at}: ${message}`;
}
