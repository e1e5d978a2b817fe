/**
 * Tests that a service whose files exist on only one host stays on that host. Neither a drain nor a move may start it
 * elsewhere with empty storage. Each host has its own disk, and only one of them ever has the files.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { counterImage, counterService, Tenures } from '../testbed/counter.ts';

const desired = `apiVersion: trellis/v1
roles: { data: {} }
storage:
  numbers: { role: data, driver: local, exclusive: true, path: /srv/counter }
services:${counterService({ isStored: true })}
`;

let cluster: TestCluster;
let tenures: Tenures;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['data'], ['data']],
    daemonEnv: relaxedTimeouts,
  });
  await cluster.login(1);
  tenures = new Tenures(cluster.bed.hosts);
  await counterImage(cluster.bed.host(0));
  await cluster.mustApply(0, desired, []);
}, 300_000);

afterAll(() => cluster?.destroy());

const counted = (): number => tenures.look().at(-1)?.to ?? 0;

it('a service whose data exists on only one host cannot be drained or switched away, and the error says what to do', async () => {
  await eventually(() => counted() > 5, {
    withinMs: 120_000,
    everyMs: 200,
    what: 'the counter runs',
  });
  const [holder] = await cluster.holders('storage numbers');
  if (holder === undefined) throw new Error('no host holds the storage lease');
  const here = `h${holder.index + 1}`;
  const other = `h${2 - holder.index}`;
  const hasFiles = async (): Promise<boolean> =>
    (await cluster.ask<StorageRow[]>(0, 'storage/ls'))[0]?.hosts.some(
      ({ host, state }) => host === here && state === 'active',
    ) === true;
  await eventually(hasFiles, { withinMs: 30_000, everyMs: 200, what: `${here} has the files` });

  for (const args of [
    ['host', 'drain', here, '--yes'],
    ['lease', 'switch', 'numbers', '--to', other, '--yes'],
  ]) {
    const refused = await cluster.trellis(0, args);
    expect(refused.code, `${args.join(' ')}: ${refused.stdout}`).not.toBe(0);
    expect(refused.stderr).toContain('numbers');
  }

  const before = counted();
  await eventually(() => counted() > before + 5, { withinMs: 30_000, everyMs: 100 });
  expect(tenures.look().map(({ host }) => host)).toEqual([here]);
});

it('a crash-looping process does not cost another service on the same storage its lease or its files', async () => {
  const [before] = await cluster.holders('storage numbers');
  const impatient = `
  impatient:
    role: data
    image: demo/counter:1
    exclusive: true
    follows: numbers
    command: [/bin/sh, -c, exit 7]`;
  const applied = await cluster.apply(0, desired + impatient, ['--wait']);
  expect(applied.code).toBe(1);
  expect(applied.stdout + applied.stderr).toMatch(/impatient.*exit code 7/);
  const ends = async (): Promise<number> =>
    Math.max(0, ...(await cluster.ps(0, 'impatient')).map(({ restarts }) => restarts));
  // Regression check: three exits within seconds must not end the lease, which would stop every service under it.
  await eventually(async () => (await ends()) >= 5, { withinMs: 60_000, everyMs: 200 });
  const counting = counted();
  await eventually(() => counted() > counting + 5, { withinMs: 30_000, everyMs: 100 });
  expect(await cluster.holders('storage numbers')).toEqual([before]);
  expect(tenures.look()).toHaveLength(1);
});
