/**
 * The connection to the container engine. It applies a timeout to every call and tracks whether the engine is
 * available.
 *
 * The engine has three states. `ok`: it responded to the last call or ping. `absent`: nothing is listening, because it
 * is stopped, has crashed or is being upgraded. `hung`: it accepts connections but does not respond (SIGSTOP, a
 * deadlock, a failing disk), which only a timeout can detect. External changes arrive through the engine's event
 * stream. After every interruption of the stream, the listener is told to rescan, because events may have been lost.
 *
 * A stopping engine still serves its open connections, and systemd makes new ones wait until the engine has started
 * again. After a sign of a restart, the engine therefore counts as absent unless it responds on a new connection.
 */
import type Docker from 'dockerode';
import { jsonOrNull } from '../../../crdt/json.ts';
import { timestampFromSeconds } from '../../../daemon/base/timestamps.ts';
import { PluginError, type PluginContext } from '../../api.ts';
import type { DockerConfig } from '../config.ts';
import {
  EngineClient,
  type EngineInfo,
  type EngineVersion,
  type Product,
} from './engine-client.ts';
import { reasonOf, engineRejected, statusOf, unreachable } from './errors.ts';
import type { Masker } from '../../../daemon/base/masker.ts';
import { maskError } from '../logs/masking.ts';
import { backoff, type Timers } from '../../timers.ts';
import { splitLines } from '../logs/output-lines.ts';
import { Readable, Stream } from 'node:stream';
import { definedFields } from '../../../daemon/base/defined.ts';

export type EngineState = 'ok' | 'absent' | 'hung';

/** The fields of an engine event that Trellis uses. */
export interface EngineEvent {
  readonly action: string;
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The event's exact timestamp by the engine's clock, if the engine reported one. */
  readonly at?: string;
  /** Set on a `kill` event if the engine stops the container because it is shutting down. */
  readonly isShutdown?: true;
}

export interface EngineListener {
  onEvent(event: EngineEvent): void;
  /** Whether Trellis is stopping this container. */
  isStopping(containerId: string): boolean;
  /** Called when a network or an image was removed. */
  onRemoval(): void;
  /** Called when events may have been missed and a full rescan is needed, including on the first connection. */
  onRelist(): void;
  onState(): void;
}

const notContacted = 'not contacted yet';
const restarting = 'it is stopping or starting';
const retryMsMin = 100;
const retryMsMax = 2_000;

interface CallLimits {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
  readonly mayBlock?: boolean;
}

export interface EngineParts {
  readonly engine: Engine;
  readonly context: PluginContext;
}

export class Engine {
  readonly timers: Timers;
  readonly endpoint: string;
  /** The engine's data directory, or null until the engine has described itself. */
  dataDir: string | null = null;
  readonly docker: Docker;
  readonly #client: EngineClient;
  readonly #config: DockerConfig;
  readonly #context: PluginContext;
  readonly #labels: readonly string[];
  /** Separate from `timers.stopped`, because a purge still calls the engine. */
  readonly #stopping = new AbortController();
  #listener: EngineListener | null = null;
  state: EngineState = 'absent';
  reason = notContacted;
  /** How often the engine has become available, which tells one outage from the next. */
  returns = 0;
  #version: EngineVersion | null = null;
  #info: EngineInfo | null = null;
  /** The time of the newest event, in seconds with nanoseconds, used as `since` when reconnecting. */
  #newest: string | undefined;
  #loop: Promise<void> | null = null;
  /** Set from a sign of a restart until the engine responds on a new connection. */
  #mayBeRestarting = false;
  #restartCheck: Promise<unknown> | null = null;

  /** `labels` ('key=value') selects the containers whose events are received. */
  constructor(context: PluginContext, config: DockerConfig, labels: readonly string[]) {
    this.#context = context;
    this.timers = context.timers;
    this.#config = config;
    this.#labels = labels;
    this.endpoint = config.endpoint ?? process.env['DOCKER_HOST'] ?? 'unix:///var/run/docker.sock';
    this.#client = new EngineClient(this.endpoint);
    this.docker = this.#client.docker;
  }

  /** Returns what masks secrets in the engine's responses, or null if this host has none. */
  readonly masker = (): Masker | null => this.#context.secrets?.masker() ?? null;

  /** True if the engine has been contacted and did not respond. */
  get isAway(): boolean {
    return this.state !== 'ok' && this.reason !== notContacted;
  }

