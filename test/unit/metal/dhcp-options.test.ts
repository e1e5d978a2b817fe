import { expect, onTestFinished, test } from 'vitest';
import { dhcpOptions, netbootConfig } from '../../../plugins/metal/netboot/boot-files.ts';
import type { ProvisionerPlace } from '../../../plugins/metal/netboot/machines.ts';
import { metalWorld } from '../../page/metal-world.ts';
import { runLine } from '../cli/simulated-cli.ts';

test("leases announce the cluster's current DNS, syslog, time and mail servers", async () => {
  const world = await metalWorld();
  onTestFinished(() => world.stop());
  const { node } = world.host(0);
  const netboot = { subnet: '10.0.0.0/24', range: '10.0.0.100-199' };
  const place = { netboot, link: 'eth0', index: 0 } as ProvisionerPlace;
  const probed = { gateways: ['10.0.0.1'], resolvers: ['10.0.0.2'] };
  const announced = (): readonly string[] | null =>
    netbootConfig(place, { dir: '/run/x', isOpen: true, options: dhcpOptions(node, probed) }).match(
      /(?<=^dhcp-option=).*/gm,
    );
  expect(announced()).toEqual(['3,10.0.0.1', '6,10.0.0.2', '7', '42', '69']);
  for (const setting of [
    'dns.local 10.0.0.53',
    'syslog.role web',
    'time.local 10.0.0.23',
    'mail.local 10.0.0.25',
  ])
    expect(await runLine(world, `env set ${setting}`)).toMatchObject({ exit: 0 });
  const [h1, h2] = node.hosts().map(({ address }) => address);
  expect(announced()).toEqual([
    '3,10.0.0.1',
    '6,10.0.0.53',
    `7,${h1},${h2}`,
    '42,10.0.0.23',
    '69,10.0.0.25',
  ]);
});
