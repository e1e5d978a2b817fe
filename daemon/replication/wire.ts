/**
 * The wire format between members: CBOR frames of the form `{v, c, t, ...}`, where `c` is the cluster ID and `t` the
 * message type.
 *
 * Invalid input from a peer never throws; a frame that does not parse is counted and dropped. Unknown types and unknown
 * fields are ignored, so that newer peers can extend the protocol. `test/fixtures/` has golden bytes for every type.
 */
import { decodeFrame, encode, equalBytes } from '../../crdt/codec.ts';
import { unhex, type ClusterId, type Hash } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { invariant } from '../base/errors.ts';
import type { ChainHeads } from './chain-entry.ts';
import type { FactVersion } from './facts.ts';
import { isRecord } from '../../crdt/json.ts';

export const wireVersion = 1;

/** A host's signed status record and its age in milliseconds when it was sent. */
export type AgedFact = readonly [SignedBytes, number];

export interface PushMessage {
  readonly t: 'push';
  readonly r?: readonly SignedBytes[];
  readonly e?: readonly SignedBytes[];
  readonly f?: readonly AgedFact[];
  readonly p?: readonly SignedBytes[];
  /** Whether more records remain than fit in this exchange. The receiver then asks again immediately. */
  readonly more?: boolean;
}

/**
 * A message with the hashes of all of the sender's replicated state. If they match the receiver's, the two hosts are in
 * sync.
 */
export interface SummaryMessage {
  readonly t: 'sum';
  readonly r: Hash;
  readonly d: Record<string, Hash>;
  readonly f: Hash;
  /** The hash of the latest plan, by environment. */
  readonly p: Record<string, Hash>;
  /** Whether the receiver should respond with its own state hashes even if they match the sender's. */
  readonly ask?: boolean;
}

/**
 * Lists the sender's records in the categories that differ. The receiver pushes the records that the sender is missing
 * and, unless `back` is set, responds with its own list.
 */
export interface DetailMessage {
  readonly t: 'det';
  readonly back: boolean;
  /** The first 8 bytes of the hash of each membership and login record, concatenated. */
  readonly r?: Uint8Array;
  readonly d?: Record<string, ChainHeads>;
  readonly f?: Record<string, Record<string, FactVersion>>;
  readonly p?: Record<string, Hash>;
}

/** Requests a chunk of a deployment plan's data, starting at offset `o`. */
export interface WantMessage {
  readonly t: 'want';
  readonly h: Hash;
  readonly o: number;
}

export interface PartMessage {
  readonly t: 'part';
  readonly h: Hash;
  readonly o: number;
  /** The total size in bytes of the data that this chunk belongs to. */
  readonly n: number;
  readonly b: Uint8Array;
}

/** A message of the failure detection protocol (SWIM). This module does not interpret its content. */
export interface SwimMessage {
  readonly t: 'swim';
  readonly b: unknown;
}

export type Message =
  | PushMessage
  | SummaryMessage
  | DetailMessage
  | WantMessage
  | PartMessage
  | SwimMessage;

export function encodeMessage(clusterId: ClusterId, message: Message): Uint8Array {
  const cluster = unhex(clusterId);
  invariant(cluster !== null, 'a cluster ID must be hexadecimal');
  return encode({ v: wireVersion, c: cluster, ...message });
}

export type Rejected = { readonly rejected: 'shape' | 'version' | 'cluster' | 'type' };

export function decodeMessage(clusterId: ClusterId, frame: Uint8Array): Message | Rejected {
  const value = decodeFrame(frame);
  if (!isRecord(value)) return { rejected: 'shape' };
  const { v, c, t } = value;
  if (typeof v !== 'number' || v < 1) return { rejected: 'version' };
  const cluster = unhex(clusterId);
  if (!(c instanceof Uint8Array) || cluster === null || !equalBytes(c, cluster))
    return { rejected: 'cluster' };
  if (typeof t !== 'string' || !Object.hasOwn(shapes, t)) return { rejected: 'type' };
  return shapes[t as Message['t']](value) ? (value as unknown as Message) : { rejected: 'shape' };
}

const shapes: Record<Message['t'], (value: Record<string, unknown>) => boolean> = {
  push: ({ r, e, f, p }) =>
    [r, e, p].every((list) => isOptionalList(list, isBytes)) && isOptionalList(f, isAgedFact),
  sum: ({ r, d, f, p }) =>
    typeof r === 'string' && typeof f === 'string' && isStrings(d) && isStrings(p),
  det: ({ r, d, f, p }) =>
    (r === undefined || (isBytes(r) && r.length % 8 === 0)) &&
    (d === undefined || isMapOf(d, (chains) => isMapOf(chains, isPair))) &&
    (f === undefined || isMapOf(f, (topics) => isMapOf(topics, isPair))) &&
    (p === undefined || isStrings(p)),
  want: ({ h, o }) => typeof h === 'string' && isCount(o),
  part: ({ h, o, n, b }) => typeof h === 'string' && isCount(o) && isCount(n) && isBytes(b),
  swim: () => true,
};

function isOptionalList(value: unknown, check: (item: unknown) => boolean): boolean {
  return value === undefined || (Array.isArray(value) && value.every(check));
}

function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array;
}

function isAgedFact(value: unknown): boolean {
  return Array.isArray(value) && isBytes(value[0]) && typeof value[1] === 'number';
}

function isStrings(value: unknown): boolean {
  return isMapOf(value, (item) => typeof item === 'string');
}

function isMapOf(value: unknown, check: (item: unknown) => boolean): boolean {
  return isRecord(value) && Object.values(value).every(check);
}

function isPair(value: unknown): boolean {
  return Array.isArray(value) && value.length >= 2 && isCount(value[0]);
}

function isCount(value: unknown): boolean {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
