/** Tests that no command takes a host away together with the only copy of some data. */
import { beforeEach, describe, expect, test } from 'vitest';
import type { DataLoss } from '../../../crdt/records.ts';
import { publishedFact } from '../../../daemon/member/current-facts.ts';
import type { AuditEntry } from '../../../daemon/member/audit/audit-line.ts';
import { leaveOperation } from '../../../daemon/operations/cluster/leave.ts';
import type { Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import { takeoverWarnings } from '../../../daemon/health/state/storage-copies.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { HostRemovedAnswer, SoleCopiesAnswer } from '../../../daemon/answers/host.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { quorumOf } from '../../../daemon/health/state/quorum.ts';
import { worldOf } from '../../../daemon/health/state/lease-view.ts';
import { awaitedFiles } from '../../../daemon/health/services/awaited-files.ts';
import { evaluateWaiting } from '../../../daemon/health/services/conditions.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { lostWriteProblems } from '../../../plugins/storage/operations/lost-writes.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation, type RunOptions } from './fake-node.ts';

const file = `apiVersion: trellis/v1
roles: { db: {} }
storage:
  shop: { role: db, driver: sync, exclusive: true, path: /srv/shop }
services:
  pg: { role: db, image: postgres, follows: shop, mounts: { /data: data } }
`;

const nothing = 'apiVersion: trellis/v1\nroles: { db: {} }\n';

let node: FakeNode;
let leases: FakeLeases;
let id: string;
let removed: { lost: DataLoss | undefined }[];
let audited: AuditEntry[];

const tools = {
  removeMember: async (_session, _member, _reason, lost) => void removed.push({ lost }),
  audit: (entry) => void audited.push(entry),
} as Partial<HostTools> as HostTools;
const lifecycle = { cluster: () => ({ node }) } as unknown as Lifecycle;
const all = [...applyOperations, ...hostOperations(tools), leaveOperation(lifecycle, tools)];

function run<T>(name: string, given: object, options: RunOptions = {}): Promise<T> {
  return runOperation(all, name, given, { node, leases, ...options }) as Promise<T>;
}

const primary = { state: 'active', epoch: 3, version: 9, lagMs: 0, isInSync: true };
const replica = { ...primary, state: 'replica' };

function report(host: string, row: object | null, more: object = {}): void {
  const storage = row === null ? [] : [{ name: 'shop', id, hasFiles: true, reason: null, ...row }];
  node.setFact('storage', host, { v: 1, storage, ...more }, 60_000);
}

function runDatabaseOn(host: string): void {
  node.setInstances(host, [{ instance: 'pg-0', lease: `storage/prod/${id}` }]);
}

function parkOn(host: string): void {
  leases.hold(`storage/prod/${id}`, 3, { title: 'storage shop' });
  const status = leases.status()!;
  const holder = { owner: { host: node.host(host).id }, state: 'parked', remainMs: 0 };
  const parked = status.leases.map((lease) => ({ ...lease, state: 'idle', holder }));
  leases.status = () => ({ ...status, leases: parked }) as never;
}

async function soleCopiesOn(host: string, options: RunOptions = {}): Promise<string[]> {
  const { copies } = await run<SoleCopiesAnswer>('host/sole-copies', { host }, options);
  return copies.map(({ what }) => what);
}

const down = () => run('desired/apply', { text: nothing, source: 'shop', prune: true });
const drainAndRemove = (options: RunOptions = {}) =>
  run('host/remove', { host: 'h1', drain: true, dryRun: true }, options);
const shop = 'storage shop in /srv/shop';
const refused = { code: 'SOLE_COPY', details: { copies: [shop] } };

// The commands run on h3, which only votes. h1 is the primary, and h2 its standby.
beforeEach(async () => {
  [removed, audited] = [[], []];
  node = new FakeNode(['h3', 'h1', 'h2']);
  for (const host of node.hostList)
    Object.assign(host, { roles: host.name === 'h3' ? [] : ['db'], level: 8 });
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await run('desired/apply', { text: file, source: 'shop' });
  id = node.envView().storage.get('shop')!.id;
  node.setFact('storage-epochs', 'h3', { v: 1, epochs: { [id]: 3 } });
  report('h1', primary);
  report('h2', replica);
});

