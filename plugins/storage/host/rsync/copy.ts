/**
 * Replicates a storage from the primary to this host, with rsync on both ends and a Trellis stream between them. rsync
 * starts a "remote shell" to reach the other side, which here is a short script that connects its pipes to this
 * process.
 */
import type { Duplex, Writable } from 'node:stream';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CopyError, copyFailed } from '../copy-error.ts';
import type { StorageStream } from '../ports.ts';
import {
  bytesPart,
  jsonPart,
  readAnswer,
  readEnd,
  readPart,
  senderArgs,
  senderOptions,
  type CopyEnd,
  type CopyRequest,
} from '../wire.ts';
import { killedExit, missingExit, plainEnv } from '../programs.ts';
import { startProgram, type StartedProgram } from '../../../../daemon/system/start-program.ts';

/** The relay script's file descriptors for data from and to the other host. */
const relayIn = 3;
const relayOut = 4;
const relayText = `#!/bin/sh
for one do printf '%s\\n' "$one"; done >&${relayOut}
printf '\\n' >&${relayOut}
exec 5<&0
cat <&5 >&${relayOut} ${relayIn}<&- &
exec cat <&${relayIn} 5<&- ${relayOut}>&-
`;
/**
 * The options for every rsync copy. Timestamps are compared to the nanosecond, because by default rsync treats files of
 * equal size that changed within the same second as identical.
 */
export const localOptions: readonly string[] = [
  '-aHAXS',
  '--delete',
  '--modify-window=-1',
  '--numeric-ids',
];
const argsBytesMax = 8 << 10;
const errorCharsMax = 2_000;

export interface Basis {
  readonly path: string;
  /** True for a replica that Trellis owns. Otherwise it is quarantined data that must stay unchanged. */
  readonly isOurs: boolean;
  /** Whether equal timestamps imply equal content. */
  readonly isProven: boolean;
}

function basisOptions(basis: Basis | null): readonly string[] {
  if (basis === null) return [];
  // Never hard-link quarantined files, because an in-place write would change both copies.
  const from = basis.isOurs ? `--link-dest=${basis.path}` : `--copy-dest=${basis.path}`;
  // Avoid `--checksum`: rsync sends nothing while it reads a large file, which would exceed both sides' timeouts.
  return basis.isProven ? [from] : [from, '--ignore-times'];
}

/** rsync's exit code for files that were deleted during the transfer. */
const vanishedExit = 24;
/** rsync's exit code for files that could not be read or written. */
const partialExit = 23;

/**
 * Whether another pass may fix this rsync error. A file that shrinks while it is read causes one, but an unreadable
 * file that is not being written to would fail again.
 */
export function isRetryable(exit: number, isWrittenTo: boolean): boolean {
  return exit === vanishedExit || (exit === partialExit && isWrittenTo);
}

export async function writeRelay(dir: string): Promise<string> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const path = join(dir, 'relay.sh');
  await writeFile(path, relayText, { mode: 0o700 });
  return path;
}

/**
 * Makes `to` match the primary's data. Rejects with a CopyError, and keeps the data received so far for the next
 * attempt.
 */
export async function pull(options: {
  readonly relay: string;
  readonly to: string;
  /** A directory whose unchanged files are hard-linked instead of fetched, or copied if it must stay unchanged. */
  readonly basis: Basis | null;
  /** Opens a stream that has timeouts. */
  readonly open: () => Promise<StorageStream>;
  readonly request: Omit<CopyRequest, 'v' | 'args'>;
  /**
   * Called when the primary starts sending, with its wall-clock time. Files that were last modified before then cannot
   * have been copied half-written.
   */
  readonly onBegin: (wallMs: number) => void;
  readonly signal: AbortSignal;
}): Promise<CopyEnd> {
  const { relay, to, basis, signal } = options;
  // Use blocking I/O, because the relay is a shell script that cannot handle temporarily full pipes.
  const fixed = [...localOptions, ...senderOptions, '--blocking-io'];
  const args = [...fixed, ...basisOptions(basis), '-e', relay, 'active:/', `${to}/`];
  const { child } = startProgram('rsync', args, {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe', 'pipe'],
    signal,
    env: plainEnv(),
  });
  const ended = exitOf(child);
  const errors = collectText(child.stderr);
  try {
    return await runTransfer(child, ended, options);
  } catch (error) {
    child.kill('SIGKILL');
    const stderr = errors();
    throw error instanceof CopyError || stderr === '' ? error : copyFailed(stderr);
  } finally {
    await ended;
    // Closing the pipes makes the relay's processes exit.
    for (const pipe of [child.stdio[relayIn], child.stdio[relayOut]]) (pipe as Duplex).destroy();
  }
}

