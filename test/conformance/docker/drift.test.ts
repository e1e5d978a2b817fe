/** Tests on a real engine how settings changed after a container's creation are repaired. */
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, clusterId, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const own = `trellis-${clusterId.slice(0, 8)}-${h1.slice(0, 4)}`;
const project = `${own}-shop.default`;
const db = instance({
  service: 'shop-db',
  resources: { memoryBytes: 64 << 20 },
  settings: { networks: { 'shop.default': ['db'] } },
});
const Container = db.containerName;
let host: TestHost;
let plugin: PluginHost;

beforeAll(async () => {
  host = await createTestHost('dr');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  plugin = await startPlugin(host, h1, { config: { reconcileWaitMs: 25_000 } });
}, 60_000);
afterAll(() => host?.destroy());
afterEach(() => plugin.call.reconcile(view(h1, [])), 30_000);

const reconcile = (one: DesiredInstance = db) => plugin.call.reconcile(view(h1, [one]));

async function state() {
  const { State, NetworkSettings, HostConfig } = await host.docker
    .getContainer(Container)
    .inspect();
  return {
    startedAt: State.StartedAt,
    isRunning: State.Running,
    address: NetworkSettings.Networks[own]?.IPAddress,
    hasAlias: (NetworkSettings.Networks[project]?.Aliases as string[] | null)?.includes('db'),
    restart: HostConfig.RestartPolicy?.Name,
    memory: HostConfig.Memory,
  };
}

const disconnect = (name: string) => host.docker.getNetwork(name).disconnect({ Container });
const reconnect = async (name: string) => {
  await disconnect(name);
  await host.docker.getNetwork(name).connect({ Container });
};
const update = (settings: object) => host.docker.getContainer(Container).update(settings);

test.each([
  ["is disconnected from its project's network", () => disconnect(project)],
  ['is disconnected from the network with its address', () => disconnect(own)],
  ['is reconnected without its aliases', () => reconnect(project)],
  ['is reconnected without its address', () => reconnect(own)],
  ['has its restart policy changed', () => update({ RestartPolicy: { Name: 'no' } })],
  ['has its memory limit changed', () => update({ Memory: 32 << 20, MemorySwap: 32 << 20 })],
])(
  'repairs a container that %s without restarting it',
  async (_, change) => {
    await reconcile();
    await reconcile();
    const before = await state();
    await change();
    expect(await state()).not.toEqual(before);
    await eventually(async () => (await reconcile()).changes.join().startsWith('repaired'), {
      withinMs: 10_000,
      what: 'a repair',
    });
    expect(await state()).toEqual(before);
    expect(await reconcile()).toEqual({ changes: [], failures: [] });
  },
  60_000,
);

test("attaches a missing network before a container's first start", async () => {
  await reconcile({ ...db, isEnabled: false });
  await disconnect(project);
  await host.docker.getNetwork(project).remove();
  expect((await reconcile()).changes).toEqual([`repaired ${Container} (network ${project})`]);
  expect((await reconcile()).changes).toEqual([`started ${Container}`]);
  expect(await state()).toMatchObject({ isRunning: true, hasAlias: true });
}, 60_000);

test('hides an alias once, even if another hidden one is the hostname, which the engine always resolves', async () => {
  const named = {
    ...db,
    settings: { hostname: 'sql', networks: { 'shop.default': ['db', 'sql'] } },
  };
  await reconcile(named);
  const hidden = { ...named, hiddenAliases: { 'shop.default': ['db', 'sql'] } };
  const isRepaired = async () => (await reconcile(hidden)).changes.join().startsWith('repaired');
  await eventually(isRepaired, { withinMs: 10_000, what: 'a repair' });
  expect(await state()).toMatchObject({ isRunning: true, hasAlias: false });
  // The next repair compares the aliases again.
  await update({ RestartPolicy: { Name: 'no' } });
  const changes = await eventually(async () => (await reconcile(hidden)).changes.join() || null, {
    withinMs: 10_000,
    what: 'another repair',
  });
  expect(changes).toBe(`repaired ${Container} (RestartPolicy)`);
}, 60_000);

test('reports a limit that Docker cannot remove, along with a command that fixes it', async () => {
  await reconcile();
  await update({ NanoCpus: 1e8 });
  await eventually(async () => (await reconcile()).failures.length > 0, {
    withinMs: 10_000,
    what: 'a failure',
  });
  expect((await reconcile()).failures).toMatchObject([
    { message: expect.stringMatching(/NanoCpus.*trellis service restart shop-db/) },
  ]);
}, 60_000);