describe('a primary whose service runs', () => {
  beforeEach(() => runDatabaseOn('h1'));

  test('can be drained and removed while a standby is in sync, but not removed without a handover', async () => {
    report('h2', { ...replica, version: 8, lagMs: 900 });
    await expect(drainAndRemove()).resolves.toMatchObject({ dryRun: true });
    report('h2', replica);
    expect(await soleCopiesOn('h1')).toEqual([shop]);
  });

  test.each([
    ['stale', { ...replica, version: 2, lagMs: 40_000, isInSync: false }, 'is 40 s behind'],
    ['failed', { ...replica, state: 'failed' }, 'replication to h2 has failed'],
    ['in its initial copy', { ...replica, state: 'absent', epoch: 0 }, 'no complete replica'],
    ['from an earlier primary', { ...replica, epoch: 2, lagMs: null }, 'of unknown age'],
  ])('is not removed while its only replica is %s', async (_, row, reason) => {
    report('h2', row);
    await expect(drainAndRemove()).rejects.toMatchObject(refused);
    await expect(drainAndRemove()).rejects.toThrow(reason);
  });

  test('is not removed while its standby is offline', async () => {
    node.host('h2').liveness = 'dead';
    await expect(drainAndRemove()).rejects.toThrow('`trellis host remove h1 --drain --force`');
  });

  test.each([
    ['does not respond', null],
    ['has restarted and not opened the storage', { value: null, isLeaving: false }],
    ['is leaving too', 'leaving'],
  ] as const)('is not removed if gossip shows a standby that %s', async (_, reply) => {
    const askFact: RunOptions['askFact'] = async (host, topic) => {
      const fact = publishedFact(node, host.node, topic);
      if (host.name !== 'h2') return fact;
      return reply === 'leaving' ? { ...fact, isLeaving: true } : reply;
    };
    await expect(drainAndRemove({ askFact })).rejects.toMatchObject(refused);
  });
});

test('a primary whose service has stopped needs a replica with its last version', async () => {
  expect(await soleCopiesOn('h1')).toEqual([]);
  report('h2', { ...replica, version: 8 });
  await expect(drainAndRemove()).rejects.toMatchObject(refused);
});

test('a standby has the only copy while its primary is offline', async () => {
  expect(await soleCopiesOn('h2')).toEqual([]);
  node.host('h1').liveness = 'dead';
  expect(await soleCopiesOn('h2')).toEqual([shop]);
});

test('a primary that was offline during down has the only copy', async () => {
  node.host('h1').liveness = 'dead';
  await down();
  report('h2', null, { replicas: [{ storage: id, path: '/srv/shop' }] });
  expect(await soleCopiesOn('h1')).toEqual(['the files kept in /srv/shop']);
});