async function runTransfer(
  child: StartedProgram['child'],
  ended: Promise<number>,
  options: Parameters<typeof pull>[0],
): Promise<CopyEnd> {
  const incoming = child.stdio[relayIn] as Duplex;
  const outgoing = child.stdio[relayOut] as Duplex;
  const chunks = outgoing[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  const { args, rest } = await readArgs(chunks);
  const stream = await options.open();
  // Stop waiting for the other host if the local rsync fails.
  void ended.then((exit) => {
    // These exit codes mean that the pass completed, and the primary's final message has the details.
    if (![0, vanishedExit, partialExit].includes(exit)) stream.abort(describeRsyncExit(exit));
  });
  try {
    await stream.send(jsonPart({ v: 1, ...options.request, args }));
    if (rest.length > 0) await stream.send(bytesPart(rest));
    // Ignore errors here. The reader reports a broken stream.
    sendAll(chunks, stream).catch(() => undefined);
    const end = await receive(stream, incoming, options.onBegin);
    incoming.end();
    const exit = await ended;
    if (isRetryable(exit, end.version === null)) return { ...end, version: null };
    if (exit !== 0) throw copyFailed(describeRsyncExit(exit));
    return end;
  } finally {
    stream.abort('the transfer finished');
  }
}

/** Passes the primary's data to the local rsync, and resolves to the primary's final message. */
async function receive(
  stream: StorageStream,
  incoming: Duplex,
  onBegin: (wallMs: number) => void,
): Promise<CopyEnd> {
  let isAnswered = false;
  incoming.on('error', () => stream.abort('the local rsync exited'));
  for await (const message of stream.messages) {
    const part = readPart(message);
    if (part === null) throw copyFailed('the primary sent an invalid message');
    if (part.kind === 'bytes') {
      // An empty message is only a keep-alive.
      if (part.bytes.length === 0) continue;
      if (!isAnswered) throw copyFailed('the primary sent data before its response');
      await write(incoming, part.bytes);
      continue;
    }
    const answer = readAnswer(part.value);
    if (answer?.isOk === false) throw new CopyError(answer.code, answer.why);
    if (isAnswered) {
      const end = readEnd(part.value);
      if (end === null) throw copyFailed('the primary sent an invalid final message');
      if (isRetryable(end.exit, end.version === null)) return { ...end, version: null };
      if (end.exit !== 0) throw copyFailed(end.why);
      return end;
    }
    if (answer === null) throw copyFailed('the primary sent an invalid response');
    isAnswered = true;
    onBegin(answer.wallMs);
  }
  throw copyFailed('the primary closed the transfer early');
}

/** Runs rsync as the sender of `path`, and resolves to its exit code and error output. */
export async function serve(
  request: CopyRequest,
  path: string,
  stream: StorageStream,
  messages: AsyncIterator<Uint8Array>,
): Promise<{ exit: number; why: string }> {
  const args = senderArgs(request.args, path);
  if (args === null) return { exit: 1, why: "the standby's rsync sent unsupported arguments" };
  const { child } = startProgram('rsync', args, { signal: stream.ended, env: plainEnv() });
  const ended = exitOf(child);
  const errors = collectText(child.stderr);
  // Stop rsync if the stream fails. The stream's `ended` signal reports that too.
  feed(messages, child.stdin).catch(() => child.kill('SIGKILL'));
  for await (const chunk of child.stdout) await stream.send(bytesPart(chunk as Buffer));
  const exit = await ended;
  return { exit, why: exit === 0 ? '' : errors() || describeRsyncExit(exit) };
}

async function feed(messages: AsyncIterator<Uint8Array>, input: Writable): Promise<void> {
  for (let next = await messages.next(); next.done !== true; next = await messages.next()) {
    const part = readPart(next.value);
    if (part?.kind !== 'bytes')
      throw new Error('received an unexpected message instead of rsync data');
    await write(input, part.bytes);
  }
}

async function sendAll(chunks: AsyncIterator<Buffer>, stream: StorageStream): Promise<void> {
  for (let next = await chunks.next(); next.done !== true; next = await chunks.next())
    await stream.send(bytesPart(next.value));
}

/**
 * Reads the relay's arguments, which come one per line and end with an empty line. The bytes after that are rsync's
 * data.
 */
async function readArgs(
  chunks: AsyncIterator<Buffer>,
): Promise<{ args: readonly string[]; rest: Uint8Array }> {
  let all = Buffer.alloc(0);
  for (;;) {
    const next = await chunks.next();
    if (next.done === true) throw copyFailed('rsync did not start');
    all = Buffer.concat([all, next.value]);
    const end = all.indexOf('\n\n');
    if (end >= 0)
      return { args: all.subarray(0, end).toString().split('\n'), rest: all.subarray(end + 2) };
    if (all.length > argsBytesMax) throw copyFailed('the rsync arguments are too long');
  }
}

function write(out: NodeJS.WritableStream, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    out.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}

/** Does not wait for the pipes to close, because the relay keeps them open until this process closes its ends. */
function exitOf(child: StartedProgram['child']): Promise<number> {
  return new Promise((resolve) => {
    // A failed spawn or an abort is reported as an error, and a killed process has a null exit code.
    child.on('error', () => resolve(missingExit));
    child.on('exit', (code) => resolve(code ?? killedExit));
  });
}

/** Keeps the start of the error output, which names the cause. */
function collectText(stream: NodeJS.ReadableStream): () => string {
  let text = '';
  stream.on('data', (chunk: string) => {
    if (text.length < errorCharsMax) text += chunk;
  });
  return () => text.trim().slice(0, errorCharsMax);
}

export function describeRsyncExit(exit: number | null): string {
  return exit === missingExit
    ? 'rsync is not installed on one of the hosts; run `trellis doctor` there for install instructions'
    : `rsync exited with code ${exit}`;
}
