/** Tests `trellis capacity authorize` against a simulated cluster. */
import { expect, onTestFinished, test } from 'vitest';
import { contextKey } from '../../../plugins/capacity/operations.ts';
import { PageWorld } from '../../page/world.ts';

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
