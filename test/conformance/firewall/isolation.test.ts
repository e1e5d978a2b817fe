/** Tests with real packets that containers on one bridge are kept apart, whether or not the kernel passes their traffic to iptables. */
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DesiredInside } from '../../../plugins/firewall/schema/desired.ts';
import { boxes, desired } from './desired.ts';
import { expectConnections } from './expect-connections.ts';
import { bridge, connection, Namespace, Rig } from './rig.ts';

const [vault, open, added] = ['10.99.0.10', '10.99.0.11', '10.99.0.12'];
const containers = Object.entries({ shop: boxes.shop, blog: boxes.blog, vault, open }).map(
  ([name, address]) => ({ instance: `${name}-0`, address }),
);
const inside: DesiredInside = {
  instances: Object.fromEntries(['shop', 'blog', 'vault', 'open'].map((one) => [`${one}-0`, one])),
  callees: [],
  isolated: { vault: ['shop', 'vault'] },
};
const calls = (from: string, to: string) => [
  connection(from, 6379, to),
  { ...connection(from, 6379, to), isUdp: true as const },
];

let rig: Rig;
let servers: Namespace;

beforeAll(async () => {
  [rig, servers] = [new Rig(), new Namespace('s')];
  rig.host.sh(`ip link add veth1 type veth peer name eth0 netns ${servers.name}
    ip link set veth1 master ${bridge} up`);
  servers.sh(`ip link set eth0 up
    ${[vault, open, added].map((one) => `ip addr add ${one}/24 dev eth0`).join('\n')}`);
  await servers.ask('listen', 6379);
  await servers.ask('listen', 6379, 'udp');
});
afterEach(() => rig.clear());
afterAll(async () => {
  servers.remove();
  await rig.remove();
});

test.each([
  ['own', 0],
  ['own', 1],
  ['off', 0],
] as const)(
  'under the policy %s with bridge-nf-call-iptables=%i, only its callers reach an isolated container',
  async (policy, isFiltered) => {
    rig.host.sh(`sysctl -qew net.bridge.bridge-nf-call-iptables=${isFiltered}`);
    await expectConnections(rig.box, { open: calls(boxes.blog, vault) });
    const daemon = await rig.start({ ports: { containers: () => containers } });
    await daemon.want(desired({ policy, inside }));
    await expectConnections(rig.box, {
      open: [...calls(boxes.shop, vault), connection(boxes.blog, 6379, open)],
      closed: calls(boxes.blog, vault),
    });
    await daemon.want(desired({ policy }));
    await expectConnections(rig.box, { open: calls(boxes.blog, vault) });
    expect(rig.host.sh('nft list tables')).toBe('');
  },
);

test('a new address is closed before its container starts, and the boot script closes it too', async () => {
  let now = containers;
  const daemon = await rig.start({ ports: { containers: () => now } });
  await daemon.want(desired({ inside }));
  now = [...containers, { instance: 'unknown-0', address: added }];
  await daemon.plugin.coverNewAddresses();
  await daemon.plugin.stop();
  await expectConnections(rig.box, { closed: [connection(boxes.shop, 6379, added)] });
  rig.host.sh(`nft flush ruleset; sh ${rig.stateDir}/restore.sh`);
  await expectConnections(rig.box, {
    open: calls(boxes.shop, vault),
    closed: [...calls(boxes.blog, vault), connection(boxes.shop, 6379, added)],
  });
});

test('a daemon without privileges reports services that it cannot keep apart', async () => {
  const daemon = await rig.start({ hasRight: false });
  const alone = { instances: { 'vault-0': 'vault' }, callees: [], isolated: { vault: ['vault'] } };
  expect((await daemon.want(desired({ inside: alone }))).failures).toEqual([]);
  expect((await daemon.want(desired({ inside }))).failures).toMatchObject([{ item: 'firewall' }]);
});
