/**
 * Tests `docker system prune -af` on a standby host. Its containers are created but never started, so Docker considers
 * them all unused. Freeing disk space this way must cost no more than transferring the images again.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { TestGate } from './gate.ts';
import {
  type InstanceChanges,
  type PluginHost,
  blobDir,
  clusterId,
  instance,
  startPlugin,
  view,
} from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const h2 = '99992222333344445555666677778888';
const lease = 'storage/default/00000000000000aa';
const name = (service: string): string => `trellis-${clusterId.slice(0, 8)}-${service}-0`;
const config = { reconcileWaitMs: 25_000, lookIntervalMs: 1_000 };
const withinMs = 30_000;

let maker: TestHost;
let standby: TestHost;
let plugin: PluginHost;
let gate: TestGate;
let services: readonly DesiredInstance[];

beforeAll(async () => {
  [maker, standby] = await Promise.all([createTestHost('ca'), createTestHost('cb')]);
  await Promise.all([maker.startEngine(), standby.startEngine()]);
  await importBusybox(maker, 'shop:1');
  const made = await startPlugin(maker, h1, { config });
  const { manifest, imageId } = await made.call.push('shop:1');
  plugin = await startPlugin(standby, h2, { config, peers: [blobDir(maker)] });
  gate = new TestGate(`trellis-x-t${process.pid}-shop`);
  const leaseDir = join(standby.dir, 'lease');
  const storage = join(standby.dir, 'shop');
  for (const dir of [leaseDir, join(storage, 'volumes/data')]) mkdirSync(dir, { recursive: true });
  writeFileSync(join(storage, 'volumes/data/rows'), 'kept');
  const member = (service: string, changes: Partial<InstanceChanges> = {}): DesiredInstance =>
    instance({
      service,
      image: 'shop:1',
      clusterImage: { manifest: manifest as Hash, imageId },
      restart: 'no',
      exclusive: { lease, gate: gate.name, leaseDir, epoch: null },
      settings: { networks: { 'shop.default': [service] } },
      ...changes,
    });
  const part = { storage, begin: 'nothing' as const };
  const source = join(storage, 'volumes/data');
  services = [
    member('db', { mounts: [{ source, target: '/data', isReadOnly: false, part }] }),
    member('web'),
  ];
}, 90_000);
afterAll(async () => {
  await gate?.clear();
  await Promise.all([maker?.destroy(), standby?.destroy()]);
  await gate?.dispose();
});

const containers = async (): Promise<string[]> =>
  (await standby.docker.listContainers({ all: true }))
    .map(({ Names, Image, State }) => `${Names[0]?.slice(1)} ${Image} ${State}`)
    .toSorted();
const ready = [`${name('db')} shop:1 created`, `${name('web')} shop:1 created`];

/** Reconciles whenever the plugin requests it, as the daemon does, until the containers are ready. */
async function untilReady(): Promise<void> {
  let seen = -1;
  await eventually(
    async () => {
      const { requested } = await plugin.call.counts();
      if (requested === seen) return false;
      seen = requested;
      await plugin.call.reconcile(view(h2, services));
      expect(await containers()).toEqual(ready);
      return (await plugin.call.unprepared(lease)) === null;
    },
    { withinMs, everyMs: 200 },
  );
}

test.each([[[]], [['--volumes']]])(
  'recreates every container after `docker system prune -af` with %j, and starts the project with its data',
  async (more) => {
    await gate.clear();
    await plugin.call.setGates(new Map());
    await untilReady();
    const args = ['-H', `unix://${standby.socket}`, 'system', 'prune', '-af', ...more];
    const { requested } = await plugin.call.counts();
    expect(await standby.run('docker', ...args)).toContain('Deleted Images');
    await eventually(async () => (await plugin.call.counts()).requested > requested, { withinMs });
    await untilReady();
    gate.open();
    await plugin.call.setGates(new Map([[lease, { epoch: 1, mayStart: true }]]));
    await eventually(
      async () => {
        await plugin.call.reconcile(view(h2, services));
        return (await containers()).every((one) => one.endsWith(' running'));
      },
      { withinMs, everyMs: 200 },
    );
    const options = { command: ['cat', '/data/rows'], isTty: false };
    expect((await plugin.call.exec(name('db'), options)).stdout).toBe('kept');
    expect(readFileSync(join(standby.dir, 'shop/volumes/data/rows'), 'utf8')).toBe('kept');
    await plugin.call.stopAll(lease);
    for (const { containerName } of services)
      await standby.docker.getContainer(containerName).remove({ force: true });
  },
  90_000,
);
