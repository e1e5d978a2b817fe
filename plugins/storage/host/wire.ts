/**
 * The replication protocol. Each message is one tag byte followed by either rsync or `btrfs send` data, or one JSON
 * value.
 *
 * 1. The client sends a request (JSON), and the server responds (JSON).
 * 2. Both sides exchange data.
 * 3. The server sends a final message (JSON). Both sides close, or go back to 1 if both have set `isReusable`.
 *
 * The server may send an empty data message at any time as a keep-alive. It responds to a `VerifyRequest` with the data
 * of a manifest (see `verify/manifest.ts`) and the final message.
 */
import type { ReplicationMethod } from '../../../crdt/facts/storage-fact.ts';
import { CopyError, copyFailed } from './copy-error.ts';
import { z } from 'zod';
import { jsonOrNull } from '../../../crdt/json.ts';
import { flagOrFalse, optional, orNull, parseAs, type Parsed } from '../../../crdt/shapes.ts';
import { textAs, textOrEmpty, textOrNull } from '../../../crdt/shapes.ts';
import type { StorageStream } from './ports.ts';
import type { Timers } from '../../timers.ts';

const copyRequest = z.object({
  v: z.literal(1),
  id: z.string(),
  /** The lease epoch of the primary to replicate from. A primary with a different epoch rejects the request. */
  epoch: z.int(),
  /** Requests a consistent copy even if services are writing. They are paused briefly to make it. */
  isSnapshot: z.boolean(),
  /**
   * Requests every write up to now. With rsync, this is only for the final transfer, when the services have stopped.
   * Earlier releases do not send it.
   */
  isLast: flagOrFalse,
  /** The version number of the standby's replica, or 0 if it has no replica from this lease epoch. */
  have: z.int(),
  /** The arguments with which the local rsync would start the remote one. */
  args: z.string().max(256).array().max(16),
  /** The snapshots that the standby has. If present, requests a btrfs send stream; otherwise requests rsync. */
  snapshots: z.string().array().optional(),
  /** Whether another request may follow on this stream. Earlier releases ignore it. */
  isReusable: z.boolean().optional(),
});

/** Asks for the checksums of the version that a standby has. Only for a primary whose status has `verification`. */
const verifyRequest = z.object({
  v: z.literal(1),
  kind: z.literal('verify'),
  id: z.string(),
  epoch: z.int(),
  version: z.int(),
  method: textAs<ReplicationMethod>(),
  /** The name of the replica's snapshot. Ignored with rsync. */
  snapshot: z.string(),
});

/** The snapshot whose send stream follows. */
const snapshotOffer = z.object({
  name: z.string(),
  /** The parent snapshot of an incremental stream, or null for a full copy. */
  parent: textOrNull,
  /** The time since the snapshot last included all writes, or null if newer snapshots exist. */
  ageMs: orNull(z.number().min(0)),
});

const copyAnswer = z.union([
  // `wallMs` is the server's wall-clock time. A response to a snapshot request has no `snapshot` if there is nothing newer.
  z.object({ isOk: z.literal(true), wallMs: z.number(), snapshot: optional(snapshotOffer) }),
  z.object({ isOk: z.literal(false), code: textOrEmpty, why: textOrEmpty }),
]);

/** `version` is the version that was copied, or null if the data changed during the transfer. */
const copyEnd = z.object({
  exit: z.int(),
  version: z.int().nullable(),
  why: textOrEmpty,
  isReusable: z.boolean().optional(),
});

export type CopyRequest = Parsed<typeof copyRequest>;
export type VerifyRequest = Parsed<typeof verifyRequest>;
export type SnapshotOffer = Parsed<typeof snapshotOffer>;
export type CopyAnswer = Parsed<typeof copyAnswer>;
export type CopyEnd = Parsed<typeof copyEnd>;

export type Part =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'json'; readonly value: unknown };

/**
 * The options that a standby passes to the rsync on the primary. `--timeout` makes that rsync exit after so many
 * seconds without any data transfer.
 */
export const senderOptions: readonly string[] = ['--timeout=20', '--numeric-ids'];
/**
 * The short rsync options that a standby may request: those that rsync 3.1 to 3.5 derive from `localOptions` and
 * `--ignore-times`, and `c` from earlier Trellis releases. The letters after `e` are protocol capabilities. Other
 * options could follow links out of the storage or (`s`) read new, unchecked arguments from the stream.
 */
