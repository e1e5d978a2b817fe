/**
 * Creates the identity of a new cluster: its root key (the "authority"), its CA certificate, the first operator and the
 * first member.
 */
import { X509Certificate } from 'node:crypto';
import { equalBytes } from '../../crdt/codec.ts';
import type { ClusterId, HostId } from '../../crdt/ids.ts';
import { consentBytes, openAs, seal, signedBytes } from '../../crdt/records.ts';
import type { Opened, OperatorRecord, SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { systemRandom } from '../base/random.ts';
import { createCertificateAuthority, pemOf, type CertificateAuthority } from './certificates.ts';
import { clusterIdOf } from './identity.ts';
import { createLogin } from './login.ts';
import type { Login } from './login-files.ts';
import { generatePassphrase, createOperator } from './operators.ts';
import { assertStrongPassphrase } from './passphrase.ts';
import { recoveryText } from './recovery.ts';

export interface ClusterOptions {
  readonly name: string;
  readonly env: string;
  readonly operator: string;
  /** The first operator's passphrase, or null to generate one. */
  readonly passphrase: string | null;
  readonly hostKeySeed: Uint8Array;
  readonly hostId: HostId;
  readonly hostName: string;
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly nowWallMs: number;
  readonly restore?: RestoredOperators;
}

/** The operators of a backup, who keep their keys and passphrases in the new cluster. */
export interface RestoredOperators {
  readonly operators: readonly Pick<
    OperatorRecord,
    'name' | 'publicKey' | 'rights' | 'sealed' | 'totp' | 'isToken' | 'expiresAt' | 'group'
  >[];
  /** The private key of the one who becomes the first operator, or null to create a new first operator. */
  readonly seed: Uint8Array | null;
}

export interface NewCluster {
  readonly clusterId: ClusterId;
  /**
   * The signed records for the cluster's root key, its first operator and its first host, in the order in which they
   * must be stored.
   */
  readonly records: readonly SignedBytes[];
  /** The cluster's certificate authority. The caller must store its key with `writeIssuingKey`. */
  readonly certificates: CertificateAuthority;
  readonly caPem: string;
  /** A login for the first operator. Pass it to `Logins.begin`. */
  readonly login: Login;
  /** The generated passphrase, to be shown once, or null if the user chose one. */
  readonly passphrase: string | null;
  /** The recovery key. Show it or write it to a file once; the daemon must not store it. */
  readonly recovery: string;
}

/** Generates the keys and records of a new cluster without writing anything to disk. Throws PASSPHRASE_WEAK. */
export async function bootstrapCluster(options: ClusterOptions): Promise<NewCluster> {
  const { name, nowWallMs } = options;
  const passphrase = options.passphrase ?? generatePassphrase();
  if (options.passphrase !== null) assertStrongPassphrase(passphrase, [options.operator, name]);
  const seed = systemRandom.bytes(32);
  const authority = systemCrypto.keyPair(seed);
  const sign = (bytes: Uint8Array): Uint8Array => authority.sign(bytes);
  const clusterId = clusterIdOf(authority.publicKey);
  const certificates = await createCertificateAuthority({
    clusterName: name,
    clusterId,
    nowWallMs,
  });
  const caCertificate = certificates.certificateDer;
  const authorityRecord = seal(
    { kind: 'authority', v: 1, clusterId, publicKey: authority.publicKey, name, caCertificate },
    sign,
  );
  const knownSeed = options.restore?.seed ?? null;
  const operator =
    knownSeed === null
      ? await createOperator({ clusterId, name: options.operator, passphrase, isFirst: true, sign })
      : { seed: knownSeed, keys: systemCrypto.keyPair(knownSeed), record: null };
  const restored = (options.restore?.operators ?? []).map((one) => {
    const isFirst = equalBytes(one.publicKey, operator.keys.publicKey);
    return seal({ ...one, kind: 'operator', v: 1, clusterId, seq: 0, isFirst }, sign);
  });
  const login = createLogin({
    clusterId,
    operator: options.operator,
    operatorKeys: operator.keys,
    nowWallMs,
  });
  operator.seed.fill(0);
  const recovery = recoveryText(seed, name);
  const member = firstMemberRecord(options, clusterId, sign);
  seed.fill(0);
  return {
    clusterId,
    records: [authorityRecord, operator.record ?? [], restored, member].flat(),
    certificates,
    caPem: pemOf(caCertificate),
    login,
    passphrase: options.passphrase === null && knownSeed === null ? passphrase : null,
    recovery,
  };
}

function firstMemberRecord(
  options: ClusterOptions,
  clusterId: ClusterId,
  sign: (bytes: Uint8Array) => Uint8Array,
): SignedBytes {
  const host = systemCrypto.keyPair(options.hostKeySeed);
  const { hostId } = options;
  return seal(
    {
      kind: 'member',
      v: 1,
      clusterId,
      hostKey: host.publicKey,
      hostId,
      name: options.hostName,
      env: options.env,
      roles: [...options.roles],
      meta: { ...options.meta },
      consent: host.sign(consentBytes({ clusterId, hostId, hostKey: host.publicKey })),
      admittedAt: options.nowWallMs,
    },
    sign,
  );
}

/**
 * Verifies a cluster's founding record, which is self-signed with its root key. If a CA certificate is given, also
 * checks that the record contains it. Returns null if verification fails.
 */
export function openAuthority(signed: SignedBytes, caPem?: string): Opened<'authority'> | null {
  const opened = openAs('authority', signed);
  if (opened === null) return null;
  const { record, payload, signature } = opened;
  if (clusterIdOf(record.publicKey) !== record.clusterId) return null;
  if (!systemCrypto.verify(record.publicKey, signedBytes(payload), signature)) return null;
  if (caPem === undefined) return opened;
  return equalBytes(new Uint8Array(new X509Certificate(caPem).raw), record.caCertificate)
    ? opened
    : null;
}