describe('a dead primary', () => {
  beforeEach(() => {
    runDatabaseOn('h1');
    node.host('h1').liveness = 'dead';
  });

  test('is removed if the new primary took over everything that it had reported', async () => {
    report('h2', { ...primary, epoch: 4, version: 1, from: { epoch: 3, version: 9 } });
    await run('host/remove', { host: 'h1' });
    expect([removed, audited]).toEqual([[{ lost: undefined }], []]);
  });

  test('is not removed before a standby has taken over, because its services may still run', async () => {
    expect(await soleCopiesOn('h1')).toEqual([shop]);
  });

  test('is removed with a warning about the writes after its last report', async () => {
    const host = node.host('h1').id;
    const failover = { host, epoch: 3, atMs: 5_000, dataAtMs: 3_000, missingMs: 2_000 };
    report('h2', { ...primary, epoch: 4, version: 1, from: { epoch: 3, version: 9 }, failover });
    const named = [expect.stringContaining('h1 may have about 2 s of writes to storage shop')];
    expect(await run('host/sole-copies', { host: 'h1' })).toMatchObject({ warnings: named });
    const { plan } = await run<HostRemovedAnswer>('host/remove', { host: 'h1', dryRun: true });
    expect(plan).toEqual(expect.arrayContaining(named));
    await run('host/remove', { host: 'h1' });
    expect(audited).toMatchObject([{ command: 'abandon-data', params: { details: named[0] } }]);
  });

  test('with writes that the new primary lacks needs --force, which records the loss', async () => {
    report('h2', { ...primary, epoch: 4, version: 1, from: { epoch: 3, version: 7 } });
    await expect(run('host/remove', { host: 'h1' })).rejects.toMatchObject(refused);
    expect(removed).toEqual([]);

    const { warnings } = await run<HostRemovedAnswer>('host/remove', { host: 'h1', force: true });
    expect(warnings?.[0]).toMatch(/storage shop .*h2 took over without its last writes.* ago/);
    expect(audited).toMatchObject([
      { command: 'abandon-data', params: { host: 'h1', what: shop } },
    ]);
    const lost = removed[0]!.lost!;
    node.formerList.push({ id: node.host('h1').id, name: 'h1', lost });
    expect(lostWriteProblems(node, lost.atMs)[0]?.text).toContain(`only copy of ${shop}`);
    expect(lostWriteProblems(node, lost.atMs + 8 * 86_400_000)).toEqual([]);
  });

  test('with a parked lease is refused, and the forced preview names the outage and the remedy', async () => {
    parkOn('h1');
    report('h2', { ...replica, lagMs: 60_000, isInSync: false });
    const given = { host: 'h1', dryRun: true };
    await expect(run('host/remove', given)).rejects.toMatchObject(refused);
    const { plan, planned } = await run<HostRemovedAnswer>('host/remove', {
      ...given,
      force: true,
    });
    expect(plan?.join('\n')).toContain('`trellis lease force-active storage shop`');
    expect(plan?.join('\n')).not.toContain('no downtime');
    expect(planned?.interrupts).toMatchObject([{ service: 'pg', comesBack: false }]);
  });

  test('whose report has expired is removed only if another host has become the primary', async () => {
    node.factList.delete(`storage ${node.host('h1').node}`);
    expect(await soleCopiesOn('h1')).toEqual([shop]);
    report('h2', { ...primary, epoch: 4 });
    expect(await soleCopiesOn('h1')).toEqual([]);
  });

  test('whose report has expired is not removed after it has lost its role', async () => {
    const h1 = node.host('h1');
    const view = node.envView();
    const settings = { roles: { db: false }, meta: {}, isDrained: false };
    node.envView = () => ({ ...view, hosts: new Map([[h1.id, settings]]) });
    Object.assign(h1, { roles: [] });
    node.factList.delete(`storage ${h1.node}`);
    expect(await soleCopiesOn('h1')).toEqual([shop]);
    expect(takeoverWarnings(node, [h1]).join()).toContain('any later writes on h1 are lost');
  });

  test('is not removed by a new host that has heard from no other yet', async () => {
    node.factList.clear();
    node.host('h2').liveness = 'dead';
    expect(await soleCopiesOn('h1')).toEqual([shop]);
    node.setHostFact('h2', {});
    expect(await soleCopiesOn('h1')).toEqual([]);
  });

  test('is not removed by a new host that has no configuration yet', async () => {
    node = new FakeNode(['h3', 'h1', 'h2']);
    node.factList.clear();
    node.host('h1').liveness = 'dead';
    await expect(run('host/remove', { host: 'h1' })).rejects.toThrow('has not heard from');
    expect(removed).toEqual([]);
  });
});

describe('data outside replicated storage', () => {
  const kept = () => ({ storage: id, path: '/srv/shop', versions: [{ epoch: 3, version: 9 }] });

  test('that `down` kept stays with its host, and covers the replica that a standby kept', async () => {
    await down();
    report('h1', null, { left: [{ ...kept(), atMs: Date.now() - 3 * 3_600_000 }] });
    report('h2', null, { replicas: [kept()] });
    expect(await soleCopiesOn('h2')).toEqual([]);
    await expect(drainAndRemove()).rejects.toThrow('the files kept in /srv/shop (unused for 3 h)');
    report('h1', null);
    expect(await soleCopiesOn('h2')).toEqual(['the replica kept for /srv/shop']);
  });

  test('in quarantine is named with the command that deletes it', async () => {
    const aside = { storage: id, path: '/srv/shop', name: 'aside-2', atMs: Date.now(), bytes: 1 };
    report('h1', primary, { asides: [aside] });
    await expect(drainAndRemove()).rejects.toThrow(
      '`trellis storage discard /srv/shop aside-2 --host h1`',
    );
  });

  test('in local storage counts, even if other hosts have files of their own', async () => {
    const text = `${file}  web: { role: db, image: web, follows: files, mounts: { /data: data } }\n`;
    await run('desired/apply', {
      source: 'shop',
      text: text.replace(
        'storage:',
        'storage:\n  files: { role: db, driver: local, path: /srv/files }',
      ),
    });
    const row = {
      id: node.envView().storage.get('files')!.id,
      state: 'absent',
      epoch: 0,
      version: 0,
    };
    for (const host of ['h1', 'h2']) report(host, { ...row, use: 1 });
    expect(await soleCopiesOn('h1')).toContain('storage files in /srv/files');
  });

  test("in an image's volume counts once the container has written to it", async () => {
    const volume = { name: 'v1', service: 'cache', instance: 'cache-0', isUsed: true };
    const volumes = [
      { ...volume, path: '/data', hasData: true },
      { ...volume, path: '/tmp', hasData: false },
    ];
    node.setFact('docker', 'h1', { engine: { state: 'ok' }, instances: [], volumes });
    expect(await soleCopiesOn('h1')).toEqual(['the volume /data of cache-0']);
  });
});

