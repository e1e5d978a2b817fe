/** What a host can and cannot sign under an admin's grant. */
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { hex, type NodeId } from '../../../crdt/ids.ts';
import { consentBytes, openAs, seal } from '../../../crdt/records.ts';
import { providerKey } from '../../../crdt/rented-hosts.ts';
import {
  checkCode,
  createInvite,
  proofOfCode,
  type CreatedInvite,
} from '../../../daemon/trust/invites.ts';
import { proofOfAll } from '../../../daemon/trust/proof.ts';
import { createRevocation } from '../../../daemon/trust/revocations.ts';
import type { RosterAccess } from '../../../daemon/trust/roster-access.ts';
import {
  isGrantorRemoved,
  joinMsMax,
  rentalsOf,
} from '../../../plugins/capacity/renting/rentals.ts';
import { newCluster, newHost, rosterOf, type TestCluster } from '../trust/cluster.ts';

let cluster: TestCluster;
let roster: RosterAccess;
let grant: CreatedInvite;
const nowWallMs = Date.now() + 90 * 86_400_000;
const meta = { [providerKey]: 'dev', voter: 'never' };

function issue(changes = {}, { keys } = cluster.host, under = grant) {
  const {
    founding: { clusterId },
    session,
  } = cluster;
  const rental = { issued: { grant: under.record, by: keys.publicKey } };
  return createInvite({
    clusterId,
    session: session.id,
    sign: (bytes) => keys.sign(bytes),
    env: 'prod',
    roles: ['web'],
    uses: 1,
    ttlMs: joinMsMax,
    nowWallMs,
    hostName: 'web-1',
    meta,
    isProven: true,
    rental,
    ...changes,
  });
}

/** Signs an admission without the checks of an honest member. */
function admit({ id, code, record }: CreatedInvite, changes = {}) {
  const { keys, hostId } = newHost();
  const host = {
    clusterId: cluster.founding.clusterId,
    hostId,
    hostKey: keys.publicKey,
    invite: id,
  };
  const proofs = { consent: keys.sign(consentBytes(host)), proof: proofOfCode(code, host)! };
  roster.add(record);
  roster.add(
    seal(
      {
        kind: 'member',
        v: 1,
        ...host,
        ...proofs,
        name: 'web-1',
        env: 'prod',
        roles: ['web'],
        meta,
        isAgreed: true,
        admittedBy: cluster.host.keys.publicKey,
        admittedAt: nowWallMs + roster.records().size,
        ...changes,
      },
      (bytes) => cluster.host.keys.sign(bytes),
    ),
  );
  return hex(keys.publicKey) as NodeId;
}

function revoke(subject: 'invite' | 'session' | 'operator', id: string) {
  const by = cluster.session.id;
  roster.add(
    createRevocation(
      roster,
      { subject, id },
      { by, reason: '', sign: (bytes) => cluster.keeper.sign(by, bytes) },
    ),
  );
}

beforeAll(async () => {
  cluster = await newCluster();
  grant = cluster.invite({
    ttlMs: 0,
    isProven: true,
    rental: { issuers: [cluster.host.keys.publicKey] },
  });
});

beforeEach(() => {
  roster = rosterOf(cluster.founding.clusterId, [...cluster.roster.records().values()]);
});

test('a machine joins 90 days after the admin logged out, and its code works once', () => {
  revoke('session', cluster.session.id);
  const invite = issue();
  roster.add(invite.record);
  expect(checkCode(roster, invite, { nowWallMs })).toMatchObject({ usesLeft: 1 });
  expect(checkCode(roster, invite, { nowWallMs: nowWallMs + joinMsMax })).toEqual({
    refused: 'expired',
  });
  const host = admit(invite);
  expect(rosterOf(cluster.founding.clusterId, proofOfAll(roster)).isMember(host)).toBe(true);
  expect(checkCode(roster, invite, { nowWallMs })).toEqual({ refused: 'used-up' });
  expect(roster.isMember(admit(invite))).toBe(false);
});

test.each([
  { roles: ['db'] },
  { env: 'staging' },
  { uses: 2 },
  { hostName: 'h1' },
  { meta: {} },
  { isProven: false },
])('rejects an invitation with %j', (changes) => {
  expect(roster.add(issue(changes).record).kind).toBe('rejected');
});

test('rejects other hosts, and a grant that a host signed itself', () => {
  const other = newHost();
  expect(roster.add(issue({}, other).record).kind).toBe('rejected');
  const forged = issue({ rental: { issuers: [other.keys.publicKey] } }, other);
  expect(roster.add(issue({}, other, forged).record).kind).toBe('rejected');
});

test.each([{ isAgreed: false }, { meta: {} }, { name: 'h9' }])(
  'rejects a member with %j',
  (changes) => {
    expect(roster.isMember(admit(issue(), changes))).toBe(false);
  },
);

test('revoking the grant keeps its hosts and admits no more', () => {
  const earlier = admit(issue());
  revoke('invite', grant.id);
  expect([earlier, admit(issue())].map((host) => roster.isMember(host))).toEqual([true, false]);
});

test('removing the admin is noticed', () => {
  const isRemoved = () => isGrantorRemoved(roster, openAs('invite', grant.record)!.record);
  expect(isRemoved()).toBe(false);
  revoke('operator', roster.session(cluster.session.id)!.operatorKey);
  expect(isRemoved()).toBe(true);
});

test('an issuer can remove only its rented hosts, which does not count as their departure', () => {
  const remove = (id: string, { keys } = cluster.host) =>
    roster.add(
      createRevocation(
        roster,
        { subject: 'member', id },
        { by: 'self', issuer: keys.publicKey, reason: '', sign: (bytes) => keys.sign(bytes) },
      ),
    ).kind;
  const [rented, permanent] = [admit(issue()), admit(cluster.invite())];
  expect([remove(permanent), remove(rented, newHost()), remove(rented)]).toEqual([
    'rejected',
    'rejected',
    'added',
  ]);
  expect(rentalsOf(roster, 'prod', 'web', nowWallMs)).toMatchObject([{ state: 'lost' }]);
});
