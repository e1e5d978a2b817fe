/** Tests that the join progress seen by either of two members is shown by both. */
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { hex, type HostId, type NodeId } from '../../../crdt/ids.ts';
import { consentBytes } from '../../../crdt/records.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { InvitedHost } from '../../../daemon/answers/invite.ts';
import { invitedHosts } from '../../../daemon/operations/cluster/invite.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { proofOfCode } from '../../../daemon/trust/invites.ts';
import { JoinProgress, progressTopic } from '../../../daemon/trust/join-progress.ts';
import type { Admission } from '../../../daemon/trust/join-server.ts';
import { newCluster, newHost, type TestCluster, type TestHost } from './cluster.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

let cluster: TestCluster;
let nowMs: number;
/** The latest status fact of each member. */
let facts: Map<string, unknown>;
let published: number;
let ready: Set<string>;

beforeAll(async () => {
  cluster = await newCluster();
});
beforeEach(() => {
  nowMs = Date.now();
  facts = new Map();
  published = 0;
  timers = [];
  ready = new Set();
});

let timers: (() => void)[];

const clock: Clock = {
  monotonicMs: () => nowMs,
  wallMs: () => nowMs,
  setTimer: (_, fire) => {
    timers.push(fire);
    return { cancel: () => undefined };
  },
};

function fireTimers(): void {
  for (const fire of timers.splice(0)) fire();
}

function progressOf(member: string): JoinProgress {
  const publish = (fact: object): void => {
    published++;
    facts.set(member, fact);
  };
  return new JoinProgress({ clock, publish });
}

function memberNamed(name: string): Admission {
  const progress = progressOf(name);
  return cluster.admission({ onAttempt: (attempt, fault) => progress.note(attempt, fault) });
}

function shown(invite: string): readonly InvitedHost[] {
  fireTimers();
  const node: NodeApi = {
    environments: () => ['prod'],
    at: () => node,
    allHosts: () => [],
    formerHosts: () => [],
    facts: (topic: string) =>
      topic === progressTopic
        ? [...facts.values()]
            .flatMap((body) => readFact(progressTopic, body) ?? [])
            .map((value) => ({ value }))
        : [],
    fact: (_: string, node: NodeId) =>
      ready.has(node) ? { value: { advertise: '10.0.0.7', isReady: true } } : null,
  } as unknown as NodeApi;
  return invitedHosts({ node, roster: cluster.roster }, nowMs)(invite);
}

const codeIn = (host: { code: string }): object => ({ code: host.code, name: 'Web-1.example' });

function joinRequest(code: string, invite: string, host: TestHost, name = 'web-1'): object {
  const { clusterId } = cluster.founding;
  const hostId = host.hostId as HostId;
  const proven = { clusterId, hostId, hostKey: host.keys.publicKey, invite };
  return {
    v: 1,
    code,
    hostKey: hex(host.keys.publicKey),
    hostId,
    consent: Buffer.from(host.keys.sign(consentBytes(proven))).toString('base64'),
    proof: Buffer.from(proofOfCode(code, proven) ?? []).toString('base64'),
    name,
    roles: [],
    meta: {},
    addresses: [],
  };
}

test('a joining host has one row from its first request until it is ready, whichever members it contacts', async () => {
  const [h1, h2] = [memberNamed('h1'), memberNamed('h2')];
  const made = cluster.invite({ isProven: true });
  h1.asked(made.id, '::ffff:10.0.0.7');
  expect(shown(made.id)).toMatchObject([{ host: null, address: '10.0.0.7', step: 'asked' }]);
  nowMs += 1_000;
  await h2.check(codeIn(made), '10.0.0.7');
  expect(shown(made.id)).toMatchObject([{ host: 'web-1', address: '10.0.0.7', step: 'checked' }]);
  nowMs += 1_000;
  const host = newHost();
  await h1.join(joinRequest(made.code, made.id, host), '10.0.0.7');
  expect(shown(made.id)).toMatchObject([{ host: 'web-1', address: '10.0.0.7', step: 'joined' }]);
  ready.add(hex(host.keys.publicKey));
  expect(shown(made.id)).toMatchObject([{ host: 'web-1', step: 'ready' }]);
  expect(JSON.stringify([...facts.values()])).not.toContain(made.code);
});

