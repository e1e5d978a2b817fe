/**
 * Tests services that have no storage but whose image declares a volume. A service that has written to the volume waits
 * for its host and reports why, while one that has not fails over. Also tests following logs across restarts and moves.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { PlanAnswer } from '../../daemon/answers/edit.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const service = (name: string): string => `
  ${name}: { role: data, image: demo/talk:1, stopGrace: 1s }`;
const desired = `apiVersion: trellis/v1
roles: { data: {} }
services:${service('db')}${service('plain')}
`;
/** Prints a line at startup, and then a heartbeat line every second. */
const talk = `#!/bin/sh
trap exit TERM
echo "begins $(cat /proc/sys/kernel/random/uuid)"
while :; do sleep 1 & wait $!; echo "lives $(cat /proc/sys/kernel/random/uuid)"; done
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['data'], [], []] });
  await cluster.login(1);
  await makeImage(cluster.bed.host(0), 'demo/talk:1', {
    files: { '/bin/talk': talk, '/data/readme': 'as the image has it\n' },
    command: ['/bin/talk'],
    changes: ['VOLUME /data'],
  });
  await cluster.mustApply(0, desired);
  await cluster.mustApply(0, desired);
  for (const host of ['h2', 'h3']) await cluster.json(0, ['role', 'add', 'data', '--host', host]);
}, 300_000);

afterAll(() => cluster?.destroy());

const placeOf = async (name: string): Promise<readonly string[]> =>
  (await cluster.ps(1, name)).filter(({ state }) => state === 'running').map(({ host }) => host);

it('a service with data in a volume stays on its host, and this is reported both before and after that host dies', async () => {
  const wrote = await cluster.trellis(0, ['exec', 'db', '--', 'sh', '-c', 'echo kept >/data/f']);
  expect(wrote.code, wrote.stderr).toBe(0);
  const warned = async (): Promise<boolean> =>
    (await cluster.ask<PlanAnswer>(1, 'plan/show')).warnings.includes(
      'db: only h1 has the files (/data, a volume declared by its image); no other host can take over if it fails',
    );
  await eventually(warned, { withinMs: 20_000, everyMs: 200, what: 'the plan warns' });

  const following = await cluster.bed.host(1).spawn(['trellis', 'logs', 'plain', '-f']);
  const begun = (): number => following.log().match(/begins/g)?.length ?? 0;
  await eventually(() => begun() === 1, {
    withinMs: 20_000,
    what: 'the log shows the first start',
  });
  await cluster.json(1, ['service', 'restart', 'plain', '--wait']);
  await eventually(() => begun() === 2, { withinMs: 30_000, what: 'the log shows the restart' });

  await cluster.bed.switch.cut(0);
  const moved = async (): Promise<boolean> => (await placeOf('plain')).some((at) => at !== 'h1');
  await eventually(moved, {
    withinMs: 60_000,
    everyMs: 250,
    what: 'the service without data moves',
  });
  await eventually(() => begun() === 3, {
    withinMs: 30_000,
    what: 'the log shows the start on another host',
  });
  expect(await placeOf('db')).toEqual([]);
  const { services } = await cluster.ask<StatusAnswer>(1, 'cluster/status');
  expect(services.find(({ name }) => name === 'db')?.cause).toBe(
    'db-0 is waiting for h1, which is unreachable and has its data (the anonymous volume /data); no other host has a replica',
  );

  await cluster.bed.switch.healAll();
  const back = async (): Promise<boolean> => (await placeOf('db')).join() === 'h1';
  await eventually(back, { withinMs: 60_000, everyMs: 250, what: 'db runs on h1 again' });
  const kept = await cluster.trellis(1, ['exec', 'db', '--', 'cat', '/data/f']);
  expect(kept.stdout).toBe('kept\n');
  await following.signal('INT');
  const lines = following
    .log()
    .split('\n')
    .filter((line) => /begins|lives/.test(line));
  expect(new Set(lines).size).toBe(lines.length);
}, 400_000);
