import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join as joinPath } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { type NodeId, hex } from '../../../crdt/ids.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { consentBytes, open, openAs, seal } from '../../../crdt/records.ts';
import type { ClusterError } from '../../../daemon/base/errors.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { ApiCertificate } from '../../../daemon/trust/api-certificate.ts';
import { memberCertificateLifeMs, renewBeforeMs } from '../../../daemon/trust/certificates.ts';
import { proofOfCode } from '../../../daemon/trust/invites.ts';
import { acceptIntroduction, introduce } from '../../../daemon/trust/introduce.ts';
import { readIssuingKey, writeIssuingKey } from '../../../daemon/trust/issuing-key.ts';
import { join, postToPeer } from '../../../daemon/trust/join-client.ts';
import type { Joined, JoinOptions } from '../../../daemon/trust/join-client.ts';
import { proofOf } from '../../../daemon/trust/proof.ts';
import { version } from '../../../daemon/base/version.ts';
import { startWorld } from '../api/world.ts';
import type { World } from '../api/world.ts';
import { newCluster, newHost, rosterOf } from './cluster.ts';
import type { TestCluster, TestHost } from './cluster.ts';
import { joinCheckPath } from '../../../daemon/trust/join-wire.ts';

let cluster: TestCluster;
let world: World;
let peer: string;

beforeAll(async () => {
  cluster = await newCluster();
});
beforeEach(async () => {
  world = await startWorld(cluster);
  peer = `127.0.0.1:${world.port}`;
});
afterEach(async () => world.stop());

function joining(
  code: string,
  changes: Partial<JoinOptions> = {},
  host = newHost(),
): Promise<Joined> {
  return join({
    peers: [peer],
    caPem: cluster.founding.caPem,
    code,
    hostKeySeed: host.seed,
    hostId: host.hostId,
    name: 'h2',
    roles: [],
    meta: { dc: 'east' },
    listenAddresses: ['/ip4/127.0.0.1/tcp/7440'],
    ...changes,
  });
}

async function failure(act: Promise<unknown>): Promise<{ code: string; message: string }> {
  try {
    await act;
  } catch (error) {
    const { code, message } = error as ClusterError;
    return { code, message };
  }
  return { code: 'none', message: '' };
}

function removal(subject: 'member' | 'invite', id: string): Uint8Array {
  const { founding, keeper, session } = cluster;
  return seal(
    {
      kind: 'removal',
      v: 1,
      clusterId: founding.clusterId,
      subject,
      id,
      by: session.id,
      reason: '',
    },
    (bytes) => keeper.sign(session.id, bytes),
  );
}

describe("a host below the environment's feature level", () => {
  afterEach(() => void (cluster.required.level = 1));

  test('is refused with both versions and the fix, and does not use up the invitation', async () => {
    const { code } = cluster.invite();
    const members = cluster.roster.membersEver().length;
    cluster.required.level = knownLevel + 1;
    expect(await failure(joining(code))).toEqual({
      code: 'JOIN_REFUSED',
      message:
        `could not join the cluster: Trellis ${version} supports feature levels up to ${knownLevel}, but environment prod is at level ${knownLevel + 1}; ` +
        'install Trellis 9.0.0 on the new host and join again, or run `trellis invite` on a host that has it',
    });
    expect(cluster.roster.membersEver()).toHaveLength(members);
    cluster.required.level = knownLevel;
    await joining(code, { name: 'recent' });
    expect(cluster.roster.membersEver()).toHaveLength(members + 1);
  });

  test("is refused by the installer's check, but a check without a release only validates the code", async () => {
    const { code } = cluster.invite();
    cluster.required.level = 7;
    const check = (body: object) => postToPeer(cluster.founding, peer, joinCheckPath, body);
    expect((await failure(check({ code, version: '0.1.5', level: 6 }))).message).toContain(
      'Trellis 0.1.5 supports feature levels up to 6',
    );
    expect(await check({ code })).toMatchObject({ usesLeft: 1 });
  });
});

