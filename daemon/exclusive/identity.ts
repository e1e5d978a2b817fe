/**
 * Creates the guard's key and certificate. The daemon does this before starting the guard, because signing needs the
 * host key, which the guard must not have.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { hex, unhex, type ClusterId, type HostId } from '../../crdt/ids.ts';
import { keyPairFromSeed, systemCrypto } from '../base/crypto.ts';
import { certifyLeaseKey, readLeaseCertificate } from '../lease/wire/certificate.ts';
import { guardStateFiles } from '../lease/guard-start.ts';
import type { KeyPair, Random } from '../base/ports.ts';
import { privateDirMode, writeFileDurablySync } from '../store/durable.ts';
import { readText } from '../store/latest-file.ts';
import { jsonOrNull } from '../../crdt/json.ts';

/**
 * Creates the key and certificate in `<state>/lease` if they are missing or belong to another member. Losing the key
 * only causes reconnects, because peers identify a guard by its certificate. Throws DISK_FULL.
 */
export function ensureLeaseIdentity(
  dir: string,
  member: { readonly clusterId: ClusterId; readonly host: HostId; readonly hostKeys: KeyPair },
  random: Random,
): void {
  mkdirSync(dir, { recursive: true, mode: privateDirMode });
  const keyFile = join(dir, guardStateFiles.key);
  const saved = readSeed(keyFile);
  const seed = saved ?? random.bytes(seedBytes);
  const leaseKey = keyPairFromSeed(seed).publicKey;
  const wanted = certifyLeaseKey(
    { clusterId: member.clusterId, host: member.host, leaseKey },
    member.hostKeys,
  );
  if (saved === null) writeFileDurablySync(keyFile, Buffer.from(`${hex(seed)}\n`));
  const certificateFile = join(dir, guardStateFiles.certificate);
  // A certificate that is corrupt, perhaps from a power failure, is recreated.
  const certificate = readLeaseCertificate(jsonOrNull(readText(certificateFile)), systemCrypto);
  if (certificate?.sig !== wanted.sig)
    writeFileDurablySync(certificateFile, Buffer.from(`${JSON.stringify(wanted)}\n`));
}

const seedBytes = 32;

/** Reads the key's seed, or returns null if the file is missing or corrupt. */
function readSeed(path: string): Uint8Array | null {
  const seed = unhex((readText(path) ?? '').trim());
  return seed?.length === seedBytes ? seed : null;
}
