/**
 * The format of the log in which a guard process stores the state that must survive a reboot.
 *
 * - A log is a sequence of frames, one per batch. A batch's records are kept or lost together.
 * - A frame is `marker:4 length:u32 sum:8 payload`. Numbers are little-endian, and the checksum covers the length and
 *   payload.
 * - A batch is `version:1` followed by a JSON list of records.
 *
 * A crash may truncate the last frame. It was never reported durable, so it is dropped. An invalid frame followed by
 * intact ones indicates later corruption. The frames before it are kept and those after it are dropped, because the
 * last record for each kind and key wins and a gap could let an older one win. The guard then adds a 'forgotten'
 * record. A voter that has lost records could grant the same lease or epoch twice, so it does not vote until it is
 * removed and added again (`voter-memory.ts`).
 */
import { sha256 } from '@noble/hashes/sha2.js';
import type { DurableRecord } from '../core-api.ts';
import {
  unlessMalformed,
  chosenConfig,
  copySet,
  counter,
  fields,
  generation,
  hostId,
  leaseName,
  linkMark,
  list,
  nullOr,
  owner,
  readBoolean,
} from './fields.ts';
import { leaseLimits } from '../model.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

export const durableVersion = 1;
export const durableLimits = Object.freeze({
  frameBytesMax: 16 << 20,
  recordsPerBatchMax: 16_384,
});

const marker = [0xf5, 0x54, 0x4c, 0x31] as const;
const headBytes = 16;
const sumBytes = 8;

export interface DurableLogRead {
  readonly records: readonly DurableRecord[];
  /** The damage found in the log, if any. `newer` means that reading stopped at a frame written by a newer version. */
  readonly damage: 'torn-tail' | 'corrupt' | 'newer' | null;
  /** The length of the valid part of the log. Anything after it must be truncated before appending. */
  readonly goodBytes: number;
}

/** Encodes a batch of at most `recordsPerBatchMax` records, to be appended in a single write. */
export function encodeBatch(
  records: readonly DurableRecord[],
  version = durableVersion,
): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(records));
  const payload = new Uint8Array(json.length + 1);
  payload[0] = version;
  payload.set(json, 1);
  return frame(payload);
}

/** Decodes a guard's log up to the first damaged frame. Never throws. */
export function decodeLog(bytes: Uint8Array): DurableLogRead {
  const records: DurableRecord[] = [];
  let at = 0;
  while (at < bytes.length) {
    const payload = frameAt(bytes, at);
    if (payload === null) return { records, damage: damageAt(bytes, at), goodBytes: at };
    if ((payload[0] ?? 0) > durableVersion) return { records, damage: 'newer', goodBytes: at };
    const batch = readBatch(payload.subarray(1));
    if (batch === null) return { records, damage: 'corrupt', goodBytes: at };
    records.push(...batch);
    at += headBytes + payload.length;
  }
  return { records, damage: null, goodBytes: at };
}

/**
 * Keeps only the last record for each kind and key, in a valid replay order, and drops records that no longer have any
 * effect.
 */
export function compactRecords(records: readonly DurableRecord[]): DurableRecord[] {
  const last = new Map<string, DurableRecord>();
  for (const record of records) {
    const key = keyOf(record);
    last.delete(key);
    last.set(key, record);
  }
  return [...last.values()].filter((record) => !isObsolete(record));
}

function keyOf(record: DurableRecord): string {
  if (!('name' in record)) return record.kind;
  return `${record.kind === 'dropped' ? 'epoch' : record.kind} ${record.name}`;
}

function isObsolete(record: DurableRecord): boolean {
  return (
    record.kind === 'dropped' ||
    (record.kind === 'intent' && !record.isOn) ||
    (record.kind === 'parked' && record.owner === null) ||
    (record.kind === 'copies' && record.copies === null) ||
    (record.kind === 'floor-rest' && record.epoch === 0) ||
    (record.kind === 'forgotten' && !record.isOn)
  );
}

// ---- Frames -------------------------------------------------------------------------------------------------------------------

function frame(payload: Uint8Array): Uint8Array {
  const out = new Uint8Array(headBytes + payload.length);
  out.set(marker);
  new DataView(out.buffer).setUint32(4, payload.length, true);
  out.set(payload, headBytes);
  out.set(checksum(out, headBytes, payload.length), 8);
  return out;
}

