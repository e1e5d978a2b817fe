/**
 * Stores this host's identity in three files: the seed of its Ed25519 key (`host.key`), its host ID (`host.id`, which
 * survives a key change) and its run number (`incarnation`). The key and ID have a checksum, because a flipped bit
 * would silently change the host's identity, and are stored twice, because no other host has them.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hex, unhex, type HostId, type NodeId } from '../../crdt/ids.ts';
import { keyPairFromSeed, systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import type { Clock, KeyPair, Random } from '../base/ports.ts';
import { writeFileDurablySync, readIfExists } from './durable.ts';
import { readMirrored, writeMirrored } from './mirrored-file.ts';

export interface Identity {
  /** The 32-byte secret seed of the host key. */
  readonly seed: Uint8Array;
  readonly keyPair: KeyPair;
  readonly nodeId: NodeId;
  readonly hostId: HostId;
  /** A number that increases each time the daemon starts with this state directory. */
  readonly incarnation: number;
  /** The names of the files that were restored from their backup copies. */
  readonly repaired: readonly string[];
}

/**
 * Loads or creates the host identity synchronously at startup. Throws DISK_FULL, or IDENTITY_DAMAGED because a damaged
 * key is never replaced.
 */
export function openIdentity(
  stateDir: string,
  { random, clock }: { readonly random: Random; readonly clock: Clock },
): Identity {
  const isFirstRun = !['host.key', 'host.key.copy'].some((name) =>
    existsSync(join(stateDir, name)),
  );
  const repaired: string[] = [];
  const loadOrCreate = (path: string, length: number): Uint8Array =>
    load(path, length, repaired) ?? create(path, random.bytes(length));
  const seed = loadOrCreate(join(stateDir, 'host.key'), 32);
  const hostId = hex(loadOrCreate(join(stateDir, 'host.id'), 16)) as HostId;
  const keyPair = keyPairFromSeed(seed);
  const nodeId = hex(keyPair.publicKey) as NodeId;
  const lostCounter = isFirstRun ? 1 : Math.floor(clock.wallMs() / 1000);
  const incarnation = nextIncarnation(stateDir, lostCounter);
  return { seed, keyPair, nodeId, hostId, incarnation, repaired };
}

/** Reads the host key without taking the state directory's lock. Throws IDENTITY_DAMAGED if there is no valid key. */
export function readHostSeed(stateDir: string): Uint8Array {
  const file = join(stateDir, 'host.key');
  const seed = load(file, 32, []);
  if (seed === null) throw new ClusterError('IDENTITY_DAMAGED', { file });
  return seed;
}

function create(path: string, bytes: Uint8Array): Uint8Array {
  writeMirrored(path, Buffer.from(`${hex(bytes)} ${checksumOf(bytes)}\n`));
  return bytes;
}

function load(path: string, length: number, repaired: string[]): Uint8Array | null {
  const parse = (text: Buffer): Uint8Array | null => {
    const [value, check] = text.toString('utf8').trim().split(' ');
    const bytes = unhex(value ?? '');
    return bytes?.length === length && check === checksumOf(bytes) ? bytes : null;
  };
  const found = readMirrored(path, parse, repaired);
  if (found.kind === 'damaged') throw new ClusterError('IDENTITY_DAMAGED', { file: path });
  return found.kind === 'absent' ? null : found.value;
}

function checksumOf(bytes: Uint8Array): string {
  return hex(systemCrypto.sha256(bytes)).slice(0, 8);
}

/**
 * Increments the counter of daemon starts. Peers must never see the same value twice, so if the counter is lost or
 * unreadable, it restarts from the Unix time in seconds, which is higher than any real count.
 */
function nextIncarnation(stateDir: string, whenLost: number): number {
  const path = join(stateDir, 'incarnation');
  const found = /^(\d{1,15})\n$/.exec(readIfExists(path)?.toString() ?? '')?.[1];
  const next = found === undefined ? whenLost : Number(found) + 1;
  writeFileDurablySync(path, Buffer.from(`${next}\n`));
  return next;
}
