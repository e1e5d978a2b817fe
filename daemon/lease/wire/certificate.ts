/**
 * The certificate that binds a guard's key to a cluster member. The connection handshake authenticates the guard's key,
 * and the certificate, signed with the host key, states which member it acts for. The host key itself never leaves the
 * daemon.
 */
import { hex, unhex, type ClusterId, type HostId, type NodeId } from '../../../crdt/ids.ts';
import type { Crypto, KeyPair } from '../../base/ports.ts';

/** A guard's certificate, as stored in `certificate.json` and sent in the first frame of a connection. */
export interface LeaseCertificate {
  readonly v: 1;
  readonly clusterId: ClusterId;
  readonly host: HostId;
  /** The public key of the host that signed the certificate. */
  readonly node: NodeId;
  /** The guard's Ed25519 public key, as 64 hex digits. */
  readonly leaseKey: string;
  /** The signature over `certifiedBytes`, as 128 hex digits. */
  readonly sig: string;
}

export function certifyLeaseKey(
  subject: { readonly clusterId: ClusterId; readonly host: HostId; readonly leaseKey: Uint8Array },
  hostKeys: KeyPair,
): LeaseCertificate {
  const { clusterId, host } = subject;
  const unsigned = {
    v: 1,
    clusterId,
    host,
    node: hex(hostKeys.publicKey) as NodeId,
    leaseKey: hex(subject.leaseKey),
  } as const;
  return { ...unsigned, sig: hex(hostKeys.sign(certifiedBytes(unsigned))) };
}

/**
 * Parses a certificate, or returns null if it is malformed or its signature is invalid. The caller must check that the
 * signer is a cluster member.
 */
export function readLeaseCertificate(
  value: unknown,
  crypto: Pick<Crypto, 'verify'>,
): LeaseCertificate | null {
  if (typeof value !== 'object' || value === null) return null;
  const { v, clusterId, host, node, leaseKey, sig } = value as Record<string, unknown>;
  if (v !== 1) return null;
  if (!isHex(clusterId, 32) || !isHex(host, 32) || !isHex(node, 64)) return null;
  if (!isHex(leaseKey, 64) || !isHex(sig, 128)) return null;
  const certificate = { v, clusterId, host, node, leaseKey, sig } as LeaseCertificate;
  const publicKey = unhex(node);
  const signature = unhex(sig);
  if (publicKey === null || signature === null) return null;
  return crypto.verify(publicKey, certifiedBytes(certificate), signature) ? certificate : null;
}

function certifiedBytes(certificate: Omit<LeaseCertificate, 'sig'>): Uint8Array {
  const { clusterId, host, node, leaseKey } = certificate;
  return new TextEncoder().encode(
    `trellis lease key 1\n${clusterId}\n${host}\n${node}\n${leaseKey}\n`,
  );
}

function isHex(value: unknown, digits: number): value is string {
  return typeof value === 'string' && value.length === digits && /^[0-9a-f]*$/.test(value);
}
