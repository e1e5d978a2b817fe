/** Reads container logs and runs commands in containers. */
import type { Duplex } from 'node:stream';
import { PluginError } from '../../api.ts';
import type { ContainerRuntime, ExecSession, LogOptions } from '../../container-runtime.ts';
import type { Engine } from '../engine/engine.ts';
import { isMissing, unlessMissing } from '../engine/errors.ts';
import { type LogPiece, separateRuns } from './output-lines.ts';
import { cgroupsOf } from '../exclusive/gate-processes.ts';
import type { Exec } from 'dockerode';
import { sendSignal } from '../../../daemon/base/system-calls.ts';
import { timeOf } from '../containers/container-state.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

const lastOutputLines = 5;
const lastOutputMsMax = 10_000;

const frameHeaderBytes = 8;
/** How long to poll for an exit code, which the engine learns shortly after the output ends. */
const exitPollMsMax = 5_000;

export async function* logs(
  engine: Engine,
  containerId: string,
  options: LogOptions,
  /**
   * Set this if the container may be frozen, so that it is not inspected, which could hang. It is then assumed to have
   * no TTY.
   */
  isClosed = false,
): AsyncGenerator<LogPiece> {
  const { signal } = options;
  const container = engine.docker.getContainer(containerId);
  const inspect = () =>
    engine.call('read logs', (abortSignal) => container.inspect({ abortSignal }), { signal });
  const isTty = !isClosed && (await named(containerId, inspect)).Config.Tty;
  const query = {
    stdout: true,
    stderr: true,
    timestamps: options.timestamps ?? false,
    ...(options.tail === undefined ? {} : { tail: options.tail }),
    // The engine accepts fractional seconds, and dockerode's published type requires a number.
    ...(options.sinceMs === undefined ? {} : { since: options.sinceMs / 1000 }),
    ...(options.since === undefined ? {} : { since: secondsOf(options.since) as never }),
  };
  // Timestamps already tell runs apart, and Podman also splits short lines into several entries.
  const separates = !query.timestamps && engine.product?.name === 'Engine';
  const piecesOf = (source: Chunks): AsyncGenerator<LogPiece> =>
    separates ? separateRuns(demux(source, isTty)) : demux(source, isTty);
  if (!options.follow) {
    // Reading the whole log is safe, because every Trellis container has a log size limit.
    const whole = await engine.call(
      'read logs',
      (abortSignal) => container.logs({ ...query, follow: false, abortSignal }),
      { signal },
    );
    yield* piecesOf([whole]);
    return;
  }
  const stream = await engine.call(
    'follow logs',
    () => container.logs({ ...query, follow: true, abortSignal: signal }),
    { signal },
  );
  yield* piecesOf(untilAborted(stream as Duplex, options.signal));
}

/**
 * Formats a timestamp as seconds with all nine decimals, for Docker's `since` option. A JavaScript number would lose
 * precision, and log lines could be returned twice.
 */
export function secondsOf(timestamp: string): string {
  const [, fraction = ''] = /\.(\d+)/.exec(timestamp) ?? [];
  return `${Math.floor(Date.parse(timestamp) / 1000)}.${fraction.padEnd(9, '0')}`;
}

export async function startedAt(engine: Engine, containerId: string): Promise<string | null> {
  const container = engine.docker.getContainer(containerId);
  const found = await unlessMissing(
    engine.call("report a container's start time", (abortSignal) =>
      container.inspect({ abortSignal }),
    ),
  );
  return found === null || timeOf(found.State.StartedAt) === 0 ? null : found.State.StartedAt;
}

/**
 * Returns the last log lines of an exited container, without inspecting it (see `logs`). Rejects if the engine call
 * fails.
 */
export async function lastOutput(engine: Engine, containerId: string): Promise<string> {
  const signal = engine.timers.timeout(lastOutputMsMax);
  const parts: Uint8Array[] = [];
  const options = { follow: false, tail: lastOutputLines, signal };
  for await (const { bytes } of logs(engine, containerId, options, true)) parts.push(bytes);
  const text = Buffer.concat(parts).toString('utf8');
  return engine.masker()?.mask(text) ?? text;
}