describe('joining', () => {
  test('makes a host with a valid code a member, and gives it the records needed to verify the others', async () => {
    const made = cluster.invite({ roles: ['web', 'lb'], meta: { rack: 'r1' } });
    const check = await postToPeer(cluster.founding, peer, joinCheckPath, { code: made.code });
    expect(check).toMatchObject({
      clusterName: 'shop',
      env: 'prod',
      roles: ['web', 'lb'],
      usesLeft: 1,
    });
    const host = newHost();
    const joined = await joining(made.code, {}, host);
    expect(joined.member).toMatchObject({
      name: 'h2',
      env: 'prod',
      roles: ['web', 'lb'],
      hostId: host.hostId,
    });
    // Metadata supplied by the host itself is stored separately and has no effect.
    expect([joined.member.meta, joined.member['ownMeta']]).toEqual([
      { rack: 'r1' },
      { dc: 'east' },
    ]);
    const roster = rosterOf(joined.clusterId, []);
    for (const record of joined.records)
      expect(['added', 'known']).toContain(roster.add(record).kind);
    expect(roster.membersEver()).toHaveLength(cluster.roster.membersEver().length);
    expect(joined.issuingKeyPem).toBe(cluster.founding.certificates.keyPem);
    expect(cluster.attempts.at(-1)).toMatchObject({
      outcome: 'admitted',
      invite: made.id,
      host: host.hostId,
    });
    expect(await failure(joining(made.code))).toMatchObject({ code: 'INVITE_REFUSED' });
    expect((await failure(joining(made.code))).message).toContain('its maximum number of uses');
  });

  test('assigns an ID to a host that has none', async () => {
    const joined = await joining(cluster.invite().code, { hostId: null });
    expect(joined.hostId).toMatch(/^[0-9a-f]{32}$/);
    expect(joined.member.hostId).toBe(joined.hostId);
  });

  test('returns the same record without consuming a use when retried after a lost response', async () => {
    const made = cluster.invite();
    const host = newHost();
    const first = await joining(made.code, {}, host);
    const again = await joining(made.code, {}, host);
    expect(again.member).toEqual(first.member);
    const other = cluster.invite();
    expect(await failure(joining(other.code, {}, host))).toMatchObject({ code: 'JOIN_REFUSED' });
  });

  test("enforces an invitation's use limit under concurrent requests", async () => {
    const made = cluster.invite({ uses: 2 });
    const answers = await Promise.all(Array.from({ length: 6 }, () => failure(joining(made.code))));
    const codes = answers.map(({ code }) => code);
    expect(codes.filter((code) => code === 'none')).toHaveLength(2);
    expect(codes.filter((code) => code === 'INVITE_REFUSED')).toHaveLength(4);
  });

  test('rejects a cloned host and a removed host, with a reason', async () => {
    const host = newHost();
    const { name } = (await joining(cluster.invite().code, {}, host)).member;
    const clone: TestHost = { ...newHost(), hostId: host.hostId };
    const twin = await failure(joining(cluster.invite().code, {}, clone));
    expect(twin.code).toBe('JOIN_REFUSED');
    expect(twin.message).toContain('clone');
    const otherId = await failure(
      joining(cluster.invite().code, {}, { ...host, hostId: newHost().hostId }),
    );
    expect(otherId.message).toContain('a different host ID');
    cluster.roster.add(removal('member', hex(host.keys.publicKey)));
    const removed = await failure(joining(cluster.invite().code, {}, host));
    expect(removed.message).toContain('was removed');
    // A removed host's ID and settings can be reused only by a host that was invited under its name.
    const unasked = await failure(joining(cluster.invite().code, {}, clone));
    expect(unasked.message).toContain(`was used by ${name}`);
    const invited = cluster.invite({ hostName: name });
    expect(await failure(joining(invited.code, {}, clone))).toMatchObject({ code: 'none' });
  });

  test('rejects invalid names, adds a suffix to taken ones, and prefers the name in the invitation', async () => {
    for (const name of ['', 'Big Host', 'a'.repeat(64), '../etc', '-x', 'ß', 'h1\n']) {
      expect([name, (await failure(joining(cluster.invite().code, { name }))).code]).toEqual([
        name,
        'JOIN_REFUSED',
      ]);
    }
    const host = newHost();
    const second = await joining(cluster.invite().code, { name: 'h1' }, host);
    expect(second.member.name).toBe(`h1-${host.hostId.slice(0, 4)}`);
    const named = await joining(cluster.invite({ hostName: 'db7' }).code, { name: 'ignored' });
    expect(named.member.name).toBe('db7');
    expect((await failure(joining(cluster.invite({ hostName: 'db7' }).code))).message).toContain(
      'db7 already exists',
    );
  });

  test("lets a host request a subset of its invitation's roles, but no others", async () => {
    const fewer = await joining(cluster.invite({ roles: ['web', 'db'] }).code, { roles: ['db'] });
    expect(fewer.member.roles).toEqual(['db']);
    expect((await failure(joining(cluster.invite().code, { roles: ['db'] }))).message).toContain(
      'does not allow role db',
    );
  });
});

