import { beforeEach, describe, expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { MoveAnswer } from '../../../daemon/answers/lease.ts';
import { forceActiveOperation } from '../../../daemon/operations/leases/force-active.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import type { StorageRow } from '../../../plugins/storage/operations/storage-answers.ts';
import { storageOperations } from '../../../plugins/storage/operations/storage.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const text = `apiVersion: trellis/v1
roles: { db: {} }
services: { pg: { role: db, image: x, follows: shop } }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop } }
`;

let node: FakeNode;
let leases: FakeLeases;
let lease: string;
/** The calls made to other hosts. */
let calls: unknown[];

const remote: RunOptions['remote'] = (host, { command, params }) => {
  const name = node.hostList.find(({ id }) => id === host)?.name;
  calls.push([name, command, params]);
  return Promise.resolve({ to: command === 'release' ? null : name });
};
const tools = { plugin: () => ({ problemOf: () => null }) } as unknown as HostTools;
const run = <T>(name: string, given: object = {}): Promise<T> =>
  runOperation([...leaseOperations, forceActiveOperation(tools), ...applyOperations], name, given, {
    node,
    leases,
    remote,
  }) as Promise<T>;

function reportStorage(host: string, changes: object): void {
  const id = node.envView().storage.get('shop')?.id;
  const row = { name: 'shop', id, epoch: 3, version: 9, bytes: 7, reason: null, lagMs: 0 };
  node.setFact('storage', host, { v: 1, storage: [{ ...row, ...changes }] });
}

/** h2 is the primary and has lost its directory. The commands run on h1. */
beforeEach(async () => {
  calls = [];
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['db'];
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await run('desired/apply', { text });
  lease = `storage/prod/${node.envView().storage.get('shop')?.id ?? ''}`;
  leases.setFact('h2', { held: [{ name: lease, epoch: 3, state: 'active' }] });
  reportStorage('h2', { state: 'active', isInSync: true, isLost: true });
  reportStorage('h1', { state: 'replica', version: 5, isInSync: false, lagMs: 60_000 });
  reportStorage('h3', { state: 'replica', version: 7, isInSync: false, lagMs: 45_100 });
});

describe('lease switch for storage whose primary data is lost', () => {
  test('shows the age of the newest replica in a dry run, without contacting other hosts', async () => {
    const { plan } = await run<MoveAnswer>('lease/switch', { name: 'shop', dryRun: true });
    expect(plan).toEqual([
      'the primary data on h2 is missing; the newest replica, on h3, is 45 s behind the last write and becomes the primary',
      'stop pg on h2 and start it on h3',
    ]);
    expect(calls).toEqual([]);
  });

  test("stops the services on the primary only once the replica's host is ready to take over", async () => {
    const answer = await run<MoveAnswer>('lease/switch', { name: 'shop', noWait: true });
    expect(answer).toMatchObject({ from: 'h2', to: 'h3' });
    const lost = node.host('h2').id;
    expect(calls).toEqual([
      ['h3', 'switch', { name: lease, lost, dryRun: true, here: true }],
      ['h2', 'release', { name: lease, here: true }],
      ['h3', 'switch', { name: lease, lost, dryRun: false, here: true }],
    ]);
  });

  test('uses an older replica if its host is named, and notes that a newer one exists', async () => {
    const to = { name: 'shop', to: 'h1', noWait: true };
    const { plan } = await run<MoveAnswer>('lease/switch', { ...to, dryRun: true });
    expect(plan?.[0]).toContain('the replica, on h1, is 60 s behind');
    expect(plan?.[0]).toContain('the one on h3 is newer');
    leases.lease(lease, { title: 'storage shop' });
    leases.answer = () => ({ isOk: true, epoch: 4 });
    expect(await run<MoveAnswer>('lease/switch', to)).toMatchObject({ from: 'h2', epoch: 4 });
    expect(calls).toHaveLength(1);
    expect(leases.commands).toEqual([
      { kind: 'force-active', name: lease, of: node.host('h2').id },
    ]);
  });

  test('also works when the lease has no holder', async () => {
    leases.setFact('h2', { held: [] });
    await run('lease/switch', { name: 'shop', noWait: true });
    expect(calls).toMatchObject([
      ['h3', 'switch', { dryRun: true }],
      ['h3', 'switch', { dryRun: false }],
    ]);
  });

  test('changes nothing if no other host has a replica, and explains how to start over', async () => {
    for (const host of ['h1', 'h3']) reportStorage(host, { state: 'absent', epoch: 0, version: 0 });
    await expect(run('lease/switch', { name: 'shop' })).rejects.toThrow(
      /the primary data on h2 is missing.*restore \/srv\/shop on h2, or run `mkdir \/srv\/shop` there to start with empty storage/,
    );
    expect(calls).toEqual([]);
  });

  test('is accepted only if the primary itself reports its data as lost', async () => {
    const take = (lost: string) => run('lease/switch', { name: 'shop', lost, here: true });
    await expect(take('h3')).rejects.toMatchObject({ code: 'CONFLICT' });
    reportStorage('h2', { state: 'active', isInSync: true });
    await expect(take('h2')).rejects.toMatchObject({ code: 'CONFLICT' });
    expect(leases.commands).toEqual([]);
  });

  test('performs a normal handover if the replica is in sync', async () => {
    reportStorage('h3', { state: 'replica', isInSync: true });
    await run('lease/switch', { name: 'shop', noWait: true });
    expect(calls).toEqual([['h2', 'switch', { name: lease, here: true }]]);
  });
});

test("storage ls reports that the primary's directory is missing", async () => {
  const storage = storageOperations({} as HostTools);
  const rows = (await runOperation(storage, 'storage/ls', {}, { node, leases })) as StorageRow[];
  const original = rows[0]?.hosts.find(({ host }) => host === 'h2');
  expect(original).toMatchObject({ state: 'active', reason: 'its directory is missing' });
});

describe('lease force-active', () => {
  const force = (given: object = {}) =>
    run<MoveAnswer>('lease/force-active', { name: 'shop', dryRun: true, ...given });

  test('suggests lease switch while the primary that lost its data still holds the lease', async () => {
    await expect(force()).rejects.toThrow(
      /h2 is online and holds storage shop, although its primary data is missing.*`trellis lease switch shop`/,
    );
  });

  test('never treats a lost primary as newer than a replica', async () => {
    leases.setFact('h2', { held: [] });
    await expect(force({ host: 'h2' })).rejects.toThrow(
      /h2 has none of the storage's data.*`--host h3`/,
    );
    const { plan } = await force({ host: 'h3' });
    expect(plan?.join()).not.toContain('h2 has');
  });

  test('suggests a next step when the host that was declared dead renews the lease', async () => {
    reportStorage('h2', { state: 'active', isInSync: true });
    leases.answer = () => ({
      isOk: false,
      code: 'LEASE_BUSY',
      details: { name: lease, reason: `${node.host('h2').id} is still renewing it` },
    });
    await expect(force({ host: 'h1', dryRun: false, confirm: 'shop' })).rejects.toThrow(
      /h2 is still renewing it; to move the lease from a host that is online, run `trellis lease switch shop`/,
    );
  });
});