export async function exec(
  engine: Engine,
  containerId: string,
  options: Parameters<ContainerRuntime['exec']>[1],
): Promise<ExecSession> {
  const container = engine.docker.getContainer(containerId);
  const { env, user, workingDir } = options;
  const exec = await named(containerId, () =>
    engine.call('run a command', (signal) =>
      container.exec({
        Cmd: [...options.command],
        Tty: options.isTty,
        AttachStdin: true,
        AttachStdout: true,
        AttachStderr: true,
        ...definedFields({ Env: env?.slice(), User: user, WorkingDir: workingDir }),
        abortSignal: signal,
      }),
    ),
  );
  const stream = await engine.call(
    'run a command',
    () => exec.start({ hijack: true, stdin: true, Tty: options.isTty }),
    { signal: options.signal },
  );
  const ended = Promise.withResolvers<void>();
  // An engine crash ends the session. The reader of the output or the exit code gets the error.
  for (const event of ['close', 'end', 'error']) stream.on(event, () => ended.resolve());
  if (options.isTty)
    options.signal.addEventListener('abort', () => {
      // Ignore engine errors, because the caller has already disconnected.
      hangUp(engine, containerId, exec).catch(() => undefined);
    });
  return {
    output: demux(untilAborted(stream, options.signal), options.isTty),
    write: async (bytes) => {
      if (stream.writableEnded || stream.destroyed || stream.write(bytes)) return;
      await waitForDrain(stream);
    },
    end: () => void stream.end(),
    resize: async (columns, rows) => {
      await engine.call('resize a terminal', () => exec.resize({ h: rows, w: columns }));
    },
    exitCode: async () => {
      await ended.promise;
      return await exitCodeOf(engine, exec, options.signal);
    },
  };
}

/** Resolves when the command has consumed its buffered input or will never read again. */
export async function waitForDrain(stream: Duplex): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const ends = ['drain', 'close', 'error'] as const;
  for (const event of ends) stream.once(event, resolve);
  await promise;
  for (const event of ends) stream.off(event, resolve);
}

async function exitCodeOf(engine: Engine, exec: Exec, signal: AbortSignal): Promise<number> {
  const [action, reason] = ['report an exit code', 'the command is still running'];
  signal.throwIfAborted();
  const polling = { everyMs: 50, timeoutMs: exitPollMsMax, signal };
  const code = await engine.timers.poll(polling, async () => {
    const { Running, ExitCode } = await engine.call(action, () => exec.inspect());
    return Running ? null : ExitCode;
  });
  if (code === null) throw new PluginError('ENGINE_REFUSED', { action, reason }, reason);
  return code;
}

/**
 * Splits the engine's multiplexed stream into stdout and stderr. Without a TTY, each frame has an 8-byte header: the
 * first byte is the stream, and the last four are the length. Payloads are passed on as they arrive, so the frame size
 * needs no limit.
 */
export async function* demux(source: Chunks, isTty: boolean): AsyncGenerator<LogPiece> {
  let header = Buffer.alloc(0);
  let stream: LogPiece['stream'] = 'stdout';
  let left = 0;
  let isFirst = false;
  for await (const bytes of source) {
    if (isTty) {
      yield { stream, bytes };
      continue;
    }
    let at = 0;
    while (at < bytes.length) {
      if (left === 0) {
        const more = bytes.subarray(at, at + frameHeaderBytes - header.length);
        header = Buffer.concat([header, more]);
        at += more.length;
        if (header.length < frameHeaderBytes) break;
        stream = header[0] === 2 ? 'stderr' : 'stdout';
        left = header.readUInt32BE(4);
        header = Buffer.alloc(0);
        isFirst = true;
        continue;
      }
      const payload = bytes.subarray(at, at + left);
      at += payload.length;
      left -= payload.length;
      yield { stream, bytes: payload, isFirst };
      isFirst = false;
    }
  }
}

async function* untilAborted(stream: Duplex, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const destroy = (): void => void stream.destroy();
  signal.addEventListener('abort', destroy, { once: true });
  try {
    for await (const chunk of stream) yield chunk as Uint8Array;
  } catch (error) {
    // An error after an abort is expected. Any other error tells the reader that the engine disconnected.
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener('abort', destroy);
    stream.destroy();
  }
}

async function named<T>(containerId: string, call: () => Promise<T>): Promise<T> {
  if (!/^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/.test(containerId)) throw notFound(containerId);
  return await call().catch((error: unknown) => {
    throw isMissing(error) ? notFound(containerId, error) : error;
  });
}

function notFound(containerId: string, cause?: unknown): PluginError {
  const details = { kind: 'container', name: containerId, list: 'trellis ps' };
  return new PluginError('NOT_FOUND', details, `container '${containerId}' not found`, cause);
}

/** The PID is polled, because a command may produce output before the engine knows its PID. */
const pidPolling = { everyMs: 100, timeoutMs: 5_000 };

/**
 * Sends SIGHUP to an exec command when its terminal disconnects, as a real terminal would. Container engines would let
 * it run for as long as the container does.
 */
async function hangUp(engine: Engine, containerId: string, command: Exec): Promise<void> {
  const found = await engine.timers.poll(pidPolling, async () => {
    const info = await engine.call("inspect a terminal session's process", () => command.inspect());
    return info.Running && info.Pid === 0 ? null : info;
  });
  if (found?.Running !== true) return;
  // Verify through the kernel that the PID belongs to the container, because the engine may run in a different PID
  // namespace.
  if (cgroupsOf(found.Pid).includes(containerId)) sendSignal(found.Pid, 'SIGHUP');
}
