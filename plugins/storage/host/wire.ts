/**
 * The replication protocol. Each message is one tag byte followed by either rsync or `btrfs send` data, or one JSON
 * value.
 *
 * 1. The client sends a request (JSON), and the server responds (JSON).
 * 2. Both sides exchange data.
 * 3. The server sends a final message (JSON), and both sides close.
 *
 * The server may send an empty data message at any time as a keep-alive. It responds to a `VerifyRequest` with the data
 * of a manifest (see `verify/manifest.ts`) and the final message.
 */
import type { ReplicationMethod } from '../../../crdt/facts/storage-fact.ts';
import { CopyError, copyFailed } from './copy-error.ts';

export interface CopyRequest {
  readonly v: 1;
  readonly id: string;
  /** The lease epoch of the primary to replicate from. A primary with a different epoch rejects the request. */
  readonly epoch: number;
  /** Requests a consistent copy even if services are writing. They are paused briefly to make it. */
  readonly isSnapshot: boolean;
  /** Requests every write up to now. With rsync, this is only for the final transfer, when the services have stopped. */
  readonly isLast: boolean;
  /** The version number of the standby's replica, or 0 if it has no replica from this lease epoch. */
  readonly have: number;
  /** The arguments with which the local rsync would start the remote one. */
  readonly args: readonly string[];
  /** The snapshots that the standby has. If present, requests a btrfs send stream; otherwise requests rsync. */
  readonly snapshots?: readonly string[];
}

/** Asks for the checksums of the version that a standby has. Only for a primary whose status has `verification`. */
export interface VerifyRequest {
  readonly v: 1;
  readonly kind: 'verify';
  readonly id: string;
  readonly epoch: number;
  readonly version: number;
  readonly method: ReplicationMethod;
  /** The name of the replica's snapshot. Ignored with rsync. */
  readonly snapshot: string;
}

/** The snapshot whose send stream follows. */
export interface SnapshotOffer {
  readonly name: string;
  /** The parent snapshot of an incremental stream, or null for a full copy. */
  readonly parent: string | null;
  /** The time since the snapshot last included all writes, or null if newer snapshots exist. */
  readonly ageMs: number | null;
}

export type CopyAnswer =
  /**
   * `wallMs` is the server's wall-clock time. A response to a snapshot request has no `snapshot` if there is nothing
   * newer.
   */
  | { readonly isOk: true; readonly wallMs: number; readonly snapshot?: SnapshotOffer }
  | { readonly isOk: false; readonly code: string; readonly why: string };

export interface CopyEnd {
  readonly exit: number;
  /** The version that was copied, or null if the data changed during the transfer. */
  readonly version: number | null;
  readonly why: string;
}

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
  try {
    return { kind: 'json', value: JSON.parse(new TextDecoder().decode(bytes)) as unknown };
  } catch {
    // The peer sent invalid JSON. The caller aborts the transfer with an error.
    return null;
  }
}

export function readRequest(value: unknown): CopyRequest | null {
  const raw = value as Partial<CopyRequest> | null;
  const isValid =
    raw?.v === 1 &&
    typeof raw.id === 'string' &&
    Number.isSafeInteger(raw.epoch) &&
    Number.isSafeInteger(raw.have) &&
    typeof raw.isSnapshot === 'boolean' &&
    Array.isArray(raw.args) &&
    raw.args.length <= 16 &&
    raw.args.every((one) => typeof one === 'string' && one.length <= 256) &&
    (raw.snapshots === undefined || Array.isArray(raw.snapshots));
  // Earlier releases do not send `isLast`, and false is the safer default.
  return isValid ? { ...(raw as CopyRequest), isLast: raw.isLast === true } : null;
}

function readVerifyRequest(value: unknown): VerifyRequest | null {
  const raw = value as Partial<VerifyRequest> | null;
  const isValid =
    raw?.v === 1 &&
    raw.kind === 'verify' &&
    [raw.id, raw.method, raw.snapshot].every((text) => typeof text === 'string') &&
    [raw.epoch, raw.version].every(Number.isSafeInteger);
  return isValid ? (raw as VerifyRequest) : null;
}

/** Reads the first message of a stream. Returns null if it is not a valid request. */
export async function firstRequest(
  messages: AsyncIterator<Uint8Array>,
): Promise<CopyRequest | VerifyRequest | null> {
  const first = await messages.next();
  if (first.done === true) return null;
  const part = readPart(first.value);
  return part?.kind === 'json' ? (readVerifyRequest(part.value) ?? readRequest(part.value)) : null;
}

export function readAnswer(value: unknown): CopyAnswer | null {
  const raw = value as Record<string, unknown> | null;
  if (raw?.['isOk'] === true) {
    if (!Number.isFinite(raw['wallMs'])) return null;
    const answer = { isOk: true, wallMs: Number(raw['wallMs']) } as const;
    const { name, parent, ageMs } = (raw['snapshot'] ?? {}) as Record<string, unknown>;
    if (typeof name !== 'string') return answer;
    const snapshot = {
      name,
      parent: typeof parent === 'string' ? parent : null,
      ageMs: typeof ageMs === 'number' && ageMs >= 0 ? ageMs : null,
    };
    return { ...answer, snapshot };
  }
  if (raw?.['isOk'] !== false) return null;
  return { isOk: false, code: String(raw['code']), why: String(raw['why']) };
}

export function readEnd(value: unknown): CopyEnd | null {
  const raw = value as Partial<CopyEnd> | null;
  const hasVersion = raw?.version === null || Number.isSafeInteger(raw?.version);
  if (!Number.isSafeInteger(raw?.exit) || !hasVersion) return null;
  return { exit: Number(raw?.exit), version: raw?.version ?? null, why: String(raw?.why) };
}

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
