import { beforeEach, expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { alertOperations } from '../../../daemon/operations/overview/alert.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { AlertRow } from '../../../daemon/answers/overview.ts';
import type { EnvDetails } from '../../../daemon/answers/env.ts';
import type { LeaseDetails, LeaseRow, MoveAnswer } from '../../../daemon/answers/lease.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { InstanceRow } from '../../../daemon/answers/service.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import { createChosenConfig, FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const all = [
  ...leaseOperations,
  ...applyOperations,
  ...envOperations,
  ...alertOperations,
  ...serviceOperations,
];

let node: FakeNode;
let leases: FakeLeases;

function run<T>(name: string, given: object = {}): Promise<T> {
  return runOperation(all, name, given, { node, leases }) as Promise<T>;
}

const file = `apiVersion: trellis/v1
roles: { database: { minHosts: 1 } }
services: { db: { role: database, image: x, exclusive: true } }
`;

beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['database'];
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await run('desired/apply', { text: file });
});

test("a non-voting host shows the lease holder even while the holder's daemon is dead", async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  const owner = { host: node.host('h2').id, session: 's' };
  const known = leases.lease(name, { epoch: 3, holder: { owner, state: 'active', remainMs: 0 } });
  const row = async () => (await run<LeaseRow[]>('lease/ls')).find((one) => one.name === name);
  expect(await row()).toMatchObject({ holder: null });
  leases.chosen = createChosenConfig([node.host('h2').id]);
  // The holder is not shown yet, because a live daemon would report its own leases.
  expect(await row()).toMatchObject({ holder: null });
  node.host('h2').liveness = 'dead';
  expect(await row()).toMatchObject({ holder: 'h2', epoch: 3, state: 'active', expiresInMs: null });
  known.holder = null;
  expect(await row()).toMatchObject({ holder: null });
});

test("shows a service as running while its host's guard holds the lease but its daemon is dead", async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  node.setInstances('h2', [{ instance: 'db-0' }]);
  node.setInstances('h3', [{ instance: 'db-0', state: 'created' }]);
  const owner = { host: node.host('h2').id, session: 's' };
  const known = leases.lease(name, { epoch: 3, holder: { owner, state: 'active', remainMs: 900 } });
  node.host('h2').liveness = 'dead';
  const rows = async () =>
    (await run<InstanceRow[]>('service/ps', { service: 'db' })).map(({ host, state, epoch }) => [
      host,
      state,
      epoch,
    ]);
  const counted = () =>
    statusOf(node, 1_000, leases).services.map(({ running, desired }) => [running, desired]);
  expect(await rows()).toEqual([
    ['h2', 'running', 3],
    ['h3', 'standby', null],
  ]);
  expect(counted()).toEqual([[1, 1]]);
  // Once the guard is gone too, the whole host is down.
  known.holder = null;
  expect(await rows()).toEqual([['h3', 'standby', null]]);
  expect(counted()).toEqual([[0, 1]]);
});

test('ignores lease, voter and alert facts from another environment', async () => {
  node.host('h3').env = 'staging';
  leases.chosen = createChosenConfig([node.host('h1').id, node.host('h2').id]);
  const theirs = createChosenConfig([node.host('h3').id], 9, 1);
  leases.setFact('h3', {
    chosen: { ...theirs, config: { ...theirs.config, env: 'staging' } },
    held: [
      { name: 'planner/staging', epoch: 4, state: 'active' },
      { name: 'lock/backup', epoch: 5, state: 'active' },
    ],
  });
  const alert = {
    id: 'flapping:service db',
    kind: 'flapping',
    subject: 'service db',
    severity: 'alarm',
    text: 'moves',
    todo: 'look',
    sinceWallMs: 1_000,
  };
  node.setFact('alerts', 'h3', { v: 1, alerts: [alert] });
  expect((await run<LeaseRow[]>('lease/ls')).map(({ title }) => title)).toEqual([
    'planner prod',
    'service db',
  ]);
  const shown = await run<EnvDetails>('env/show');
  expect([shown.voters.toSorted(), shown.hasQuorum]).toEqual([['h1', 'h2'], true]);
  expect(await run<AlertRow[]>('alert/ls')).toEqual([]);
});