describe('the proof of possession of the code', () => {
  test('is created by the joining host, and no member can admit a host without it', async () => {
    const { founding, host: member, roster } = cluster;
    const made = cluster.invite({ isProven: true, uses: 5 });
    const host = newHost();
    const { member: record } = await joining(made.code, {}, host);
    expect(record['proof']).toHaveLength(64);

    const { clusterId } = founding;
    const other = newHost();
    const own = { clusterId, hostId: other.hostId, hostKey: other.keys.publicKey };
    const consent = other.keys.sign(consentBytes({ ...own, invite: made.id }));
    const forged = { ...record, ...own, name: 'mallory', consent };
    const sign = (bytes: Uint8Array): Uint8Array => member.keys.sign(bytes);
    expect(roster.add(seal(forged, sign))).toMatchObject({
      kind: 'rejected',
      reason: 'the host did not prove that it had the invitation code',
    });
    const proof = proofOfCode(made.code, { ...own, invite: made.id }) ?? new Uint8Array();
    expect(roster.add(seal({ ...forged, proof }, sign))).toMatchObject({ kind: 'added' });
  });

  test('is not required from a host of the first release, which sends the code itself', async () => {
    const made = cluster.invite({ isProven: true });
    const host = newHost();
    const { clusterId } = cluster.founding;
    const own = { clusterId, hostId: host.hostId, hostKey: host.keys.publicKey };
    const body = {
      v: 1,
      code: made.code,
      hostKey: hex(host.keys.publicKey),
      hostId: host.hostId,
      consent: Buffer.from(host.keys.sign(consentBytes(own))).toString('base64'),
      name: 'old',
      roles: [],
      meta: {},
      addresses: [],
    };
    expect((await failure(cluster.admission().join(body, 'a'))).code).toBe('none');
    // An attacker who later finds the code and knows that host's IDs is rejected.
    const consent = Buffer.from(newHost().keys.sign(consentBytes(own))).toString('base64');
    const found = await failure(cluster.admission().join({ ...body, consent }, 'b'));
    expect(found.message).toContain('could not prove ownership of its key');
  });
});

