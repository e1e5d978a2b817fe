/**
 * The hello message that both peers exchange at the start of a connection, the dialing side first. `dial()` resolves
 * even if the other side rejects the connection, so a peer counts as connected only after this exchange.
 */
import { decodeFrame, encode } from '../../crdt/codec.ts';
import type { ClusterId } from '../../crdt/ids.ts';

/** The range of wire protocol versions that this release supports. */
export const protocolMin = 1;
export const protocolMax = 1;

export interface Hello {
  readonly clusterId: ClusterId;
  readonly min: number;
  readonly max: number;
  /** A value that changes each time the sender starts. It distinguishes a restart from a second connection. */
  readonly run: string;
}

export function encodeHello(hello: Hello): Uint8Array {
  return encode({ kind: 'hello', ...hello });
}

/** Decodes a hello frame, or returns null if it is invalid. Unknown fields from newer versions are ignored. */
export function decodeHello(bytes: Uint8Array): Hello | null {
  const value = decodeFrame(bytes);
  if (typeof value !== 'object' || value === null) return null;
  const { kind, clusterId, min, max, run } = value as Record<string, unknown>;
  if (kind !== 'hello' || typeof clusterId !== 'string' || typeof run !== 'string') return null;
  if (!Number.isSafeInteger(min) || !Number.isSafeInteger(max) || run.length > 64) return null;
  return { clusterId: clusterId as ClusterId, min: min as number, max: max as number, run };
}

/** Returns the reason why two peers cannot communicate, or null if they are compatible. */
export function incompatibility(own: Hello, other: Hello): string | null {
  if (other.clusterId !== own.clusterId)
    return `the peer belongs to cluster ${other.clusterId.slice(0, 32)}`;
  if (other.min > own.max)
    return `the peer requires protocol version ${other.min} or later, but this host supports only up to ${own.max}`;
  if (other.max < own.min)
    return `the peer supports protocol versions up to ${other.max}, but this host requires ${own.min} or later`;
  return null;
}
