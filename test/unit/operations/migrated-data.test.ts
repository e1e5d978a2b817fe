/** Tests what a rollback says about data that the update may have migrated. */
import { beforeEach, expect, test } from 'vitest';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { rollbackOperations } from '../../../daemon/operations/services/rollback.ts';
import { activeRollouts } from '../../../daemon/health/services/rollout-progress.ts';
import { servicesAffecting, updateLabel } from '../../../daemon/plan/rollout/migrations.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { runOperation } from './fake-node.ts';

const text = ({ db = 1, job = 1, level = 'info', site = 1 } = {}): string => `apiVersion: trellis/v1
roles: { web: {}, db: {} }
services:
  db: { role: db, image: 'db:${db}', follows: shop, env: { LEVEL: ${level} } }
  migrate: { role: web, image: 'job:${job}', count: { perRole: 1 }, restart: never, waitFor: { db: healthy } }
  app: { role: web, image: 'app:1', count: { perRole: 1 }, env: { LEVEL: ${level} }, waitFor: { migrate: done } }
  site: { role: web, image: 'site:${site}', count: { perRole: 1 } }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop } }
`;
const restore = '`trellis storage rollback shop --to 20270101T100000.000Z`';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make(text());
});

const run = <T>(name: string, given: object): Promise<T> =>
  runOperation([...applyOperations, ...rollbackOperations], name, given, world) as Promise<T>;

/** Applies an update that is rolled back, and returns the plan's line for each service. */
async function fail(changes: Parameters<typeof text>[0]): Promise<Record<string, string>> {
  const { plan } = await run<ApplyAnswer>('desired/apply', { text: text(changes) });
  const committed = world.node.committed!;
  const back = committed.inputs.changes!.map((one) =>
    one.isDone ? one : { ...one, isBack: true as const },
  );
  world.node.committed = { ...committed, inputs: { ...committed.inputs, changes: back } };
  return Object.fromEntries(plan!.services!.map(({ name, how }) => [name, how]));
}

function reportSnapshots(): void {
  const { number } = world.node.committed!.inputs.changes![0]!;
  const updateSnapshots = [
    { id: '20261231T100000.000Z', label: updateLabel(number - 1) },
    { id: '20270101T100000.000Z', label: updateLabel(number) },
    { id: '20270101T120000.000Z', label: updateLabel(number) },
  ];
  const { id } = world.node.envView().storage.get('shop')!;
  const row = {
    id,
    name: 'shop',
    state: 'active',
    epoch: 4,
    version: 9,
    reason: null,
    updateSnapshots,
  };
  world.node.setFact('storage', world.homeOf('db-0'), { v: 1, storage: [row] });
}

test('names the first snapshot of the rollout wherever the rollback is reported', async () => {
  const how = await fail({ db: 2 });
  expect(how['db']).toContain('on data that the new image may have migrated');
  reportSnapshots();
  expect(activeRollouts(world.node).get('db')?.cause).toContain(restore);
  expect(statusOf(world.node, 0).differences.join()).toContain(restore);
  await expect(run('desired/apply', { text: text({ db: 2 }), wait: true })).rejects.toThrow(
    restore,
  );
  const { warnings } = await run<EditAnswer>('service/rollback', { service: 'db', dryRun: true });
  expect(warnings?.join()).toContain(restore);
});

test('names the snapshot in the alert if the old image fails on the data', async () => {
  await fail({ db: 2 });
  reportSnapshots();
  world.say('db', { health: 'unhealthy' });
  const [problem] = watchedServices(world.node, null);
  expect(problem?.text).toContain('the health check of db-0');
  expect(problem?.text).toContain(restore);
});

test('says that there is no snapshot', async () => {
  await fail({ db: 2 });
  expect(activeRollouts(world.node).get('db')?.cause).toContain('storage shop has no snapshot');
});

test('warns if only the migration job has a new image, for which a snapshot is also taken', async () => {
  await fail({ job: 2, level: 'debug' });
  reportSnapshots();
  const { cause } = activeRollouts(world.node).get('app')!;
  expect(cause).toContain('the job migrate may have migrated the data that app uses');
  expect(cause).toContain(restore);
  const affecting = servicesAffecting('shop', world.node.committed!.inputs);
  expect(affecting.map(({ name }) => name).toSorted()).toEqual(['db', 'migrate']);
});

test('does not warn without a new image, or without data', async () => {
  const how = await fail({ level: 'debug', site: 2 });
  const rollouts = [...activeRollouts(world.node).values()];
  expect(rollouts.map(({ state }) => state)).toEqual(['back', 'back', 'back']);
  expect(JSON.stringify([how, rollouts])).not.toContain('migrated');
});