const senderFlags = /^-[lHogDtpAXrcIS]+e[0-9]*\.[0-9]*[a-zA-Z]*$/;
const jsonBytesMax = 16 << 10;

export function bytesPart(...chunks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([Uint8Array.of(0), ...chunks]);
}

export function jsonPart(value: CopyRequest | VerifyRequest | CopyAnswer | CopyEnd): Uint8Array {
  const out = bytesPart(new TextEncoder().encode(JSON.stringify(value)));
  out[0] = 1;
  return out;
}

/** Parses a message. Returns null if it is neither data nor valid JSON. */
export function readPart(message: Uint8Array): Part | null {
  const bytes = message.subarray(1);
  if (message[0] === 0) return { kind: 'bytes', bytes };
  if (message[0] !== 1 || bytes.length > jsonBytesMax) return null;
  const value = jsonOrNull(new TextDecoder().decode(bytes));
  return value === null ? null : { kind: 'json', value };
}

/** Reads the first message of a stream. Returns null if it is not a valid request. */
export async function firstRequest(
  messages: AsyncIterator<Uint8Array>,
): Promise<CopyRequest | VerifyRequest | null> {
  const first = await messages.next();
  if (first.done === true) return null;
  const part = readPart(first.value);
  if (part?.kind !== 'json') return null;
  return parseAs(verifyRequest, part.value) ?? parseAs(copyRequest, part.value);
}

export const readAnswer = (value: unknown): CopyAnswer | null => parseAs(copyAnswer, value);
export const readEnd = (value: unknown): CopyEnd | null => parseAs(copyEnd, value);

/**
 * Validates the peer's rsync arguments and returns those to run, or null to reject them. Only sender mode and the
 * options that a Trellis client produces are allowed, and the requested path is replaced with the storage's.
 */
export function senderArgs(args: readonly string[], path: string): readonly string[] | null {
  const at = args.indexOf('--server');
  const [server, sender, letters, ...rest] = at === -1 ? [] : args.slice(at);
  const dot = rest.indexOf('.');
  const isOurs =
    server === '--server' &&
    sender === '--sender' &&
    senderFlags.test(letters ?? '') &&
    rest.slice(0, dot).every((option) => senderOptions.includes(option)) &&
    rest.length === dot + 2;
  return isOurs ? ['--server', '--sender', letters ?? '', ...senderOptions, '.', `${path}/`] : null;
}

/** Reads the next message, skipping empty keep-alive messages. */
export async function nextPart(messages: AsyncIterator<Uint8Array>): Promise<Part> {
  for (;;) {
    const next = await messages.next();
    const part = next.done === true ? null : readPart(next.value);
    if (part === null) throw copyFailed('the primary closed the transfer early');
    if (part.kind === 'json' || part.bytes.length > 0) return part;
  }
}

/** Converts a message that a standby did not expect, usually a refusal, to an error. */
export function toCopyError(value: unknown): CopyError {
  const answer = readAnswer(value);
  return answer?.isOk === false
    ? new CopyError(answer.code, answer.why)
    : copyFailed('the primary sent an invalid message');
}

/** The primary sends a keep-alive message at least this often, even while it is only preparing. */
export const keepAliveMs = 5_000;
/** The timeout for a silent peer. It is well above the keep-alive interval, to allow for a very busy host. */
const silenceMsMax = 20_000;

/** Wraps a stream so that sending or receiving rejects and aborts it after `silenceMs`. `signal` aborts it earlier. */
export function withTimeouts(
  timers: Timers,
  stream: StorageStream,
  signal?: AbortSignal,
  silenceMs = silenceMsMax,
): StorageStream {
  if (signal?.aborted === true) stream.abort('canceled');
  signal?.addEventListener('abort', () => stream.abort('canceled'), { once: true });
  const silent = Symbol('silent');
  const within = async <T>(work: Promise<T>): Promise<T> => {
    const result = await timers.within(silenceMs, work, (): typeof silent => silent);
    if (result !== silent) return result;
    const why = `the other host did not respond for ${silenceMs} ms`;
    stream.abort(why);
    throw new Error(why);
  };
  return {
    send: (message) => within(stream.send(message)),
    messages: {
      [Symbol.asyncIterator]: () => {
        const messages = stream.messages[Symbol.asyncIterator]();
        return { next: () => within(messages.next()) };
      },
    },
    close: () => stream.close(),
    abort: (reason) => stream.abort(reason),
    ended: stream.ended,
  };
}
