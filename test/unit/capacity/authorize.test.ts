/** Tests `trellis capacity authorize` against a simulated cluster, and what `apply` asks an admin to confirm. */
import { expect, onTestFinished, test } from 'vitest';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import hooks from '../../../plugins/capacity/hooks.ts';
import { contextKey } from '../../../plugins/capacity/operations.ts';
import { PageWorld } from '../../page/world.ts';
import { FakeNode } from '../operations/fake-node.ts';

test('--revoke refuses a mistyped role, but accepts a deleted role that has a grant', async () => {
  const world = await PageWorld.make('shop', {
    hostCount: 1,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  onTestFinished(() => world.stop());
  world.services.set(contextKey, { member: world.host(0).daemon.access });
  const revoke = (role: string) =>
    world.call('capacity/authorize', { roles: [role], revoke: true });
  for (const roles of ['{ burst: { provider: { name: dev, size: local, max: 0 } } }', '{}']) {
    const text = `apiVersion: trellis/v1\nroles: ${roles}`;
    await world.call('desired/apply', { text, source: 'roles', prune: true });
  }
  await expect(revoke('brust')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  expect(await revoke('burst')).toEqual({ roles: ['burst'], hosts: [] });
});

test.each([
  ['digitalocean', {}, true],
  ['digitalocean', { image: 123, ssh_keys: [] }, true],
  ['digitalocean', { ssh_keys: [123] }, false],
  ['digitalocean', { image: 'ubuntu-24-04-x64' }, false],
  ['hetzner', {}, false],
])('%s with options %j gets a warning about SSH keys: %s', async (name, options, isWarned) => {
  const remote = () => Promise.resolve({ price: '1 USD an hour' });
  const context = { node: new FakeNode(['h1']), leases: null, isAdmin: true, remote };
  const provider = { name, size: 'small', max: 1, options: JSON.stringify(options) };
  const file = { roles: [{ name: 'web', provider }] };
  const prepared = await hooks.prepareApply!(
    context as unknown as OperationContext,
    file as never,
    {} as never,
  );
  expect(prepared?.costs?.join().includes('options.ssh_keys')).toBe(isWarned);
});