test('leave refuses for a sole copy unless it is forced or the host is the last one', async () => {
  report('h3', null, { left: [{ storage: 'gone', path: '/srv/old' }] });
  await expect(run('cluster/leave', {})).rejects.toThrow('`trellis leave --force`');
  const named = {
    plan: ['leave cluster shop', expect.stringContaining('the files kept in /srv/old')],
  };
  expect(await run('cluster/leave', { dryRun: true, force: true })).toMatchObject({
    plan: [
      ...named.plan,
      expect.stringContaining('only h1 and h2 remain, and automatic failover needs three hosts'),
    ],
  });
  node.hostList.splice(1);
  expect(await run('cluster/leave', { dryRun: true })).toMatchObject(named);
});

describe('applying removed storage again, when no host has files at its path,', () => {
  const kept = () => ({ storage: id, path: '/srv/shop' });
  /** A Compose project always names the host to start on. */
  async function applyAgain(more: object = {}): Promise<'resumed' | 'empty'> {
    const given = { text: file, source: 'shop', beginOn: 'h1', ...more };
    await run('desired/apply', given, { remote: async () => ({ hasFiles: false }) });
    return node.envView().storage.get('shop')!.id === id ? 'resumed' : 'empty';
  }

  beforeEach(async () => {
    await down();
    for (const host of ['h1', 'h2']) report(host, null);
  });

  test('starts empty if no member has a copy', async () => {
    expect(await applyAgain()).toBe('empty');
  });

  test('resumes from the replica that a standby kept', async () => {
    report('h2', null, { replicas: [kept()] });
    expect(await applyAgain()).toBe('resumed');
  });

  test.each([
    ['is offline', { liveness: 'dead' }],
    ['runs a release that does not report replicas', { level: 7 }],
  ])('resumes if a host of its role %s', async (_, changes) => {
    Object.assign(node.host('h2'), changes);
    expect(await applyAgain()).toBe('resumed');
  });

  test('is refused for quarantined data, unless --empty is given', async () => {
    report('h2', null, { asides: [{ ...kept(), name: 'aside-3', atMs: 1, bytes: 1 }] });
    await expect(applyAgain()).rejects.toThrow('`trellis storage restore shop aside-3 --host h2`');
    expect(await applyAgain({ empty: true })).toBe('empty');
  });

  test('is refused for files on a host outside its role', async () => {
    report('h3', null, { left: [kept()] });
    await expect(applyAgain()).rejects.toThrow('`trellis role add db --host h3`');
  });
});