/** Returns the payload of the frame at offset `at`, or null if there is no complete, intact frame. */
function frameAt(bytes: Uint8Array, at: number): Uint8Array | null {
  if (at + headBytes > bytes.length || !marker.every((byte, i) => bytes[at + i] === byte)) {
    return null;
  }
  const length = lengthAt(bytes, at);
  const start = at + headBytes;
  if (length > durableLimits.frameBytesMax || start + length > bytes.length) return null;
  const sum = checksum(bytes.subarray(at), headBytes, length);
  if (!sum.every((byte, i) => bytes[at + 8 + i] === byte)) return null;
  return bytes.subarray(start, start + length);
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(at + 4, true);
}

function checksum(bytes: Uint8Array, start: number, length: number): Uint8Array {
  const sum = sha256.create();
  sum.update(bytes.subarray(4, 8));
  sum.update(bytes.subarray(start, start + length));
  return sum.digest().subarray(0, sumBytes);
}

/**
 * Distinguishes a torn write from corruption. A torn write has no intact frame after it, and is either too short or
 * ends in unwritten bytes.
 */
function damageAt(bytes: Uint8Array, at: number): 'torn-tail' | 'corrupt' {
  for (let next = at + 1; next + headBytes <= bytes.length; next++) {
    if (bytes[next] === marker[0] && frameAt(bytes, next) !== null) return 'corrupt';
  }
  const rest = bytes.subarray(at);
  // Bytes that never reached the disk read as zeros, so the last nonzero byte marks the end of what was written.
  const written = rest.findLastIndex((byte) => byte !== 0) + 1;
  const isMarked = marker.every((byte, i) => i >= written || rest[i] === byte);
  if (!isMarked) return 'corrupt';
  const isComplete = rest.length >= headBytes && headBytes + lengthAt(bytes, at) <= rest.length;
  return isComplete && !endsInZeros(rest) ? 'corrupt' : 'torn-tail';
}

/** Detects unwritten bytes at the end. In a crash, a file can grow before its new contents reach the disk. */
function endsInZeros(bytes: Uint8Array): boolean {
  return bytes.at(-1) === 0;
}

// ---- Records ------------------------------------------------------------------------------------------------------------------

/** Parses a batch, or returns null if it is invalid. Skips record kinds from newer versions. */
function readBatch(json: Uint8Array): DurableRecord[] | null {
  const batch = jsonOrNull(new TextDecoder().decode(json));
  const read = unlessMalformed(() => list(batch, durableLimits.recordsPerBatchMax, readRecord));
  return read?.filter((record) => record !== null) ?? null;
}

function readRecord(value: unknown): DurableRecord | null {
  const all = fields(value);
  switch (all['kind']) {
    case 'epoch':
      return {
        kind: 'epoch',
        name: leaseName(all['name']),
        epoch: counter(all['epoch']),
        owner: owner(all['owner']),
        ...(all['unfenced'] === undefined
          ? {}
          : { unfenced: list(all['unfenced'], leaseLimits.unfencedMax, hostId) }),
      };
    case 'parked':
      return {
        kind: 'parked',
        name: leaseName(all['name']),
        owner: nullOr(all['owner'], owner),
        epoch: counter(all['epoch']),
      };
    case 'copies':
      return {
        kind: 'copies',
        name: leaseName(all['name']),
        copies: nullOr(all['copies'], copySet),
      };
    case 'chosen':
      return { kind: 'chosen', chosen: chosenConfig(all['chosen']) };
    case 'chain':
      // Leave validation of this record to `readChainState`, whose caller handles an unreadable one.
      return { kind: 'chain', state: fields(all['state']) };
    case 'intent':
      return { kind: 'intent', n: generation(all['n']), isOn: readBoolean(all['isOn']) };
    case 'floor-rest':
      return { kind: 'floor-rest', epoch: counter(all['epoch']) };
    case 'dropped':
      return { kind: 'dropped', name: leaseName(all['name']) };
    case 'forgotten':
      return {
        kind: 'forgotten',
        isOn: readBoolean(all['isOn']),
        beyond: nullOr(all['beyond'], linkMark),
      };
    default:
      return null;
  }
}
