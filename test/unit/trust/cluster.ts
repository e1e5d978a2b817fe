/** An in-memory cluster with the daemon's real roster, used as the fixture for the trust tests. */
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import type { SignedBytes } from '../../../crdt/records.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { keyPairFromSeed, systemCrypto } from '../../../daemon/base/crypto.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { KeyPair } from '../../../daemon/base/ports.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { knownOf } from '../../../daemon/replication/access/revocation-scope.ts';
import { Roster } from '../../../daemon/replication/access/roster.ts';
import { bootstrapCluster } from '../../../daemon/trust/authority.ts';
import type { NewCluster } from '../../../daemon/trust/authority.ts';
import { randomHostId } from '../../../daemon/trust/identity.ts';
import { createInvite } from '../../../daemon/trust/invites.ts';
import type { CreatedInvite } from '../../../daemon/trust/invites.ts';
import { Admission } from '../../../daemon/trust/join-server.ts';
import type { AdmissionOptions, JoinAttempt } from '../../../daemon/trust/join-server.ts';
import { SessionKeyring } from '../../../daemon/trust/login.ts';
import type { EditSession } from '../../../daemon/node-api.ts';
import { rosterView, type RosterAccess } from '../../../daemon/trust/roster-access.ts';

export const passphrase = 'violet-anchor-9-mustard-lamp';

export interface TestHost {
  readonly seed: Uint8Array;
  readonly keys: KeyPair;
  readonly hostId: HostId;
}

export interface TestCluster {
  readonly founding: NewCluster;
  readonly host: TestHost;
  readonly roster: RosterAccess;
  readonly keeper: SessionKeyring;
  readonly session: EditSession;
  readonly attempts: JoinAttempt[];
  /** What the environment requires of a new host. Tests may change it. */
  readonly required: { level: number; version: string };
  invite(changes?: Partial<Parameters<typeof createInvite>[0]>): CreatedInvite;
  admission(options?: {
    admit?: (record: SignedBytes) => Promise<void>;
    host?: TestHost;
    onAttempt?: AdmissionOptions['onAttempt'];
  }): Admission;
}

export function newHost(): TestHost {
  const seed = systemRandom.bytes(32);
  return { seed, keys: keyPairFromSeed(seed), hostId: randomHostId() };
}

const nothing = { names: () => [], chainHeads: () => ({}), signedBy: () => [] };

/** Builds a real roster with an `add` method, as the daemon provides it. */
export function rosterOf(clusterId: ClusterId, records: readonly SignedBytes[]): RosterAccess {
  const roster = new Roster(clusterId, systemCrypto);
  const access = rosterView(roster, {
    add: (signed) => roster.accept(signed),
    knownOf: (ended) => knownOf({ roster, documents: nothing, plans: nothing }, ended),
  });
  for (const record of records) {
    const added = access.add(record);
    if (added.kind !== 'added')
      throw new Error(`${added.kind}: ${'reason' in added ? added.reason : ''}`);
  }
  return access;
}

export async function newCluster(name = 'shop'): Promise<TestCluster> {
  const host = newHost();
  const founding = await bootstrapCluster({
    name,
    env: 'prod',
    operator: 'ada',
    passphrase,
    hostKeySeed: host.seed,
    hostId: host.hostId,
    hostName: 'h1',
    roles: [],
    meta: {},
    nowWallMs: Date.now(),
  });
  const { clusterId } = founding;
  const roster = rosterOf(clusterId, founding.records);
  const keeper = new SessionKeyring({ clusterId, host: host.hostId, wallMs: Date.now });
  const opened = keeper.open(founding.login, { isKept: true });
  roster.add(opened.record);
  const attempts: JoinAttempt[] = [];
  const required = { level: 1, version: '9.0.0' };
  return {
    founding,
    host,
    roster,
    keeper,
    session: opened.session,
    attempts,
    required,
    invite: (changes) => {
      const made = createInvite({
        clusterId,
        session: opened.session.id,
        sign: (bytes) => keeper.sign(opened.session.id, bytes),
        env: 'prod',
        roles: ['web'],
        uses: 1,
        ttlMs: 60_000,
        nowWallMs: Date.now(),
        ...changes,
      });
      roster.add(made.record);
      return made;
    },
    admission: ({ admit, host: by = host, onAttempt } = {}) =>
      new Admission({
        roster,
        hostKeys: by.keys,
        issuingKeyPem: founding.certificates.keyPem,
        peers: () => [{ node: Buffer.from(by.keys.publicKey).toString('hex'), addresses: [] }],
        requiredRelease: () => required,
        admit:
          admit ??
          (async (record) => {
            const added = roster.add(record);
            if (added.kind !== 'added') throw new Error(JSON.stringify(added));
          }),
        onAttempt: onAttempt ?? ((attempt) => attempts.push(attempt)),
        clock: systemClock,
        log: silentLog,
      }),
  };
}
