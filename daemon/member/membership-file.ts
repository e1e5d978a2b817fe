/**
 * Reads and writes `cluster.json` in the state directory, whose presence means that this host is a member. It is
 * written last when joining and removed first when leaving. It has a backup copy, because it identifies the cluster
 * that all other state files belong to.
 */
import { existsSync } from 'node:fs';
import { join as joinPath } from 'node:path';
import { hex, type ClusterId } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import { readMirrored, writeMirrored } from '../store/mirrored-file.ts';
import type { PeerHint } from '../trust/join-wire.ts';
import { jsonOrNull } from '../../crdt/json.ts';

export const membershipFile = 'cluster.json';

export interface Membership {
  readonly v: 1;
  readonly clusterId: ClusterId;
  /** The other members' addresses when this host joined. Addresses that they publish later take precedence. */
  readonly hints: readonly PeerHint[];
}

/**
 * Reads the membership file. The backup copy is ignored if the main file is missing, because `leave` removes the main
 * file first.
 */
export function readMembership(stateDir: string, repaired: string[]): Membership | null {
  const path = joinPath(stateDir, membershipFile);
  if (!existsSync(path)) return null;
  const found = readMirrored(path, parseMembership, repaired);
  if (found.kind === 'found') return found.value;
  throw new ClusterError('STATE_DAMAGED', {
    name: membershipFile,
    detail: 'both the file and its backup copy are invalid',
    todo: 'restore a backup, or remove the state directory and join again',
  });
}

export function writeMembership(stateDir: string, membership: Membership): void {
  const check = checksumOf(membership);
  const path = joinPath(stateDir, membershipFile);
  writeMirrored(path, Buffer.from(JSON.stringify({ ...membership, check })));
}

function parseMembership(bytes: Buffer): Membership | null {
  const value = jsonOrNull(bytes.toString('utf8')) ?? {};
  const { v, clusterId, hints, check } = value as Partial<Membership> & { check?: unknown };
  if (v !== 1 || typeof clusterId !== 'string' || !Array.isArray(hints)) return null;
  const membership: Membership = { v, clusterId, hints };
  return check === checksumOf(membership) ? membership : null;
}

function checksumOf({ v, clusterId, hints }: Membership): string {
  const text = JSON.stringify([v, clusterId, hints]);
  return hex(systemCrypto.sha256(new TextEncoder().encode(text))).slice(0, 16);
}