describe('applying removed storage again, when only h1 has files at its path,', () => {
  const kept = (epoch: number) => ({
    storage: id,
    path: '/srv/shop',
    versions: [{ epoch, version: 5 }],
  });
  async function applyAgain(more = {}, options: RunOptions = {}): Promise<'resumed' | 'h1'> {
    const remote: RunOptions['remote'] = async (host) => ({
      hasFiles: host === node.host('h1').id,
    });
    const given = { text: file, source: 'shop', beginOn: 'h1', ...more };
    await run('desired/apply', given, { remote, ...options });
    return node.envView().storage.get('shop')!.id === id ? 'resumed' : 'h1';
  }

  beforeEach(async () => {
    await down();
    report('h1', null, { left: [kept(2)] });
    report('h2', null, { replicas: [kept(3)] });
  });

  test('starts with them if h1 was the last primary', async () => {
    report('h1', null, { left: [kept(3)] });
    expect(await applyAgain()).toBe('h1');
  });

  test('resumes from a replica of a later primary', async () => {
    expect(await applyAgain()).toBe('resumed');
  });

  test('resumes from its replica if h1 was a standby, and had the files from before', async () => {
    report('h1', null, { left: [{ storage: id, path: '/srv/shop' }], replicas: [kept(3)] });
    report('h2', null);
    expect(await applyAgain()).toBe('resumed');
  });

  test('waits for a later primary that is offline', async () => {
    node.factList.delete(`storage ${node.host('h2').node}`);
    node.host('h2').liveness = 'dead';
    expect(await applyAgain()).toBe('resumed');
  });

  test('waits for a later primary that has just stopped responding', async () => {
    report('h2', null, { left: [kept(3)] });
    const askFact: RunOptions['askFact'] = async (host, topic) =>
      host.name === 'h2' ? null : publishedFact(node, host.node, topic);
    expect(await applyAgain({}, { askFact })).toBe('resumed');
  });

  test('is refused if a later primary has lost the role, unless --empty is given', async () => {
    report('h2', null);
    report('h3', null, { left: [kept(3)] });
    await expect(applyAgain()).rejects.toThrow('would start with the outdated files on h1');
    expect(await applyAgain({ empty: true })).toBe('h1');
  });

  test('is refused if h1 has joined again and the last primary is offline, unless --empty is given', async () => {
    report('h1', null);
    report('h2', null, { left: [kept(3)] });
    node.host('h2').liveness = 'dead';
    await expect(applyAgain()).rejects.toThrow(/files of unknown age on h1.*bring h2 back online/);
    expect(await applyAgain({ empty: true })).toBe('h1');
  });

  test('is refused if h1 has joined again and a replica remains', async () => {
    report('h1', null);
    await expect(applyAgain()).rejects.toThrow(/a replica on h2.*move those files away/);
  });

  test('starts with files that were put on a former standby', async () => {
    report('h1', null, { replicas: [kept(3)] });
    expect(await applyAgain()).toBe('h1');
  });

  test('starts with them if the later writes are on no member', async () => {
    report('h2', null);
    expect(await applyAgain()).toBe('h1');
  });
});

describe('a parked lease', () => {
  beforeEach(() => parkOn('h1'));

  test('stops the drain and removal of its host before it begins', async () => {
    await expect(drainAndRemove()).rejects.toThrow('`trellis lease unpark shop`');
  });

  test('keeps a second voter from leaving while the first still waits to hand over its vote', async () => {
    node.setHostFact('h2', { isLeaving: true });
    await expect(run('cluster/leave', { dryRun: true })).rejects.toThrow(
      'the quorum needs the vote of h3',
    );
  });

  test('keeps a host from leaving if the quorum needs its vote', async () => {
    const leave = (given = {}) =>
      run<{ plan: string[] }>('cluster/leave', { dryRun: true, ...given });
    expect((await leave()).plan.join()).toContain('h3 will count as a failed voter');
    const h1 = Object.assign(node.host('h1'), { liveness: 'dead' });
    const status = leases.status()!;
    const voters = status.voters.map((one) => ({ ...one, isReachable: one.host !== h1.id }));
    leases.status = () => ({ ...status, voters });
    const advice = '`trellis lease force-active shop`';
    await expect(leave()).rejects.toThrow(advice);
    await expect(run('host/remove', { host: 'h2', drain: true })).rejects.toThrow(advice);
    expect((await leave({ force: true })).plan.join()).toContain('quorum will be lost');
  });
});

test('a voter that has left does not count as reachable while the guard still remembers its last response', () => {
  expect(quorumOf(worldOf(node, leases)).survives).toBe(1);
  node.formerHosts = () => [node.host('h2')];
  expect(quorumOf(worldOf(node, leases)).survives).toBe(0);
});

test('a service waits for the files that a host without its role has kept', () => {
  const advice = () =>
    evaluateWaiting('pg-0', awaitedFiles(node, node.envView().services.get('pg')!)!).todo;
  const h1 = Object.assign(node.host('h1'), { roles: [] });
  report('h1', null, { left: [{ storage: '0'.repeat(16), path: '/srv/shop' }] });
  report('h2', { ...replica, isInSync: false });
  expect(advice()).toBe('run `trellis role add db --host h1`');
  Object.assign(h1, { liveness: 'dead' });
  expect(advice()).toMatch(/^bring h1 back online/);
});

test('a host that has not checked its path yet does not count as having no files', async () => {
  const unchecked = { ...primary, state: 'absent', epoch: 0, hasFiles: undefined };
  report('h1', unchecked);
  expect(await soleCopiesOn('h1')).toEqual([shop]);
  report('h1', { ...unchecked, hasFiles: false });
  expect(await soleCopiesOn('h1')).toEqual([]);
  report('h1', unchecked);
  await down();
  expect(await soleCopiesOn('h1')).toEqual(['the files kept in /srv/shop']);
});
