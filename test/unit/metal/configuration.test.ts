/** Tests the validation and the privileges of `netboot` and `systems`, and what follows from the records. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { MachineList } from '../../../plugins/metal/answers.ts';
import hooks from '../../../plugins/metal/hooks.ts';
import { admissionOf } from '../../../plugins/metal/netboot/machines.ts';
import { metalRecords, recordPut, metalTopic } from '../../../plugins/metal/records.ts';
import { bootBeforeUpdate, latestSystemUpdate } from '../../../plugins/metal/service.ts';
import { metalWorld } from '../../page/metal-world.ts';
import type { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { interfacesOf } from '../../../plugins/metal/netboot/machines.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { readFact } from '../../../crdt/facts/topic.ts';
import { selfHost } from '../../../daemon/member/self.ts';

let world: PageWorld;
const apply = (text: string, operator = 'anna') =>
  world.call(
    'desired/apply',
    { text: `apiVersion: trellis/v1\n${text}`, source: 'metal.yaml' },
    { operator },
  );

beforeAll(async () => {
  world = await metalWorld();
  world.addOperator('otto', [{ right: 'operator' }]);
});

afterAll(() => world.stop());

test('refuses a range that includes a member', async () => {
  const { output } = await runLine(world, 'hw open --range 127.0.0.1-99 --dry-run');
  expect(output).toContain('includes the address of h');
});

test.each([
  ['netboot: { a: { subnet: 10.0.0.5/24 } }', 'network address'],
  ['netboot: { a: { subnet: 10.0.0.0/24, range: 10.0.1.5-9 } }', 'outside 10.0.0.0/24'],
  ['netboot: { a: { subnet: 10.0.0.0/24, range: 10.0.0.9-5 } }', 'at least three'],
  [
    'netboot: { a: { subnet: 10.0.0.0/24, range: 10.0.0.1-9, gateway: 10.0.0.1 } }',
    'includes the gateway',
  ],
  ['systems: { a: { packages: ["htop; reboot"] } }', 'not a Debian package name'],
  ['systems: { a: { available: [--purge] } }', 'not a Debian package name'],
  ['systems: { a: { source: "[trusted=yes] http://a.test" } }', 'URL'],
  ['systems: { a: { keep: [/opt/../etc] } }', 'absolute path'],
  ['systems: { a: { keep: [/usr] } }', 'system directory'],
  ['systems: { a: { release: bookworm } }', 'Debian 13 or later'],
])('rejects %s', async (text, reason) => {
  await expect(apply(text)).rejects.toThrow(reason);
});

test.each(['netboot: { a: { subnet: 10.0.0.0/24 } }', 'systems: { default: { script: /tmp/x } }'])(
  'only an admin may apply %s',
  async (text) => {
    await expect(apply(text, 'otto')).rejects.toMatchObject({ code: 'FORBIDDEN' });
  },
);

test('an approval and its invitation expire after a day', async () => {
  const [machine] = ((await world.call('hw/ls', {})) as MachineList).machines;
  expect((await runLine(world, `hw install ${machine!.mac} --yes`)).output).toContain('on S4EV0');
  const [{ node }, nowMs] = [world.host(0), world.clock.wallMs()];
  expect(
    [23, 25].map((hours) => admissionOf(node, nowMs + hours * 3_600_000).pending.length),
  ).toEqual([1, 0]);
  const [invite] = (await world.call('invite/ls', {})) as { expiresAt: string }[];
  expect((Date.parse(invite!.expiresAt) - nowMs) / 3_600_000).toBeCloseTo(24, 1);
});

test('two machines with the same name or address are reported', () => {
  const { node } = world.host(0);
  const check = hooks.checks!.find(({ code }) => code === 'machine-conflict')!;
  const [approved] = metalRecords(node.envView()).machines.values();
  const conflictsOf = (name: string, address: string): readonly string[] => {
    const machine = (id: string, own: string, at: string) =>
      recordPut('machine', id, { ...approved!, name: own, network: { address: at, dns: [] } });
    const puts = [machine('m1', 'db-001', '10.0.0.5/24'), machine('m2', name, address)];
    node.edit(world.session({}), 'env/prod', { message: 'approve', puts }, () => undefined);
    world.pass(1_000);
    return check.find(node, 0).map(({ text }) => text);
  };
  expect(conflictsOf('db-001', '10.0.0.6/24')).toEqual([
    'machines m1, m2 were given the same name db-001',
  ]);
  expect(conflictsOf('db-002', '10.0.0.5/24')).toEqual([
    'machines m1, m2 were given the same address 10.0.0.5/24',
  ]);
  expect(conflictsOf('db-002', '10.0.0.6/24')).toEqual([]);
});

test('an update survives applying the file, makes the reboot an expected one, and can be canceled', async () => {
  const { node } = world.host(0);
  await expect(world.call('system/update', { hosts: ['h1'] })).rejects.toThrow(
    'does not run a Trellis system',
  );
  await world.call('system/update', {});
  await apply('systems: { default: { packages: [htop] } }');
  expect(bootBeforeUpdate(node, world.host(1).node.self.host)).toBeTruthy();
  await expect(world.call('system/update', {})).rejects.toThrow('in progress');
  await world.call('system/cancel', {});
  expect(latestSystemUpdate(node)).toBeNull();
});

test('a system in use is reported when it is old, and cannot be removed', async () => {
  const check = hooks.checks!.find(({ code }) => code === 'system-age')!;
  expect(
    [59, 61].map(
      (days) => check.find(world.host(0).node, world.clock.wallMs() + days * 86_400_000).length,
    ),
  ).toEqual([0, 1]);
  await expect(world.call('system/rm', { name: 'default' })).rejects.toThrow('runs on h2');
});

test('does not install over a dead member that has the only copy of some data', async () => {
  const fresh = await metalWorld(3);
  onTestFinished(() => fresh.stop());
  const { node } = fresh.host(1);
  // The waiting machine is h2, booted from the network.
  const { node: provisioner } = fresh.host(0);
  const seen = JSON.stringify(provisioner.fact(metalTopic, provisioner.self.node)?.value);
  const mac = interfacesOf(node, selfHost(node))[0]!.mac!;
  provisioner.publishFact(metalTopic, JSON.parse(seen.replaceAll('52:54:00:00:00:09', mac)));
  node.publishFact(
    storageTopic,
    readFact(storageTopic, { v: 1, storage: [], left: [{ storage: 'a', path: '/srv/old' }] }),
  );
  fresh.pass(3_000);
  fresh.sim.crash(1, 'power');
  fresh.pass(30_000);
  const [machine] = (await fresh.call<MachineList>('hw/ls')).machines;
  await expect(
    fresh.call('hw/install', { ids: [machine!.id], dryRun: true }),
  ).rejects.toMatchObject({
    code: 'SOLE_COPY',
    details: { force: 'trellis host remove h2 --force' },
  });
});