test('an earlier step reported by a member with a fast clock does not undo progress', async () => {
  const [h1, h2] = [memberNamed('h1'), memberNamed('h2')];
  const made = cluster.invite({ isProven: true });
  nowMs += 60_000;
  await h2.check(codeIn(made), '10.0.0.7');
  nowMs -= 60_000;
  const host = newHost();
  await h1.join(joinRequest(made.code, made.id, host), '10.0.0.7');
  expect(shown(made.id)).toMatchObject([{ step: 'joined' }]);
  // Another host behind the same address.
  nowMs += 120_000;
  h1.asked(made.id, '10.0.0.7');
  expect(
    shown(made.id)
      .map(({ step }) => step)
      .toSorted(),
  ).toEqual(['asked', 'joined']);
});

test('a rejected join shows the reason and next step, even for a code that is no longer valid', async () => {
  const h1 = memberNamed('h1');
  const old = cluster.invite({ nowWallMs: Date.now() - 120_000 });
  await expect(h1.check(codeIn(old), '10.0.0.7')).rejects.toMatchObject({ code: 'INVITE_REFUSED' });
  expect(shown(old.id)).toMatchObject([
    {
      host: 'web-1',
      step: 'refused',
      reason: 'it has expired',
      todo: 'create a new invitation with `trellis invite`',
    },
  ]);
  const made = cluster.invite({ hostName: 'h1' });
  const request = joinRequest(made.code, made.id, newHost(), 'db');
  await expect(h1.join(request, '10.0.0.8')).rejects.toBeInstanceOf(ClusterError);
  expect(shown(made.id)).toMatchObject([
    { step: 'refused', reason: 'a host named h1 already exists' },
  ]);
  expect(shown(made.id)[0]?.todo).toContain('trellis host remove h1');
  // The installer gives up on that host and is then run again.
  const problem = 'this host is below the minimum';
  await h1.check({ ...codeIn(made), trouble: problem }, '10.0.0.9');
  expect(shown(made.id).find(({ address }) => address === '10.0.0.9')).toMatchObject({
    step: 'refused',
    reason: problem,
  });
  nowMs += 20_000;
  await h1.check(codeIn(made), '10.0.0.9');
  expect(shown(made.id)[0]).toMatchObject({ address: '10.0.0.9', step: 'checked', reason: null });
});

test('unknown codes create no rows, and one code cannot displace the hosts of another invitation', async () => {
  const h1 = memberNamed('h1');
  for (let i = 0; i < 100; i++) h1.asked('f'.repeat(32), '10.9.9.9');
  await expect(h1.check({ code: 'x' }, '10.9.9.9')).rejects.toThrow();
  await expect(h1.check({ codeKey: 'ab'.repeat(32) }, '10.9.9.9')).rejects.toThrow();
  fireTimers();
  expect(published).toBe(0);
  const [mine, theirs] = [cluster.invite(), cluster.invite()];
  // The flood came from a different address, so this request is not rate-limited.
  h1.asked(mine.id, '10.0.0.7');
  expect(shown(mine.id)).toMatchObject([{ step: 'asked' }]);
  await h1.check(codeIn(mine), '10.0.0.7');
  for (let i = 0; i < 100; i++) await h1.check(codeIn(theirs), `10.9.${i}.1`);
  expect([shown(mine.id).length, shown(theirs.id).length]).toEqual([1, 16]);
  const before = published;
  for (let i = 0; i < 10; i++) await h1.check(codeIn(mine), '10.0.0.7');
  fireTimers();
  expect(published).toBe(before);
  nowMs += 3_600_001;
  expect(shown(mine.id)).toEqual([]);
});

test('invalid progress reports from a broken member are skipped', () => {
  const progress = progressOf('h1');
  const { id } = cluster.invite();
  progress.note({ address: '10.0.0.7', outcome: 'checked', reason: '', invite: id });
  fireTimers();
  const [good] = (facts.get('h1') as { attempts: object[] }).attempts;
  const odd = [
    null,
    5,
    { ...good, step: 'flown' },
    { ...good, name: '<b>' },
    { ...good, atMs: 'x' },
  ];
  facts.set('h2', { attempts: [...odd, { ...good, address: '10.0.0.8' }] });
  facts.set('h3', { attempts: 'all' });
  facts.set('h4', null);
  expect(shown(id).map(({ address }) => address)).toEqual(['10.0.0.7', '10.0.0.8']);
});
