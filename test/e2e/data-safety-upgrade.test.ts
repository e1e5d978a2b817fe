/**
 * Upgrades a cluster of the last release without sets of current copies while PostgreSQL commits rows, and takes hosts
 * out of service both before and after the feature level is raised.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { layOut } from '../../bootstrap/release/build.ts';
import { eventually } from '../await.ts';
import { BundledCluster, layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import {
  DatabaseCluster,
  outdatedStandbyWaits,
  primaryWaitsForStandby,
} from '../testbed/database-cluster.ts';
import { Testbed } from '../testbed/testbed.ts';

const indexes = [0, 1, 2];
const timeout = 600_000;
const raiseLevel = ['env', 'set', 'level', '8', '--yes'];

let dir: string;
let cluster: BundledCluster;
let database: DatabaseCluster;

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-releases-');
  for (const release of ['old', 'new']) mkdirSync(path.join(dir, release));
  const commit = releasedCommits().find((one) => one.startsWith('9452e8c3'))!;
  await layOutCommit(commit, path.join(dir, 'old'), '0.0.1-old');
  await layOut(path.join(dir, 'new'), '0.0.2-this');
  cluster = new BundledCluster(
    await Testbed.create({ hosts: 3, engines: true, hasTrellis: false }),
  );
  database = new DatabaseCluster(cluster);
  for (const index of indexes) await cluster.lead(index, path.join(dir, 'old'));
  await cluster.found(['main']);
  await cluster.join(1, ['main']);
  await cluster.join(2, ['witness']);
  await cluster.waitReady(3);
  await database.start();
}, 900_000);

afterAll(async () => {
  await database?.destroy();
  rmSync(dir, { recursive: true, force: true });
});

async function currentCopies(): Promise<number | undefined> {
  const { leases } = await cluster.leaseStatus(2);
  return leases.find(({ title }) => title === 'storage shop')?.copies?.hosts.length;
}

it('the daemons are upgraded without losing a row', { timeout }, async () => {
  for (const index of indexes) {
    await cluster.lead(index, path.join(dir, 'new'));
    await cluster.signalDaemon(index, 'TERM');
    await cluster.startDaemon(index);
    await cluster.login(index);
    await cluster.waitReady(3);
  }
  expect(await database.lostRows()).toEqual([]);
  await database.waitInSync(1);
});

it('the level cannot be raised while an old guard runs', { timeout }, async () => {
  expect(await database.refusal(0, raiseLevel)).toContain('systemctl restart trellis-guard');
});

it('the primary waits for its standby under the old guard', { timeout }, async () => {
  await primaryWaitsForStandby(database);
});

it('an outdated standby does not take over at the old level', { timeout }, async () => {
  await outdatedStandbyWaits(database);
  expect(await currentCopies()).toBeUndefined();
});

it('the voters store the set once the level is raised', { timeout }, async () => {
  // The other guards were replaced by the power cuts.
  await cluster.replaceGuard(2, 'TERM');
  await eventually(() => cluster.json(0, raiseLevel), { withinMs: 30_000, everyMs: 1_000 });
  await eventually(async () => (await currentCopies()) === 2, { withinMs: 30_000 });
  expect(await database.lostRows()).toEqual([]);
});

it('both cases are also safe at the new level', { timeout }, async () => {
  await primaryWaitsForStandby(database);
  await outdatedStandbyWaits(database);
});
