/**
 * Tests that a process does not count as failed when an operator stops, restarts, updates or moves it, however it
 * exits. The process ignores SIGTERM and is killed each time, while the test polls `status` throughout.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const project = (tag: string): string => `
services:
  db:
    image: demo/tools:1
    command: sh -c 'trap "" TERM; while :; do sleep 1; done'
    init: false
    stop_grace_period: 1s
    environment: { TAG: ${tag} }
    volumes: ['data:/data']
volumes: { data: }
`;
const shared = `
apiVersion: trellis/v1
services:
  site:
    role: main
    image: demo/tools:1
    command: [sh, -c, 'trap "" TERM; while :; do sleep 1; done']
    stopGrace: 1s
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3 });
  for (const index of [1, 2]) await cluster.login(index);
  const host = cluster.bed.host(0);
  await makeImage(host, 'demo/tools:1');
  await apply('one');
  await cluster.mustApply(0, shared, ['--wait']);
}, 240_000);

afterAll(() => cluster?.destroy());

async function apply(tag: string): Promise<void> {
  cluster.bed.host(0).writeFile('/root/shop/compose.yaml', project(tag));
  await cluster.json(0, ['apply', '-f', '/root/shop', '--wait']);
}

const runsOn = async (service: string): Promise<string> =>
  (await cluster.ps(0, service)).find(({ state }) => state === 'running')?.host ?? '';

/** Collects the status messages about exited processes that the hosts report while `act` runs. */
async function saidDuring(
  act: () => Promise<unknown>,
  indexes: readonly number[] = [0, 1, 2],
): Promise<readonly string[]> {
  const output = new Set<string>();
  let isOver = false;
  const look = async (): Promise<boolean> => {
    for (const index of indexes) {
      const { differences } = await cluster.ask<StatusAnswer>(index, 'cluster/status');
      for (const one of differences)
        if (/ has exited \d+ times| exited: /.test(one)) output.add(one);
    }
    return isOver;
  };
  await Promise.all([
    act().finally(() => (isOver = true)),
    eventually(look, { withinMs: 120_000, everyMs: 50, what: 'the action finishes' }),
  ]);
  return [...output];
}

it.each(['shop-db', 'site'])(
  '%s does not count as failed when it is stopped, started and restarted',
  async (service) => {
    const act = async (): Promise<void> => {
      for (const what of ['stop', 'start', 'restart'])
        await cluster.json(1, ['service', what, service, '--wait']);
    };
    expect(await saidDuring(act)).toEqual([]);
  },
  180_000,
);

it('a project does not count as failed when it is updated', async () => {
  expect(await saidDuring(() => apply('two'))).toEqual([]);
}, 180_000);

it('a daemon that restarts while a service is stopped does not report the service as failed', async () => {
  const at = Number((await runsOn('shop-db')).slice(1)) - 1;
  const act = async (): Promise<void> => {
    await cluster.json(at, ['service', 'stop', 'shop-db', '--wait']);
    await cluster.signalDaemon(at, 'KILL');
    await cluster.startDaemon(at);
    await cluster.waitReady(3);
    await cluster.json((at + 1) % 3, ['service', 'start', 'shop-db', '--wait']);
  };
  expect(await saidDuring(act, [(at + 1) % 3])).toEqual([]);
}, 180_000);

it.each(['shop-db', 'site'])(
  '%s does not count as failed when it moves off a drained host',
  async (service) => {
    const host = await runsOn(service);
    const act = async (): Promise<void> => {
      await cluster.json(0, ['host', 'drain', host, '--wait']);
      await eventually(async () => !['', host].includes(await runsOn(service)), {
        withinMs: 60_000,
        what: 'the service runs on another host',
      });
      await cluster.waitAsDesired(0);
      await cluster.json(0, ['host', 'undrain', host]);
    };
    expect(await saidDuring(act)).toEqual([]);
  },
  180_000,
);
