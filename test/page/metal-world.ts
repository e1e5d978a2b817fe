/** A simulated cluster in which h1 provisions one waiting machine, and h2 runs the older of two versions. */
import { metalKey } from '../../plugins/metal/operations/common.ts';
import { metalTopic, recordPut } from '../../plugins/metal/records.ts';
import { sampleReport, sampleVersion } from '../unit/metal/samples.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

export async function metalWorld(hostCount = 2): Promise<PageWorld> {
  const atMs = Date.now();
  const world = await PageWorld.make('shop', { hostCount, roles: ['web'], startWallMs: atMs });
  const { node, daemon } = world.host(0);
  world.services.set(metalKey, {
    member: daemon.access,
    load: async () => ({ partitions: { changes: () => ({ packages: [], files: [] }) } }),
  });
  const text =
    'apiVersion: trellis/v1\nnetboot: { lan: { subnet: 127.0.0.0/24, role: web } }\nsystems: { default: {} }';
  await world.call('desired/apply', { text, source: 'metal.yaml' });
  const versions = [1, 2].map((number) => sampleVersion(number, atMs + number));
  const puts = versions.map((one) => recordPut('version', `default:${one.number}`, one));
  node.edit(world.session({}), 'env/prod', { message: 'build', puts }, () => undefined);
  const mac = '52:54:00:00:00:09';
  const report = sampleReport('b'.repeat(64), mac, ['empty', 'ext4 "<b>photos</b>"']);
  const machines = [
    {
      mac,
      address: '127.0.0.9',
      changedMs: atMs,
      bootMs: atMs,
      isOnline: true,
      events: [{ atMs, text: 'network boot started' }],
      report,
    },
  ];
  publishPartial(node, metalTopic, {
    provisioner: { seen: [], isServing: true, warning: '', error: '', machines },
  });
  publishPartial(world.host(1).node, metalTopic, {
    system: { booted: 'a', a: versions[0], b: null, step: null },
  });
  world.pass(3_000);
  return world;
}