describe('mutual verification between joining hosts and members', () => {
  test('a host skips members of other clusters, unreachable peers and wrong certificates, and tries the next peer', async () => {
    const foreign = await newCluster('shop');
    const outsider = await startWorld(foreign);
    try {
      const made = cluster.invite();
      const joined = await joining(made.code, {
        peers: [`127.0.0.1:${outsider.port}`, '127.0.0.1:1', peer],
      });
      expect(joined.peer).toBe(peer);
      const none = await failure(
        joining(cluster.invite().code, { peers: [`127.0.0.1:${outsider.port}`, '127.0.0.1:1'] }),
      );
      expect(none.code).toBe('JOIN_UNREACHABLE');
      expect(none.message).toMatch(/not a member of this cluster.*ECONNREFUSED/);
      expect(await failure(joining(foreign.invite().code))).toMatchObject({
        code: 'INVITE_REFUSED',
      });
    } finally {
      await outsider.stop();
    }
  });

  test('an invalid certificate or peer list is rejected before anything is sent', async () => {
    const { code } = cluster.invite();
    expect((await failure(joining(code, { caPem: 'hello' }))).code).toBe('INVALID');
    expect((await failure(joining(code, { peers: ['http://x/y'] }))).code).toBe('INVALID');
    expect((await failure(joining(code, { peers: [] }))).code).toBe('INVALID');
  });

  test("a request without the host's own consent signature is rejected", async () => {
    const made = cluster.invite();
    const host = newHost();
    const victim = newHost();
    const { clusterId } = cluster.founding;
    const consent = host.keys.sign(
      consentBytes({ clusterId, hostId: victim.hostId, hostKey: victim.keys.publicKey }),
    );
    const body = {
      v: 1,
      code: made.code,
      hostKey: hex(victim.keys.publicKey),
      hostId: victim.hostId,
      consent: Buffer.from(consent).toString('base64'),
      name: 'x',
      roles: [],
      meta: {},
      addresses: [],
    };
    expect((await failure(cluster.admission().join(body, 'a'))).message).toContain(
      'could not prove ownership of its key',
    );
    for (const bad of [
      null,
      7,
      'x',
      [],
      {},
      { ...body, hostKey: 'zz' },
      { ...body, meta: { a: 1 } },
    ]) {
      expect((await failure(cluster.admission().join(bad, 'b'))).code).toBe('INVALID');
    }
  });

  test('clients that guess codes are rate-limited, and their attempts are recorded', async () => {
    const admission = cluster.admission();
    const codes: string[] = [];
    for (let i = 0; i < 12; i++)
      codes.push((await failure(admission.check({ code: `wrong-${i}` }, '10.0.0.9'))).code);
    expect(codes.filter((code) => code === 'INVITE_REFUSED')).toHaveLength(10);
    expect(codes.filter((code) => code === 'RATE_LIMITED')).toHaveLength(2);
    expect(cluster.attempts.filter(({ address }) => address === '10.0.0.9')).toHaveLength(10);
    const { code } = cluster.invite();
    expect((await failure(admission.check({ code }, '10.0.0.8'))).code).toBe('none');
  });

  test('an admission that is still being replicated counts as one use', async () => {
    const made = cluster.invite({ uses: 2 });
    const { clusterId } = cluster.founding;
    const bodyOf = (host: TestHost) => ({
      v: 1,
      code: made.code,
      hostKey: hex(host.keys.publicKey),
      hostId: host.hostId,
      consent: Buffer.from(
        host.keys.sign(
          consentBytes({ clusterId, hostId: host.hostId, hostKey: host.keys.publicKey }),
        ),
      ).toString('base64'),
      name: 'x',
      roles: [],
      meta: {},
      addresses: [],
    });
    let reported = (): void => {};
    const telling = new Promise<void>((resolve) => (reported = resolve));
    const admission = cluster.admission({
      admit: (record) => {
        cluster.roster.add(record);
        return telling;
      },
    });
    const first = admission.join(bodyOf(newHost()), 'a');
    const second = admission.join(bodyOf(newHost()), 'b');
    const third = await failure(admission.join(bodyOf(newHost()), 'c'));
    reported();
    expect([await failure(first), await failure(second)].map(({ code }) => code)).toEqual([
      'none',
      'none',
    ]);
    expect(third.code).toBe('INVITE_REFUSED');
  });

  test('an admission that could not be stored does not consume a use', async () => {
    const made = cluster.invite();
    const host = newHost();
    const failing = cluster.admission({ admit: () => Promise.reject(new Error('disk')) });
    const { clusterId } = cluster.founding;
    const consent = host.keys.sign(
      consentBytes({ clusterId, hostId: host.hostId, hostKey: host.keys.publicKey }),
    );
    const body = {
      v: 1,
      code: made.code,
      hostKey: hex(host.keys.publicKey),
      hostId: host.hostId,
      consent: Buffer.from(consent).toString('base64'),
      name: 'h9',
      roles: [],
      meta: {},
      addresses: [],
    };
    expect((await failure(failing.join(body, 'a'))).code).toBe('INTERNAL');
    expect((await failure(cluster.admission().join(body, 'a'))).code).toBe('none');
  });
});

