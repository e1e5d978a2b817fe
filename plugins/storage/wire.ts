/**
 * Messages between the two ends of a copy: one tag byte, then bytes of rsync or `btrfs send`, or one JSON value.
 *
 *   client: request (JSON)            server: answer (JSON)
 *   client, server: rsync's bytes     server: end (JSON), then both close
 *                                     server, at any time: no bytes at all, to be heard
 */

export interface CopyRequest {
  readonly v: 1;
  readonly id: string;
  /** Epoch of the original that is wanted. */
  readonly epoch: number;
  /** Of one moment, whatever the workload does: from a snapshot, for which it is paused. */
  readonly isSnapshot: boolean;
  /** The workload has stopped for it, and writes no more. */
  readonly isLast: boolean;
  /** Version of this epoch that is here already; 0: none. */
  readonly have: number;
  /** Arguments with which the local rsync would start the one on the other side. */
  readonly args: readonly string[];
  /** Asks for a btrfs send stream, and names the snapshots that the standby has. Absent: asks for rsync. */
  readonly snapshots?: readonly string[];
}

/** The snapshot whose send stream follows. */
export interface SnapshotOffer {
  readonly name: string;
  /** Null: the stream is a full copy. */
  readonly parent: string | null;
  /** Time since the snapshot last held all writes; null: newer snapshots exist. */
  readonly ageMs: number | null;
}

export type CopyAnswer =
  /** `wallMs`: the time of day of this side. An answer to a request for snapshots has no `snapshot` if there is nothing newer. */
  | { readonly isOk: true; readonly wallMs: number; readonly snapshot?: SnapshotOffer }
  | { readonly isOk: false; readonly code: string; readonly why: string };

export interface CopyEnd {
  readonly exit: number;
  /** The state that was copied, if nothing was written meanwhile; null: something was. */
  readonly version: number | null;
  readonly why: string;
}

export type Part =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'json'; readonly value: unknown };

/** Options that a client of ours hands on. Rsync itself gives up when nothing moves for so many seconds. */
export const senderOptions: readonly string[] = ['--timeout=20', '--numeric-ids'];
/**
 * Of `localOptions` and `--ignore-times`, as rsync 3.1 to 3.5 hand them on, and `c` of our earlier releases; behind `e` is what
 * that rsync can do. Others follow links out of the storage, or (`s`) take all arguments anew from a stream that nobody checks.
 */
const senderLetters = /^-[lHogDtpAXrcIS]+e[0-9]*\.[0-9]*[a-zA-Z]*$/;
const jsonBytesMax = 16 << 10;

export function bytesPart(...chunks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([Uint8Array.of(0), ...chunks]);
}

export function jsonPart(value: CopyRequest | CopyAnswer | CopyEnd): Uint8Array {
  const out = bytesPart(new TextEncoder().encode(JSON.stringify(value)));
  out[0] = 1;
  return out;
}

/** Null when it is neither. */
export function readPart(message: Uint8Array): Part | null {
  const bytes = message.subarray(1);
  if (message[0] === 0) return { kind: 'bytes', bytes };
  if (message[0] !== 1 || bytes.length > jsonBytesMax) return null;
  try {
    return { kind: 'json', value: JSON.parse(new TextDecoder().decode(bytes)) as unknown };
  } catch {
    // A peer's bytes: the caller ends the copy with words.
    return null;
  }
}

export function readRequest(value: unknown): CopyRequest | null {
  const raw = value as Partial<CopyRequest> | null;
  const isWhole =
    raw?.v === 1 &&
    typeof raw.id === 'string' &&
    Number.isSafeInteger(raw.epoch) &&
    Number.isSafeInteger(raw.have) &&
    typeof raw.isSnapshot === 'boolean' &&
    Array.isArray(raw.args) &&
    raw.args.length <= 16 &&
    raw.args.every((one) => typeof one === 'string' && one.length <= 256) &&
    (raw.snapshots === undefined || Array.isArray(raw.snapshots));
  // Of an earlier release: not said, and taken with more care.
  return isWhole ? { ...(raw as CopyRequest), isLast: raw.isLast === true } : null;
}

/** The first message of a stream. Null when it is not a request. */
export async function firstRequest(
  messages: AsyncIterator<Uint8Array>,
): Promise<CopyRequest | null> {
  const first = await messages.next();
  if (first.done === true) return null;
  const part = readPart(first.value);
  return part?.kind === 'json' ? readRequest(part.value) : null;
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
 * The arguments with which the other side's rsync may be run here: only as a sender, only with the option letters and the
 * version word that a client of ours produces. The path is ours, whatever was asked for. Null: refused.
 */
export function senderArgs(args: readonly string[], path: string): readonly string[] | null {
  const at = args.indexOf('--server');
  const [server, sender, letters, ...rest] = at === -1 ? [] : args.slice(at);
  const dot = rest.indexOf('.');
  const isOurs =
    server === '--server' &&
    sender === '--sender' &&
    senderLetters.test(letters ?? '') &&
    rest.slice(0, dot).every((option) => senderOptions.includes(option)) &&
    rest.length === dot + 2;
  return isOurs ? ['--server', '--sender', letters ?? '', ...senderOptions, '.', `${path}/`] : null;
}
