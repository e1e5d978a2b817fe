/**
 * Creates a cluster in the same way as `trellis init`, with a passphrase for browser logins and signing keys for the
 * simulator.
 */
import type { HostId } from '../../crdt/ids.ts';
import { openAs } from '../../crdt/records.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { bootstrapCluster } from '../../daemon/trust/authority.ts';
import type { CertificateAuthority } from '../../daemon/trust/certificates.ts';
import { unlockOperator } from '../../daemon/trust/operators.ts';
import { parseRecovery } from '../../daemon/trust/recovery.ts';
import { ClusterKit } from '../cluster-kit.ts';

export const passphrase = 'violet-anchor-9-mustard-lamp';

export interface FoundedCluster {
  readonly kit: ClusterKit;
  readonly certificates: CertificateAuthority;
  readonly caPem: string;
  /** The name of the first operator. */
  readonly operator: string;
}

export async function createPageCluster(
  name: string,
  operator: string,
  nowWallMs: number,
): Promise<FoundedCluster> {
  const founding = await bootstrapCluster({
    name,
    env: 'prod',
    operator,
    passphrase,
    // Placeholder values, because the simulated hosts have their own keys and records.
    hostKeySeed: new Uint8Array(32),
    hostId: '0'.repeat(32) as HostId,
    hostName: 'founder',
    roles: [],
    meta: {},
    nowWallMs,
  });
  const [authorityRecord, operatorRecord] = founding.records as [SignedBytes, SignedBytes];
  const record = openAs('operator', operatorRecord)?.record;
  const recovery = parseRecovery(founding.recovery);
  if (record === undefined || recovery === null) throw new Error('founding gives both');
  const { keys } = await unlockOperator(
    { operators: () => [record] },
    { operator: null, passphrase },
  );
  const authority = systemCrypto.keyPair(recovery.seed);
  return {
    kit: new ClusterKit(systemCrypto, {
      label: name,
      founded: { authority, operator: keys, authorityRecord, operatorRecord },
    }),
    certificates: founding.certificates,
    caPem: founding.caPem,
    operator,
  };
}