  /** The engine's product name and version, or null until it has responded. */
  get product(): (Product & { readonly apiVersion: string }) | null {
    if (this.#version === null) return null;
    const { Version: version, ApiVersion: apiVersion, Components: parts = [] } = this.#version;
    return { name: parts[0]?.Name ?? '', version, apiVersion };
  }

  /** Starts listening for engine events in the background. Call this only once. */
  listen(listener: EngineListener): void {
    this.#listener = listener;
    this.#loop = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#loop;
  }

  /**
   * Makes one engine call with a timeout. Rejects with ENGINE_UNREACHABLE or ENGINE_REFUSED (`details.status` is the
   * HTTP status). `what` completes the phrase "failed to ...". `call` must pass its signal on as `abortSignal`. Set
   * `mayBlock` for calls on a single container, which can hang while that container is frozen or is being started,
   * stopped or removed. A timeout of such a call does not mark the engine as hung.
   */
  async call<T>(
    what: string,
    call: (signal: AbortSignal) => Promise<T>,
    options: CallLimits = {},
  ): Promise<T> {
    if (this.#restartCheck !== null) await this.#restartCheck;
    if (this.#mayBeRestarting) throw unreachable(this.endpoint, this.reason || restarting);
    return await this.#send(what, call, options);
  }

  /** Whether the engine is stopping or starting. Other calls wait for the result. Never rejects. */
  async isRestarting(): Promise<boolean> {
    this.#mayBeRestarting = true;
    this.#restartCheck ??= this.ping().finally(() => (this.#restartCheck = null));
    await this.#restartCheck;
    return this.#mayBeRestarting;
  }

  async #send<T>(
    what: string,
    call: (signal: AbortSignal) => Promise<T>,
    options: CallLimits,
  ): Promise<T> {
    const { timeoutMs = this.#config.callTimeoutMs, mayBlock = false } = options;
    const limit = this.timers.deadline(timeoutMs, [this.#stopping.signal, options.signal]);
    try {
      const result = await orAbort(call(limit.signal), limit.signal);
      // The signal must still be able to end a stream.
      if (!(result instanceof Stream)) limit.end();
      if (this.state !== 'ok' && !this.#mayBeRestarting) this.#setState('ok', '');
      return result;
    } catch (error) {
      limit.end();
      if (error instanceof PluginError) throw error;
      maskError(error, this.masker());
      if (limit.isExpired) {
        const reason = `the request to ${what} timed out after ${timeoutMs} ms`;
        // A slow pull or stop does not mean that the engine is hung. Only short calls and pings decide that.
        if (this.#mayBeRestarting) this.#setState('absent', restarting);
        else if (timeoutMs <= this.#config.callTimeoutMs && !mayBlock)
          this.#setState('hung', reason);
        throw unreachable(this.endpoint, reason, error);
      }
      const { code = '' } = error as NodeJS.ErrnoException;
      if (statusOf(error) !== undefined || !absentCodes.has(code))
        throw engineRejected(what, error);
      this.#setState('absent', reasonOf(error));
      throw unreachable(this.endpoint, reasonOf(error), error);
    }
  }

  /** Returns the engine's cgroup driver, 'cgroupfs' or 'systemd'. Rejects like `call`. */
  async cgroupDriver(): Promise<string> {
    return (await this.setup()).CgroupDriver;
  }

  /** Returns the engine's configuration, cached since the engine last started. Rejects like `call`. */
  async setup(): Promise<EngineInfo> {
    return this.#info ?? (await this.describe());
  }

  /** Fetches the engine's configuration, bypassing the cache. */
  async describe(): Promise<EngineInfo> {
    this.#info = await this.call('report its configuration', (signal) => this.#client.info(signal));
    this.dataDir = this.#info.DockerRootDir;
    return this.#info;
  }

  /** Pings the engine now and returns its state. Never rejects. */
  async ping(): Promise<EngineState> {
    const ping = async (signal: AbortSignal): Promise<void> => {
      const isNewConnection = this.#mayBeRestarting;
      if (isNewConnection) this.#client.closeIdle();
      await this.#client.ping(signal);
      // A version request makes the engine spawn two processes, so only send one if the engine may have been replaced.
      if (this.#version === null || this.state !== 'ok' || isNewConnection)
        this.#version = await this.#client.version(signal);
      if (isNewConnection) this.#mayBeRestarting = false;
    };
    const timeoutMs = this.#config.pingTimeoutMs;
    // A failed call has already updated the state.
    await this.#send('respond to a ping', ping, { timeoutMs }).catch(() => undefined);
    return this.state;
  }

  #setState(state: EngineState, reason: string): void {
    const isNew = state !== this.state;
    this.state = state;
    this.reason = reason;
    if (!isNew) return;
    if (state === 'ok') this.returns++;
    // Clear the cache, because the engine may come back with a different configuration.
    this.#info = null;
    this.#context.log.info('docker.engine', { state, reason });
    this.#listener?.onState();
  }

  /** Connects to the engine and reads its events, reconnecting whenever the stream breaks, until stopped. */
  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    for (let failures = 1; !signal.aborted; failures++) {
      if ((await this.ping()) === 'ok') {
        failures = 1;
        await this.#streamEvents().catch((error: unknown) => {
          // Engine restarts are normal. The next ping updates the state.
          this.#context.log.debug('docker.events-ended', { reason: reasonOf(error) });
        });
      }
      const retryMs = backoff(failures, retryMsMin, retryMsMax);
      await this.timers.pause(retryMs * (0.5 + Math.random()), signal);
    }
  }

  async #streamEvents(): Promise<void> {
    const done = new AbortController();
    const signal = AbortSignal.any([this.#stopping.signal, done.signal]);
    const open = async (filters: object, since?: string): Promise<Readable> => {
      // dockerode's published type supports neither nanoseconds nor the abort signal.
      const options = definedFields({
        filters: JSON.stringify(filters),
        abortSignal: signal,
        since,
      });
      const stream = await this.call('stream events', () =>
        this.docker.getEvents(options as object),
      );
      signal.addEventListener('abort', () => (stream as Readable).destroy(), { once: true });
      return stream as Readable;
    };
    let [isShutdown, hasEnded] = [false, false];
    const report = async (event: EngineEvent): Promise<void> => {
      const isOthersKill = event.action === 'kill' && !this.#listener?.isStopping(event.id);
      // After a quick restart, the new engine responds to the check, but the stream of the old one has ended.
      if (isOthersKill) isShutdown ||= (await this.isRestarting()) || hasEnded;
      this.#listener?.onEvent(isOthersKill && isShutdown ? { ...event, isShutdown } : event);
    };
    // A hung engine keeps the stream open without sending anything. A failed ping closes it, so that a rescan happens
    // once the engine recovers. The stream of a stopping engine stays open, because it reports the containers' exits.
    const stopPings = this.timers.loop(this.#config.pingIntervalMs, async () => {
      const state = await this.ping();
      if (!this.#mayBeRestarting && (state !== 'ok' || isShutdown)) done.abort();
    });
    let reported = Promise.resolve();
    try {
      // Events of networks and images have no labels, so they need their own stream. It breaks with the other one.
      const removals = await open({ type: ['network', 'image'], event: ['destroy', 'delete'] });
      removals.on('data', () => this.#listener?.onRemoval()).on('error', () => undefined);
      const stream = await open({ type: ['container'], label: this.#labels }, this.#newest);
      this.#listener?.onRelist();
      for await (const line of splitLines(stream)) {
        const event = this.#parseEvent(line);
        // Keep reading meanwhile, because a stream that breaks drops its unread events.
        if (event !== null) reported = reported.then(() => report(event));
      }
    } finally {
      // Only an engine that exits ends a stream.
      hasEnded = !signal.aborted && this.state !== 'hung';
      done.abort();
      stopPings();
      await reported;
      if (hasEnded) {
        this.#info = null;
        await this.isRestarting();
      }
    }
  }

  #parseEvent(line: string): EngineEvent | null {
    const raw = jsonOrNull(line) as {
      Action?: string;
      timeNano?: number;
      Actor?: { ID?: string; Attributes?: Record<string, string> };
    } | null;
    // A crashing engine may truncate the last line. The rescan that follows makes up for the lost event.
    if (raw === null) return null;
    const nanoS = typeof raw.timeNano === 'number' ? (raw.timeNano / 1e9).toFixed(9) : null;
    this.#newest = nanoS ?? this.#newest;
    return {
      action: raw.Action ?? '',
      id: raw.Actor?.ID ?? '',
      labels: raw.Actor?.Attributes ?? {},
      ...(nanoS === null ? {} : { at: timestampFromSeconds(nanoS) }),
    };
  }
}

const absentCodes: ReadonlySet<string> = new Set([
  'ENOENT',
  'ECONNREFUSED',
  'ECONNRESET',
  'EPIPE',
  'EACCES',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'ETIMEDOUT',
  'HPE_INVALID_CONSTANT',
]);

/** Rejects when the signal aborts, even if the promise never settles, as happens with some dockerode calls. */
export async function orAbort<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  if (signal.aborted) {
    // The call has already started, so its failure must be caught, or the unhandled rejection would crash the process.
    promise.then(discard, () => undefined);
    throw signal.reason as Error;
  }
  const aborted = Promise.withResolvers<never>();
  const onAbort = (): void => aborted.reject(signal.reason as Error);
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    return await Promise.race([promise, aborted.promise]);
  } finally {
    signal.removeEventListener('abort', onAbort);
    if (signal.aborted) promise.then(discard, () => undefined);
  }
}

/**
 * Discards a response that arrived after its call was aborted. An abandoned stream would crash the process on its first
 * error.
 */
function discard(late: unknown): void {
  if (late instanceof Readable) late.on('error', () => undefined).destroy();
}
