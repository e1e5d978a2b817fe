/** The shortest cases of `data-safety.test.ts`, with two hosts and a witness. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import {
  DatabaseCluster,
  outdatedStandbyWaits,
  primaryWaitsForStandby,
} from '../testbed/database-cluster.ts';

const timeout = 400_000;
let database: DatabaseCluster;

beforeAll(async () => {
  const roles = [['main'], ['main'], ['witness']];
  database = new DatabaseCluster(await TestCluster.create({ hosts: 3, roles }));
  await database.start();
}, timeout);

afterAll(() => database?.destroy());

it('no voter writes to disk while the set of current copies stays the same', async () => {
  await eventually(
    async () => {
      const { leases } = await database.cluster.leaseStatus(2);
      return leases.find(({ title }) => title === 'storage shop')?.copies?.hosts.length === 2;
    },
    { withinMs: 30_000 },
  );
  await database.write();
  const before = await database.guardSyncs();
  expect(Math.min(...before)).toBeGreaterThan(0);
  await database.write(150);
  expect(await database.guardSyncs()).toEqual(before);
});

it('the primary keeps the storage until a standby is current', { timeout }, async () => {
  await primaryWaitsForStandby(database);
});

it('an outdated standby does not take over from a dead primary', { timeout }, async () => {
  await outdatedStandbyWaits(database);
});
