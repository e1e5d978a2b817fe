import { beforeEach, describe, expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { verifySummary } from '../../../plugins/storage/cli/views.ts';
import commands from '../../../plugins/storage/commands.ts';
import { scratchServices } from '../../../plugins/storage/operations/scratch-services.ts';
import { snapshotSpaceProblems } from '../../../plugins/storage/operations/problems.ts';
import type { VerifyAnswer } from '../../../plugins/storage/operations/storage-answers.ts';
import { storageOperations } from '../../../plugins/storage/operations/storage.ts';
import {
  differenceProblems,
  unverifiedProblems,
} from '../../../plugins/storage/operations/problems.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const text = `apiVersion: trellis/v1
roles: { db: {} }
services:
  pg: { role: db, image: x, follows: shop, ports: [{ name: sql, container: 5432, host: 5432 }], labels: { a: b } }
  report: { role: db, image: x, follows: shop, run: '0 3 * * *' }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop } }
`;
const hosts = ['h1', 'h2'];

let node: FakeNode;
let leases: FakeLeases;
let id: string;

function reportStorage(host: string, row: object, fact: object = {}): void {
  const state = host === 'h2' ? 'active' : 'replica';
  const usual = { name: 'shop', id, state, epoch: 3, version: 9, isInSync: true, reason: null };
  node.setFact('storage', host, { v: 1, storage: [{ ...usual, ...row }], ...fact });
}

/** h2 is the primary, and the commands run on the standby h1. */
beforeEach(async () => {
  node = new FakeNode(hosts);
  for (const host of node.hostList) host.roles = ['db'];
  leases = new FakeLeases(node, hosts);
  await runOperation(applyOperations, 'desired/apply', { text }, { node, leases });
  id = node.envView().storage.get('shop')?.id ?? '';
  leases.setFact('h2', { held: [{ name: `storage/prod/${id}`, epoch: 3, state: 'active' }] });
  for (const host of hosts) reportStorage(host, { verification: {} });
});

describe('storage verify', () => {
  async function verify(outcome: () => Promise<object>): Promise<[string, boolean | undefined]> {
    const operations = storageOperations({
      plugin: () => ({ verify: outcome }),
    } as unknown as HostTools);
    const answer = await runOperation(operations, 'storage/verify', {}, { node, leases });
    const { isFailure } = commands['storage verify'];
    return [verifySummary(answer as VerifyAnswer), isFailure?.(answer as VerifyAnswer)];
  }
  const identical = () => Promise.resolve({ result: 'identical', skipped: 0 });

  test('succeeds only if the replica was compared', async () => {
    expect(await verify(identical)).toEqual(['shop on h1 is identical to the primary', false]);
    expect(await verify(() => Promise.reject(new Error('no replica')))).toEqual([
      'shop on h1 cannot be verified: no replica',
      true,
    ]);
  });

  test.each(hosts)('fails if %s runs a release that does not report verification', async (host) => {
    reportStorage(host, {});
    expect(await verify(identical)).toEqual([
      expect.stringContaining(`cannot be verified: ${host} runs a release`),
      true,
    ]);
  });
});

describe('a finding', () => {
  test('names the files of a replica that differed until that replica is discarded', () => {
    const name = 'aside-differing-3-9';
    const row = { verification: { difference: { aside: name, files: ['a', 'b'], count: 7 } } };
    reportStorage('h1', row, {
      asides: [{ storage: id, path: '/srv/shop', name, atMs: 1, bytes: 1 }],
    });
    expect(differenceProblems(node)).toMatchObject([
      {
        text: expect.stringContaining('in a, b and 5 more'),
        todo: expect.stringContaining(`trellis storage files shop ${name} --host h1`),
      },
    ]);
    reportStorage('h1', row);
    expect(differenceProblems(node)).toEqual([]);
  });

  test('reports a verification that keeps failing', () => {
    reportStorage('h1', { verification: { problem: 'read error' } });
    expect(unverifiedProblems(node)).toMatchObject([{ subject: 'shop/h1' }]);
  });

  test('says how to delete the snapshots that fill a disk', () => {
    expect(snapshotSpaceProblems(node)).toEqual([]);
    reportStorage('h2', { snapshotsFillingDisk: ['20260105T153000.000Z'] });
    expect(snapshotSpaceProblems(node)[0]?.todo).toContain(
      'trellis storage snapshot shop --rm 20260105T153000.000Z',
    );
  });
});

test('storage clone creates a valid project on a local storage, after its data was copied', async () => {
  const asides = [{ storage: id, path: '/srv/shop', name: 'aside-2', atMs: 1, bytes: 1 }];
  reportStorage('h1', {}, { asides });
  const servicesAtEachCall: number[] = [];
  const remote = () => Promise.resolve(servicesAtEachCall.push(node.envView().services.size));
  const given = { name: 'shop', aside: 'aside-2' };
  const clone = () =>
    runOperation(storageOperations({} as HostTools), 'storage/clone', given, {
      node,
      leases,
      remote,
    });
  await clone();
  const { services, storage } = node.envView();
  expect(servicesAtEachCall).toEqual([2, 2]);
  expect(storage.get('shop-scratch')).toMatchObject({ driver: 'local', source: 'shop-scratch' });
  expect(services.get('shop-scratch-pg')).toMatchObject({
    follows: 'shop-scratch',
    internal: true,
  });
  await expect(clone()).rejects.toThrow('already in use');
});

test('a scratch project has no jobs, published ports or labels, and only an internal network', () => {
  const { services, storage } = node.envView();
  const [copy, ...others] = scratchServices([...services.values()], storage.get('shop')!, 'lost');
  expect(copy).toMatchObject({
    name: 'lost-pg',
    follows: 'lost',
    mounts: { '/srv/shop': '.' },
    networks: { 'lost.default': ['pg'] },
    internal: true,
  });
  expect([copy?.ports, copy?.labels, others]).toEqual([
    [{ name: 'sql', container: 5432, protocol: 'tcp' }],
    undefined,
    [],
  ]);
});
