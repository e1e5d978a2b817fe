/**
 * Stores the cluster's CA key in the state directory (mode 0600, with a backup copy). Every member has the key, so that
 * any member can admit new hosts.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import { readMirrored, writeMirrored } from '../store/mirrored-file.ts';
import type { CertificateAuthority } from './certificates.ts';
import { unlessFailing } from '../base/system-calls.ts';

const fileName = 'issuing.key';

export function writeIssuingKey(stateDir: string, keyPem: string): void {
  writeMirrored(join(stateDir, fileName), Buffer.from(keyPem));
}

/**
 * Reads the private key for the cluster's CA certificate. If the file had to be restored from its backup copy, its name
 * is added to `repaired`. Throws STATE_DAMAGED if neither copy matches the certificate.
 */
export function readIssuingKey(
  stateDir: string,
  caCertificate: Uint8Array,
  repaired: string[] = [],
): CertificateAuthority {
  const path = join(stateDir, fileName);
  const found = readMirrored(
    path,
    (pem) => (isKeyOf(pem, caCertificate) ? pem.toString() : null),
    repaired,
  );
  if (found.kind === 'found') return { keyPem: found.value, certificateDer: caCertificate };
  throw new ClusterError('STATE_DAMAGED', {
    name: fileName,
    detail: "both the file and its backup copy are missing or do not contain this cluster's key",
    todo: 'copy it from the state directory of another member, or restore a backup',
  });
}

/** Checks the key against the CA certificate. A corrupt key would issue certificates that no client accepts. */
export function isKeyOf(pem: Buffer | string, caCertificate: Uint8Array | string): boolean {
  const check = (): boolean =>
    new X509Certificate(caCertificate).checkPrivateKey(createPrivateKey(pem));
  // A key or certificate that cannot be parsed is corrupt, so it does not match.
  return unlessFailing(check, false);
}
