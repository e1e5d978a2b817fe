/** Upgrades a cluster of 0.4.0, in which one project uses the database of another by its name in the cluster. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { layOut } from '../../bootstrap/release/build.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import { eventually } from '../await.ts';
import { BundledCluster, layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import { relaxedTimeouts } from '../testbed/cluster.ts';
import {
  client,
  containersOf,
  deploy,
  reached,
  redis,
  redisImage,
} from '../testbed/redis-projects.ts';
import { Testbed } from '../testbed/testbed.ts';

const soon = { withinMs: 60_000, everyMs: 500 };
const indexes = [0, 1, 2];
const dir = mkdtempSync('/var/tmp/trellis-releases-');
const [previous, current] = [path.join(dir, 'previous'), path.join(dir, 'current')];

/** Holds one connection and opens five more each second, and logs every failure. The name is not in its settings. */
const script = `db=shop; db=$$db-db
{ redis-cli -h $$db blpop never 0; echo failed to stay connected; } &
while sleep 0.2; do timeout 5 redis-cli -h $$db incr requests >/dev/null || echo failed to connect; done`;

let cluster: BundledCluster;

beforeAll(async () => {
  for (const one of [previous, current]) mkdirSync(one);
  await layOut(current, '0.0.2-this');
  const commit = releasedCommits().find((one) => one.startsWith('1613d8103'))!;
  await layOutCommit(commit, previous, '0.0.1-old');
  const bed = await Testbed.create({ hosts: 3, engines: true, hasTrellis: false });
  cluster = new BundledCluster(bed, relaxedTimeouts);
  for (const index of indexes) await cluster.lead(index, previous);
  await cluster.found(['main']);
  await cluster.join(1, ['main']);
  await cluster.join(2);
  await cluster.waitReady(3);
  await cluster.waitVoters(3);
  await redisImage(bed.host(0));
  await deploy(cluster, 'shop', { services: { db: { ...redis, ports: ['8099:6379'] } } });
  await deploy(cluster, 'crm', { services: { app: { ...client, command: ['sh', '-c', script] } } });
  await cluster.waitAsDesired(0);
}, 600_000);

afterAll(async () => {
  await cluster?.destroy();
  rmSync(dir, { recursive: true, force: true });
});

test(
  'the client loses no connection and no container is recreated, until the isolation is confirmed',
  { timeout: 600_000 },
  async () => {
    const running = async () => [
      ...(await containersOf(cluster, 'shop-db')),
      ...(await containersOf(cluster, 'crm-app')),
    ];
    const [db, app] = await running();
    const failures = () => app!.host.mustExec(`docker logs ${app!.id} 2>&1`);
    const requests = async () =>
      Number(await db!.host.mustExec(`docker exec ${db!.id} redis-cli get requests`));
    const expectUndisturbed = async (): Promise<void> => {
      const before = await requests();
      await eventually(async () => (await requests()) > before + 15, soon);
      expect(await failures()).toBe('');
      expect((await running()).map(({ id }) => id)).toEqual([db!.id, app!.id]);
    };
    await expectUndisturbed();

    for (const index of indexes) {
      await cluster.lead(index, current);
      await cluster.signalDaemon(index, 'TERM');
      await cluster.startDaemon(index);
      await cluster.waitReady(3);
    }
    await cluster.login(0);
    await cluster.json(0, ['env', 'set', 'level', '10', '--wait']);
    // A new project is isolated, so the hosts now filter the traffic between containers.
    await deploy(cluster, 'blog', { services: { db: redis } });
    await expectUndisturbed();
    const onSpare = [`${cluster.bed.host(2).ip}:8099`];
    expect(await reached(app!, ['blog-db:6379', ...onSpare])).toEqual(onSpare);
    expect((await cluster.trellis(0, ['findings'])).stdout).toContain(
      'trellis project isolate shop',
    );

    const refused = await cluster.trellis(0, ['project', 'isolate', 'shop']);
    console.log(refused.stderr);
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toMatch(/connections from crm-app to shop-db\b/);
    expect(refused.stderr).toMatch(/connections from h\d to 8099\/tcp end on h3/);
    await expectUndisturbed();

    const { hash } = await cluster.json<EditAnswer>(0, ['project', 'isolate', 'shop', '--yes']);
    await eventually(
      async () => (await reached(app!, ['shop-db:6379', ...onSpare])).length === 0,
      soon,
    );
    await eventually(async () => (await failures()).includes('failed to connect'), soon);
    await cluster.json(0, ['history', 'undo', hash!.slice(0, 12), '--yes']);
    await eventually(
      async () => (await reached(app!, ['shop-db:6379', ...onSpare])).length === 2,
      soon,
    );
    expect((await running()).map(({ id }) => id)).toEqual([db!.id, app!.id]);
  },
);
