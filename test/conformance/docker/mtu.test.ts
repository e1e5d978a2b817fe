import { afterAll, expect, test } from 'vitest';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { clusterId, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
let host: TestHost | undefined;
afterAll(async () => host?.destroy());

test("uses the host's MTU in all of a container's networks", async () => {
  host = await createTestHost('dm');
  await host.run(
    'sh',
    '-ec',
    `ip link add wan0 mtu 1400 type veth peer name wan1 mtu 1300
    ip link set wan0 up; ip link set wan1 up; ip route add default dev wan0`,
  );
  await host.startEngine();
  await importBusybox(host, 'base:1');
  const plugin = await startPlugin(host, h1, { config: { reconcileWaitMs: 25_000 } });
  const db = instance({ service: 'db', settings: { networks: { 'shop.default': ['db'] } } });
  expect((await plugin.call.reconcile(view(h1, [db]))).failures).toEqual([]);
  const { State } = await host.docker
    .getContainer(`trellis-${clusterId.slice(0, 8)}-db-0`)
    .inspect();
  const links = await host.run('nsenter', '-t', String(State.Pid), '-n', 'ip', '-o', 'link');
  const mtus = [...links.matchAll(/: eth\d.*? mtu (\d+)/g)].map(([, mtu]) => mtu);
  expect(mtus).toEqual(['1400', '1400']);
});
