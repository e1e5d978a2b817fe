/**
 * Powers on a host that was removed from a two-host cluster while it was off. Unless it learns of its removal, it would
 * even take over the other host's services, because that host seems unreachable while the gateway still responds.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { HostRow } from '../../daemon/answers/host.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const desired = `
apiVersion: trellis/v1
roles: { web: {} }
storage:
  files: { role: web, path: /srv/files }
services:
  everywhere: { role: web, image: demo/idle:1, count: { perHost: { min: 1, max: 1 } } }
  once: { role: web, image: demo/idle:1, count: { perRole: { min: 1, max: 1 } } }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, roles: [['web'], ['web']] });
  await makeImage(cluster.bed.host(0), 'demo/idle:1');
  await cluster.mustApply(0, desired);
}, 180_000);

afterAll(() => cluster?.destroy());

const workOn = async (index: number): Promise<string[]> =>
  (await cluster.containers(index)).filter((name) => name.startsWith('trellis-'));

it('a removed host that returns stops its services, keeps its storage and reports its removal, and the other host raises an alert', async () => {
  const [one, two] = [cluster.bed.host(0), cluster.bed.host(1)];
  two.writeFile('/srv/files/kept', 'precious');
  await two.powerCut();
  const isDead = async (): Promise<boolean> =>
    (await cluster.hosts(0)).some(({ name, state }) => name === 'h2' && state === 'dead');
  await eventually(isDead, { withinMs: 60_000, what: 'h2 is dead' });
  await cluster.json(0, ['host', 'remove', 'h2', '--force', '--yes']);

  await two.boot();
  await two.startEngine();
  const isAtWork = async (): Promise<boolean> => (await workOn(1)).length > 0;
  await eventually(isAtWork, { withinMs: 60_000, what: 'Docker on h2 starts the old containers' });
  await cluster.startDaemon(1);
  const isIdle = async (): Promise<boolean> => (await workOn(1)).length === 0;
  await eventually(isIdle, { withinMs: 60_000, everyMs: 250, what: 'nothing runs on h2' });
  expect(two.readFile('/srv/files/kept')).toBe('precious');
  expect((await workOn(0)).length).toBe(2);

  const status = await cluster.trellis(1, ['status']);
  expect([status.code, status.stdout]).toEqual([
    1,
    expect.stringContaining('this host is no longer a member of cluster testbed'),
  ]);
  const doctor = await cluster.trellis(1, ['doctor', '--json']);
  expect((doctor.data as DoctorAnswer).checks).toContainEqual(
    expect.objectContaining({ name: 'cluster', result: 'fail' }),
  );
  const logs = await cluster.trellis(1, ['logs', 'once']);
  expect(logs.stderr).toContain('HOST_REMOVED');
  expect(cluster.log(1)).toContain('host.removed');
  const isReported = async (): Promise<boolean> =>
    (await cluster.ask<AlertRow[]>(0, 'alert/ls')).some(({ id }) => id === 'removed-host:h2');
  await eventually(isReported, { withinMs: 30_000, what: 'h1 raises an alert' });

  // Rejoin the cluster in the way that the error message suggests.
  await cluster.json(1, ['leave', '--yes']);
  expect(two.readFile('/srv/files/kept')).toBe('precious');
  const ticket = await cluster.trellis(0, ['invite', '--json', '--host-name', 'h2']);
  two.writeFile('/run/ticket', ticket.stdout, 0o600);
  await cluster.json(1, ['join', '--code-file', '/run/ticket']);
  const isBack = async (): Promise<boolean> =>
    (await cluster.ask<HostRow[]>(0, 'host/ls')).filter(({ state }) => state === 'ready').length ===
    2;
  await eventually(isBack, { withinMs: 60_000, what: 'h2 is a member again' });
  expect(one.isOn).toBe(true);
}, 400_000);
