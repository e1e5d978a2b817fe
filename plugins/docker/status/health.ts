/**
 * Runs HTTP and TCP health checks from the host against a container's fixed address, because an image may not contain a
 * tool that could run them.
 *
 * The semantics match Docker's health checks: `retries` consecutive failures make an instance unhealthy, one success
 * makes it healthy, and failures during the start period do not count. A starting instance is probed more often so that
 * it is marked healthy quickly, but its failures only count once per interval, so a slow service still gets its full
 * time.
 */
import { type ClientRequest, request } from 'node:http';
import { type Socket, connect, isIP } from 'node:net';
import type { HealthCheck } from '../../../crdt/objects.ts';
import type { PluginContext } from '../../api.ts';
import { Limiter } from '../queues.ts';
import type { Timers } from '../../timers.ts';
import type { SiteRequest } from '../../routes-api.ts';

const probesMax = 16;
const startingIntervalMs = 200;
const lateIntervalMs = 1_000;
const lateMsMax = 600_000;
/** Random variation of the interval, so that the probes of many instances do not coincide. */
const jitter = 0.1;
/** The maximum number of response body bytes to read. */
const bodyBytesMax = 64 << 10;

export type ProbeStatus = 'starting' | 'healthy' | 'unhealthy';

/** The result of a probe: null on success, or a description of the failure for users. */
type ProbeResult = string | null;

export interface Target {
  /** The container's ID. A new container starts with a fresh health status. */
  readonly containerId: string;
  readonly address: string;
  /** The port to probe, as numbered inside the container. */
  readonly port: number;
  readonly check: HealthCheck;
  /**
   * The host name and protocol that make the check look like a client's request to the site. Omitted if no site routes
   * to the port.
   */
  readonly site?: SiteRequest | undefined;
  /** The name of an external server, which is the Host header if there is no site. */
  readonly hostName?: string;
  /** The container's wall-clock start time in milliseconds. */
  readonly startedMs: number;
}

type TimedTarget = Target & { readonly timers: Timers };

interface Probe {
  target: Target;
  status: ProbeStatus;
  failures: number;
  hasAnswered: boolean;
  hasPassed: boolean;
  answer: ProbeResult;
  readonly sinceMs: number;
  /** The time of the last failure that counted toward `retries`. */
  countedMs: number;
  cancel?: () => void;
}

export class Prober {
  readonly #probes = new Map<string, Probe>();
  readonly #limiter = new Limiter(probesMax);
  readonly #clock: PluginContext['clock'];
  readonly #timers: Timers;
  readonly #onChange: () => void;

  constructor({ clock, timers }: Pick<PluginContext, 'clock' | 'timers'>, onChange: () => void) {
    this.#clock = clock;
    this.#timers = timers;
    this.#onChange = onChange;
  }

  /** Sets the complete list of targets to probe. This is cheap if nothing has changed. */
  watch(targets: ReadonlyMap<string, Target>): void {
    for (const [instance, probe] of this.#probes) {
      const target = targets.get(instance);
      // Keep the health status if only the site's host name or protocol changed, so that a healthy instance keeps
      // receiving traffic.
      if (target !== undefined && isSame(target, probe.target)) probe.target = target;
      else {
        probe.cancel?.();
        this.#probes.delete(instance);
      }
    }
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
      };
      this.#probes.set(instance, probe);
      this.#schedule(instance, probe, 0);
    }
  }

  /** Returns an instance's health and, unless it is healthy, the last probe failure. Null if the instance is not probed. */
  of(instance: string): { health: ProbeStatus; answer: string | null } | null {
    const probe = this.#probes.get(instance);
    if (probe === undefined) return null;
    const { status: health, answer } = probe;
    return { health, answer: health === 'healthy' ? null : answer };
  }

  /** Whether every target has been probed at least once. */
  isSettled(): boolean {
    return this.#probes.values().every(({ hasAnswered }) => hasAnswered);
  }

  /**
   * Whether a failure counts toward `retries`. Uses both clocks: the wall clock covers the time before this daemon
   * started, and the monotonic clock cannot jump.
   */
  #isCounted(probe: Probe): boolean {
    const { startedMs, check } = probe.target;
    const nowMs = this.#clock.monotonicMs();
    const forMs = Math.max(this.#clock.wallMs() - startedMs, nowMs - probe.sinceMs);
    // A full check interval, less jitter, must have passed since the last counted failure.
    const isDue = nowMs - probe.countedMs >= check.intervalMs * (1 - jitter);
    return forMs > check.startPeriodMs && isDue;
  }

  #schedule(instance: string, probe: Probe, delayMs: number): void {
    const run = async (): Promise<void> => {
      const answer = await this.#limiter.run(() => runProbe(probe.target, this.#timers));
      if (this.#probes.get(instance) === probe) this.#recordResult(instance, probe, answer);
    };
    probe.cancel = this.#timers.after(delayMs, run);
  }

  /**
   * Returns the longest delay until the next health check. An instance that has never passed is checked more often, so
   * that a slow starter receives traffic soon after it begins to listen.
   */
  #pauseMsMax({ status, hasPassed, sinceMs }: Probe): number {
    if (status === 'starting') return startingIntervalMs;
    const isLate = !hasPassed && this.#clock.monotonicMs() - sinceMs < lateMsMax;
    return isLate ? lateIntervalMs : Number.POSITIVE_INFINITY;
  }

  #recordResult(instance: string, probe: Probe, answer: ProbeResult): void {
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

