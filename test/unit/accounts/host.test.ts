/** Tests decisions about a host's existing users. It only reads the user database of this machine. */
import { expect, test } from 'vitest';
import { blockingSetting } from '../../../plugins/accounts/host/sshd.ts';
import { sudoersOf } from '../../../plugins/accounts/host/sudo.ts';
import { findUser } from '../../../plugins/accounts/host/system.ts';

test("an account that is named like a service's user does not give that user sudo", async () => {
  const accounts = ['root', 'nobody', 'not-created-yet'].map((name) => ({
    name,
    hasSudo: true,
    keys: [],
  }));
  expect(await sudoersOf(accounts)).toEqual(['root', 'not-created-yet']);
});

test.each([
  ['denyusers', 'ro*', 'DenyUsers'],
  ['denyusers', 'root@192.0.2.1', null],
  ['denyusers', 'anna', null],
  ['denygroups', 'root', 'DenyGroups'],
  ['allowusers', 'anna', 'AllowUsers'],
  ['allowusers', 'root@192.0.2.1', null],
  ['allowgroups', 'root', null],
  ['permitrootlogin', 'no', 'PermitRootLogin'],
])('with %s %s, the setting that blocks root is %s', async (key, value, setting) => {
  const root = await findUser('root');
  expect(await blockingSetting(root!, new Map([[key, [value]]]), false)).toBe(setting);
});

test('a locked password blocks a user unless sshd uses PAM', async () => {
  const root = await findUser('root');
  const withPam = (...values: string[]) =>
    blockingSetting(root!, new Map([['usepam', values]]), true);
  expect([await withPam('no'), await withPam(), await withPam('yes')]).toEqual([
    'UsePAM',
    'UsePAM',
    null,
  ]);
});
