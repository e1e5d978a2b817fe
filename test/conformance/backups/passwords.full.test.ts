/** Tests with real restic that no command replaces or removes a repository's password so that backups are lost. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testPassword } from '../../../plugins/backups/restic/actions.ts';
import { agentKey } from '../../../plugins/backups/tasks/agent.ts';
import { secretSource } from '../../../plugins/api.ts';
import { PageWorld } from '../../page/world.ts';
import { options, TestRepository } from './repository.ts';

describe.each(['Debian', 'conda-forge'] as const)(
  'with restic from %s',
  { timeout: 240_000 },
  (release) => {
    const repository = new TestRepository(release);
    const secrets = { password: { generate: 16 }, token: { generate: 16 } };
    const repositories = { nas: { url: repository.spec.url, passwordSecret: 'password' } };
    /** The values that the vault has, by version. */
    const values = new Map<string, string>();
    let world: PageWorld;

    const version = (name = 'password') => world.host(0).node.envView().secrets.get(name)?.version;
    const opens = async (text: string) =>
      (await testPassword(repository.on('h1', text), options)) === 'accepted';

    function apply(file: object, more: object = {}): Promise<unknown> {
      const text = JSON.stringify({ apiVersion: 'trellis/v1', ...file });
      return world.call('desired/apply', { text, source: 'backups.yaml', ...more });
    }

    async function put(secretValue: string, more: object = {}, operator = 'anna') {
      const answer = await world.call(
        'secret/put',
        { name: 'password', secretValue, ...more },
        { operator },
      );
      if (!values.has(version()!)) values.set(version()!, secretValue);
      return answer as { readonly hash: string };
    }

    async function expectRefusal(change: Promise<unknown>, advice: string): Promise<void> {
      const before = version();
      await expect(change).rejects.toMatchObject({ message: expect.stringContaining(advice) });
      expect(version()).toBe(before);
    }

    beforeAll(async () => {
      world = await PageWorld.make('shop', {
        hostCount: 2,
        roles: ['web'],
        startWallMs: Date.now(),
      });
      world.addOperator('otto', [{ right: 'operator' }]);
      const open = async () => repository.on('h1', values.get(version()!));
      const probe = { identity: () => ({ holders: [] }) };
      world.services.set(agentKey, { open, resticFor: open, probe });
      world.services.set(secretSource, {
        missing: () => [],
        textOf: (secret: { version: string }) => values.get(secret.version),
      });
      await apply({ secrets });
      values.set(version()!, 'generated');
      await put('password');
      await apply({ secrets, repositories });
      // restic needs real time, with which an open world keeps pace.
      await world.open();
    }, 120_000);

    afterAll(() => world?.stop());

    test('a value that does not open the repository is refused by every command', async () => {
      const advice = '`trellis secret put password --add-key`';
      await expectRefusal(put('typo'), advice);
      await expectRefusal(put('typo', { dryRun: true }), advice);
      await expectRefusal(world.call('secret/import', { secrets: { password: 'typo' } }), advice);
      await expectRefusal(world.call('secret/renew', { names: ['password'] }), advice);
      await expectRefusal(world.call('secret/rollback', { name: 'password' }), advice);
      await expectRefusal(
        apply({ secrets, repositories }, { secrets: { password: btoa('typo') } }),
        advice,
      );
      await expectRefusal(apply({}, { prune: true }), 'remove the repository first');
    });

    test('renewing what a host could read leaves the password out, and says how to change it', async () => {
      const before = [version(), version('token')];
      const answer = await world.call('secret/renew', { seenBy: 'h2' });
      expect([version() === before[0], version('token') === before[1]]).toEqual([true, false]);
      expect(answer).toMatchObject({
        warnings: [expect.stringContaining('secret put password --add-key')],
      });
    });

    test('an admin can add a password, and return to the previous one', async () => {
      await expectRefusal(put('second', { addKey: true }, 'otto'), 'admin');
      await put('second', { addKey: true, dryRun: true });
      expect(await opens('second')).toBe(false);
      const { hash } = await put('second', { addKey: true });
      expect([await opens('second'), await opens('password')]).toEqual([true, true]);
      await expectRefusal(
        world.call('history/undo', { hash }),
        '`trellis secret rollback password`',
      );
      await world.call('secret/rollback', { name: 'password' });
      expect(values.get(version()!)).toBe('password');
    });

    test('--force skips the test, and the right password is accepted again', async () => {
      await put('wrong', { force: true });
      expect(values.get(version()!)).toBe('wrong');
      await put('second');
      expect(values.get(version()!)).toBe('second');
    });

    test("a removed repository's password is removed only with --force", async () => {
      await world.call('secret/put', { name: 'old', secretValue: 'password' });
      await apply(
        { secrets, repositories: { old: { ...repositories.nas, passwordSecret: 'old' } } },
        { prune: true },
      );
      await apply({ secrets }, { prune: true });
      await expectRefusal(world.call('secret/rm', { names: ['old'] }), 'add --force');
      await world.call('secret/rm', { names: ['old'], force: true });
      expect(version('old')).toBeUndefined();
    });
  },
);