function isSame(a: Target, b: Target): boolean {
  const key = ({ containerId, address, port, startedMs, check }: Target): string =>
    JSON.stringify([containerId, address, port, startedMs, check]);
  return key(a) === key(b);
}

/** Runs one probe with the check's timeout. Returns null on success, or a description of the failure. Never rejects. */
export async function runProbe(target: Target, timers: Timers): Promise<ProbeResult> {
  try {
    return await (target.check.kind === 'http' ? probeHttp : probeTcp)({ ...target, timers });
  } catch (error) {
    // If the configured path or port is invalid, report a failed health check instead of throwing.
    return `cannot build a request for ${target.check.path ?? '/'}: ${(error as Error).message}`;
  }
}

function probeTcp(target: TimedTarget): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ host: target.address, port: target.port });
    limit(socket, target, resolve);
    socket.once('connect', () => {
      resolve(null);
      socket.destroy();
    });
  });
}

async function probeHttp(target: TimedTarget): Promise<ProbeResult> {
  const { address: host, port, site } = target;
  if (site === undefined || site.protocol === 'http') return await probeHttp1(target);
  if (site.protocol === 'h2c') return await probeHttp2(target, connect({ host, port }));
  const tls = await import('node:tls');
  const socket = tls.connect({
    host,
    port,
    ...(isIP(site.host) === 0 ? { servername: site.host } : {}),
    ALPNProtocols: ['h2', 'http/1.1'],
    // Skip verification like the load balancer does, because instances have no certificates for their IP addresses.
    rejectUnauthorized: false,
  });
  const failure = await new Promise<ProbeResult>((resolve) => {
    limit(socket, target, resolve);
    socket.once('secureConnect', () => resolve(null));
  });
  return (
    failure ?? (await (socket.alpnProtocol === 'h2' ? probeHttp2 : probeHttp1)(target, socket))
  );
}

function headersOf({ site }: Target): Record<string, string> {
  const forwarded =
    site === undefined ? {} : { 'X-Forwarded-Host': site.host, 'X-Forwarded-Proto': site.scheme };
  return { 'User-Agent': 'trellis-health', ...forwarded };
}

function evaluateStatus(status: number, path: string): ProbeResult {
  return status >= 200 && status < 400 ? null : `HTTP ${status} for ${path}`;
}

async function probeHttp2(target: TimedTarget, socket: Socket): Promise<ProbeResult> {
  const path = target.check.path ?? '/';
  const answer = Promise.withResolvers<ProbeResult>();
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
      .once('response', (headers) => answer.resolve(evaluateStatus(headers[':status'] ?? 0, path)));
    return await answer.promise;
  } finally {
    session.destroy();
  }
}

/** Runs an HTTP/1 probe, over `socket` if a TLS connection is already established. */
function probeHttp1(target: TimedTarget, socket?: Socket): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const path = target.check.path ?? '/';
    const Host = target.site?.host ?? target.hostName;
    const asking = request({
      host: target.address,
      port: target.port,
      path,
      ...(socket === undefined ? { agent: false } : { createConnection: () => socket }),
      headers: { ...(Host !== undefined && { Host }), ...headersOf(target) },
    });
    limit(asking, target, resolve);
    asking.once('response', (response) => {
      const status = response.statusCode ?? 0;
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > bodyBytesMax) asking.destroy();
      });
      // The status line has already decided the result, so later errors only close the connection.
      response.on('error', () => asking.destroy());
      resolve(evaluateStatus(status, path));
    });
    asking.end();
  });
}

/** Aborts the probe after the check's timeout. If it has already received a response, only the connection is closed. */
function limit(
  attempt: Socket | ClientRequest,
  { address, port, check: { timeoutMs }, timers }: TimedTarget,
  resolve: (answer: ProbeResult) => void,
): void {
  const at = `${address}:${port}`;
  const closed = new Promise((end) => attempt.once('close', end));
  void timers.within(timeoutMs, closed, () => {
    resolve(`no response from ${at} within ${timeoutMs / 1000} s`);
    attempt.destroy();
  });
  attempt.on('error', (error: NodeJS.ErrnoException) => resolve(failureOf(error, at)));
  attempt.once('close', () => resolve(`${at} closed the connection without responding`));
}

function failureOf({ code, message }: NodeJS.ErrnoException, at: string): string {
  if (code === 'ECONNREFUSED') return `connection refused at ${at}`;
  if (code === 'ECONNRESET') return `${at} closed the connection without responding`;
  if (code === 'EHOSTUNREACH' || code === 'ENETUNREACH') return `${at} cannot be reached`;
  // An HTTP parser error means that the port speaks a different protocol.
  if (code?.startsWith('HPE_') === true) return `${at} did not respond with HTTP`;
  return `${at}: ${message}`;
}
