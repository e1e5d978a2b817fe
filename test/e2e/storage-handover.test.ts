/** Tests that a host which gives up replicated storage on purpose passes on what its service wrote while stopping. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

/** Each method has a project of the same name. */
const methods = ['snapshots', 'rsync'];
const patiently = { withinMs: 60_000, everyMs: 200 };
/** One project takes longer to stop, so that the other's lease is released well before the host leaves. */
const stopSeconds: Record<string, number> = { snapshots: 0, rsync: 3 };
const composeFile = (method: string): string => `name: ${method}
x-trellis: { replication: ${method} }
services:
  writer:
    image: writer:1
    command: [sh, -c, 'exec >>/data/log; trap "sleep ${stopSeconds[method]}; echo stopped; exit" TERM; echo started; while :; do echo tick >>/data/ticks; sleep 0.01; done']
    volumes: ['data:/data']
volumes: { data: }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2 });
  await makeImage(cluster.bed.host(0), 'writer:1', {});
  for (const method of methods) {
    cluster.bed.host(0).writeFile(`/root/${method}.yaml`, composeFile(method));
    await cluster.json(0, ['apply', '-f', `/root/${method}.yaml`, '--wait']);
    await untilReplicated();
    await cluster.json(0, ['lease', 'switch', method, '--to', 'h1', '--yes']);
  }
}, 300_000);

afterAll(() => cluster?.destroy());

/** Waits for several versions, after which rsync has to pause the busy service for each copy. */
function untilReplicated(): Promise<boolean> {
  return eventually(async () => {
    const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
    return rows.every(({ hosts, epoch }) =>
      hosts.some(
        (one) => one.state === 'replica' && one.isInSync && one.epoch === epoch && one.version > 6,
      ),
    );
  }, patiently);
}

/** Returns both projects' logs once their services have started on a host. */
function logsOn(index: number): Promise<string[]> {
  return eventually(() => {
    const logs = methods.map((method) =>
      cluster.bed.host(index).readFile(`/srv/trellis/${method}/volumes/data/log`),
    );
    return logs.every((log) => log.endsWith('started\n')) && logs;
  }, patiently);
}

async function expectCleanMove(from: number, to: number, move: () => Promise<void>): Promise<void> {
  const expected = (await logsOn(from)).map((log) => `${log}stopped\nstarted\n`);
  await untilReplicated();
  await move();
  await expect.poll(() => logsOn(to), { timeout: patiently.withinMs }).toEqual(expected);
}

async function restartDaemon(index: number): Promise<void> {
  await cluster.signalDaemon(index, 'TERM');
  await cluster.startDaemon(index);
}

it('a handover that is requested while the daemon starts is graceful', async () => {
  await expectCleanMove(0, 1, async () => {
    await restartDaemon(0);
    await cluster.json(0, ['lease', 'yield', '--yes']);
  });
}, 180_000);

it('a host that leaves while no other may take over replicates its last writes first', async () => {
  await expectCleanMove(1, 0, async () => {
    await cluster.json(1, ['leave', '--yes']);
    // The first host has yielded, so it takes over only now, as the last resort.
  });
}, 180_000);
