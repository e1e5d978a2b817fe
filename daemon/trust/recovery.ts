/**
 * The recovery key is the cluster's private root key in text form. `init` shows it or writes it to a file once, and no
 * member stores it. It is the only way to create an operator when no operator is left.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { systemCrypto } from '../base/crypto.ts';
import { base32, unbase32 } from './base32.ts';
import { clusterIdOf } from './identity.ts';
import type { ClusterId } from '../../crdt/ids.ts';

const checkBytes = 4;

/**
 * Formats the recovery key as one line that is easy to print and copy: `trellis-recovery-1:<cluster name>:<seed and
 * checksum>`.
 */
export function recoveryText(seed: Uint8Array, clusterName: string): string {
  const check = systemCrypto.sha256(seed).subarray(0, checkBytes);
  return `trellis-recovery-1:${clusterName}:${base32(Buffer.concat([seed, check]))}`;
}

/**
 * Parses a recovery key, or returns null if it is invalid or mistyped. The returned `clusterId` identifies the cluster
 * that it can recover.
 */
export function parseRecovery(
  text: string,
): { seed: Uint8Array; clusterName: string; clusterId: ClusterId } | null {
  const match = /^\s*trellis-recovery-1:([a-z0-9-]{1,63}):([0-9a-zA-Z\s-]+)$/.exec(text);
  const bytes = unbase32(match?.[2] ?? '', 32 + checkBytes);
  if (match?.[1] === undefined || bytes === null) return null;
  const seed = bytes.slice(0, 32);
  const check = systemCrypto.sha256(seed).subarray(0, checkBytes);
  if (!Buffer.from(check).equals(bytes.subarray(32))) return null;
  return {
    seed,
    clusterName: match[1],
    clusterId: clusterIdOf(systemCrypto.keyPair(seed).publicKey),
  };
}

/**
 * Returns the contents of the recovery key file that `init` writes. In an unattended installation the file also
 * contains the generated passphrase.
 */
export function recoveryFileText(
  request: { readonly operator: string; readonly isUnattended?: boolean },
  founding: { readonly recovery: string; readonly passphrase: string | null },
): string {
  const { recovery, passphrase } = founding;
  if (request.isUnattended !== true || passphrase === null) return `${recovery}\n`;
  return `${recovery}\nPassphrase of operator ${request.operator}: ${passphrase}\n`;
}

const keysFileName = /^first-keys(-\d+)*\.txt$/;

/**
 * Picks an unused file name for the keys of a cluster created without a terminal. Existing files are never overwritten,
 * because they may be the only copy of an earlier cluster's keys.
 */
export function freeKeysFile(stateDir: string): string {
  for (let n = 1; ; n++) {
    const file = join(stateDir, n === 1 ? 'first-keys.txt' : `first-keys-${n}.txt`);
    if (!existsSync(file)) return file;
  }
}

/** Lists the key files in the state directory that the user should have moved to a safe place. */
export function keysFilesIn(stateDir: string): readonly string[] {
  return readdirSync(stateDir)
    .filter((name) => keysFileName.test(name))
    .map((name) => join(stateDir, name));
}