test('a switch to the current holder stops nothing and needs no confirmation', async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  leases.hold(name, 3, { title: 'service db', candidates: node.hostList.map(({ id }) => id) });
  const plan = async (to: string) =>
    (await run<MoveAnswer>('lease/switch', { name: 'db', to, dryRun: true })).plan;
  expect(await plan('h1')).toEqual([]);
  expect(await plan('h2')).toEqual(['gracefully stop db on h1 and start it on h2']);
});

test('lease release reports whether another host can acquire the lease', async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  leases.hold(name, 3, { title: 'service db', candidates: node.hostList.map(({ id }) => id) });
  const outlook = async () =>
    (await run<MoveAnswer>('lease/release', { name: 'db', dryRun: true })).plan?.[1];
  expect(await outlook()).toContain('another candidate may take over');
  for (const host of ['h2', 'h3']) node.host(host).liveness = 'dead';
  expect(await outlook()).toContain('no other candidate is currently eligible');
});

test('a switch in a frozen environment fails with the command that unfreezes the environment', async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  leases.hold(name, 3, { title: 'service db', candidates: node.hostList.map(({ id }) => id) });
  await run('env/set', { key: 'frozen', value: 'on' });
  await expect(run('lease/switch', { name: 'db', to: 'h2' })).rejects.toMatchObject({
    code: 'LEASE_FROZEN',
    message: expect.stringContaining('`trellis env set frozen off`') as unknown,
  });
});

test('does not report a lost quorum when the guard has just started and does not know the voters yet', async () => {
  leases.chosen = null;
  expect(leases.status()).toMatchObject({ hasQuorum: false, voters: [] });
  const { voters, quorum } = await run<EnvDetails>('env/show');
  expect([voters, quorum.hasQuorum]).toEqual([['h1', 'h2', 'h3'], true]);
});

test("names the port and its owner when a project's port is taken on every eligible host", async () => {
  for (const name of ['h2', 'h3']) node.host(name).roles = [];
  const project = (name: string) => `
apiVersion: trellis/v1
services:
  ${name}: { role: database, image: x, follows: ${name}, ports: [{ container: 80, host: 8080 }] }
storage:
  ${name}: { role: database, path: /srv/${name}, exclusive: true }
`;
  await run('desired/apply', { text: project('cloud'), source: 'cloud' });
  const { plan } = await run<ApplyAnswer>('desired/apply', {
    text: project('wiki'),
    source: 'wiki',
  });
  const why = 'already uses port 8080, which wiki needs, for cloud';
  expect(plan?.unplaceable[0]?.perHost[0]).toEqual({ host: 'h1', reason: why });
  const { trouble: problem } = await run<LeaseDetails>('lease/show', { name: 'wiki' });
  expect(problem.join()).toContain(`wiki-0 cannot be placed on any host: h1: ${why}`);
  const reported: string[] = [];
  const onProgress = (text: string): void => void reported.push(text);
  const given = { service: 'wiki' };
  await runOperation(all, 'service/ps', given, { node, leases, onProgress });
  expect(reported.join()).toContain(why);
});

test("a dead host's report of a parked lease counts only until the guard knows better", async () => {
  const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
  const owner = { host: node.host('h2').id, session: 's' };
  const row = async () => (await run<LeaseRow[]>('lease/ls')).find((one) => one.name === name);
  leases.setFact('h2', { held: [{ name, epoch: 3, state: 'parked' }] });
  node.host('h2').liveness = 'dead';
  const known = leases.lease(name, { epoch: 0, holder: null });
  expect(await row()).toMatchObject({ holder: 'h2', state: 'parked' });
  known.epoch = 3;
  known.holder = { owner, state: 'parked', remainMs: 0 };
  expect(await row()).toMatchObject({ holder: 'h2', state: 'parked' });
  known.holder = { owner, state: 'active', remainMs: 900 };
  expect(await row()).toMatchObject({ holder: 'h2', state: 'active' });
  known.holder = null;
  expect(await row()).toMatchObject({ holder: null });
});