describe('introductions', () => {
  test('a member that was offline accepts a host whose admission chain leads to a known member, and rejects other chains', async () => {
    const { founding, roster } = cluster;
    // The offline member has the cluster's initial records, but neither the invitation nor the host that used it.
    const away = { ...cluster, roster: rosterOf(founding.clusterId, founding.records) };
    const host = newHost();
    const joined = await joining(cluster.invite().code, { name: 'late' }, host);
    const self = hex(host.keys.publicKey) as NodeId;
    const newcomer = rosterOf(founding.clusterId, []);
    for (const record of joined.records) newcomer.add(record);
    const chain = proofOf(newcomer, self);
    expect(chain.length).toBeLessThan(8);
    const body = (records: readonly Uint8Array[]): unknown => ({
      records: records.map((one) => Buffer.from(one).toString('base64')),
    });
    const foreign = await newCluster('other');
    const outsider = newHost();
    const forged = seal(
      { ...openAs('member', chain.at(-1)!)!.record, hostKey: outsider.keys.publicKey },
      (bytes) => outsider.keys.sign(bytes),
    );
    for (const bad of [
      body([]),
      body([forged]),
      body(foreign.founding.records),
      {},
      body([new Uint8Array(9)]),
    ]) {
      expect(() => acceptIntroduction(away.roster, bad)).toThrow();
    }
    expect(away.roster.membersEver()).toHaveLength(1);
    const there = rosterOf(founding.clusterId, founding.records);
    expect(acceptIntroduction(there, body(chain)).added).toBeGreaterThan(0);
    expect(there.membersEver().map(({ node }) => node)).toContain(self);
    expect(await introduce({ roster: newcomer, self, peer, caPem: founding.caPem })).toEqual([]);
    expect(cluster.attempts.at(-1)).toMatchObject({ outcome: 'introduced' });
    expect(roster.membersEver().length).toBeGreaterThan(1);
  });

  test('a host that was removed while offline receives proof of its removal, without any operator key', async () => {
    const { founding, roster } = cluster;
    const host = newHost();
    const joined = await joining(cluster.invite().code, { name: 'gone' }, host);
    const self = hex(host.keys.publicKey) as NodeId;
    const off = rosterOf(founding.clusterId, []);
    for (const record of joined.records) off.add(record);
    roster.add(removal('member', self));
    const answer = await introduce({ roster: off, self, peer, caPem: founding.caPem });
    expect(answer.map((record) => open(record)?.record.kind)).toEqual(['session', 'removal']);
    expect(cluster.attempts.at(-1)).toMatchObject({ outcome: 'removed', node: self });
    for (const record of answer) off.add(record);
    expect(off.isRemoved('member', self)).toMatchObject({ id: self });
    // Other hosts remain members after the removal.
    const child = newHost();
    const later = await joining(cluster.invite().code, { name: 'child' }, child);
    const theirs = rosterOf(founding.clusterId, []);
    for (const record of later.records) theirs.add(record);
    const known = { roster: theirs, self: hex(child.keys.publicKey) as NodeId, peer };
    expect(await introduce({ ...known, caPem: founding.caPem })).toEqual([]);
  });
});

describe('the API certificate', () => {
  function certificate(
    dir: string,
    now: { ms: number },
    addresses: string[],
    renewed: string[] = [],
  ): ApiCertificate {
    const clock: Clock = {
      monotonicMs: () => now.ms,
      wallMs: () => now.ms,
      setTimer: () => ({ cancel: () => {} }),
    };
    const authority = readIssuingKey(dir, cluster.founding.certificates.certificateDer);
    return new ApiCertificate({
      dir,
      authority,
      clusterName: 'shop',
      hostName: () => 'h1',
      addresses: () => addresses,
      clock,
      log: silentLog,
      onRenewed: ({ certPem }) => renewed.push(certPem),
    });
  }

  test('is reused after a restart, and renewed when a third of its lifetime remains, an address changes or it is corrupt', async () => {
    const dir = mkdtempSync(joinPath(tmpdir(), 'trellis-cert-'));
    try {
      writeIssuingKey(dir, cluster.founding.certificates.keyPem);
      expect(statSync(joinPath(dir, 'issuing.key')).mode & 0o777).toBe(0o600);
      const now = { ms: Date.now() };
      const first = await certificate(dir, now, ['10.0.0.1']).start();
      expect(statSync(joinPath(dir, 'api.key')).mode & 0o777).toBe(0o600);
      expect((await certificate(dir, now, ['10.0.0.1']).start()).certPem).toBe(first.certPem);
      const renewed: string[] = [];
      const held = certificate(dir, now, ['10.0.0.1'], renewed);
      await held.start();
      now.ms += memberCertificateLifeMs - renewBeforeMs - 1_000;
      expect((await held.refresh()).certPem).toBe(first.certPem);
      now.ms += 2_000;
      const second = await held.refresh();
      expect(renewed).toEqual([second.certPem]);
      expect(second.certPem).not.toBe(first.certPem);
      const moved = await certificate(dir, now, ['10.0.0.2']).start();
      expect(moved.certPem).not.toBe(second.certPem);
      writeFileSync(joinPath(dir, 'api.pem'), 'garbage');
      const repaired = await certificate(dir, now, ['10.0.0.2']).start();
      expect(readFileSync(joinPath(dir, 'api.pem'), 'utf8')).toBe(repaired.certPem);
      // Corrupt the second certificate in the chain, which the Node.js parser ignores.
      const at = repaired.certPem.lastIndexOf('-----BEGIN') + 200;
      const flipped = repaired.certPem.at(at) === 'A' ? 'B' : 'A';
      const damaged = repaired.certPem.slice(0, at) + flipped + repaired.certPem.slice(at + 1);
      writeFileSync(joinPath(dir, 'api.pem'), damaged);
      const again = await certificate(dir, now, ['10.0.0.2']).start();
      expect([damaged, repaired.certPem]).not.toContain(again.certPem);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });
});
