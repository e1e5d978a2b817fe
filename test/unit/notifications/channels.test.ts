import { afterAll, beforeAll, expect, test } from 'vitest';
import { heldKey } from '../../../crdt/held-hosts.ts';
import type { ChannelAdded, ChannelRow } from '../../../plugins/notifications/answers.ts';
import { addedText } from '../../../plugins/notifications/commands.ts';
import { secretsFor } from '../../../plugins/secrets/vault/needs.ts';
import { PageWorld } from '../../page/world.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

let world: PageWorld;
const phone = { name: 'phone', type: 'ntfy', noTest: true };
const apply = (channel: string, actor = {}) =>
  world.call(
    'desired/apply',
    {
      text: `apiVersion: trellis/v1\nchannels:\n  team: { ${channel} }\n`,
      source: 'a.yaml',
      noPush: true,
    },
    actor,
  );
const row = async () => (await world.call<ChannelRow[]>('channel/ls'))[0];

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
  await world.call('channel/add', {
    ...phone,
    secretUrl: ' https://ntfy.test/topic\r\n',
    repeatMs: 600_000,
  });
});
afterAll(() => world.stop());

test('adding a channel again replaces its options and keeps its URL', async () => {
  await world.call('channel/add', { ...phone, severity: 'bad', role: 'web' });
  expect(await row()).toMatchObject({ severity: 'bad', repeatMs: null, error: null });
  await world.call('channel/add', phone);
  expect(await row()).toMatchObject({ severity: 'warn' });
  expect([...world.vault.values.values()].map(String)).toEqual(['https://ntfy.test/topic']);
});

test('changing only the URL of a channel is reported as a change', async () => {
  const answer = await world.call<ChannelAdded>('channel/add', {
    ...phone,
    secretUrl: 'https://ntfy.test/other',
  });
  expect(addedText(answer, {} as ViewContext)).toBe('stored the URL in the secret channel-phone');
});

test('the secret of a channel cannot be removed or set to something that is not a URL', async () => {
  await expect(world.call('secret/rm', { names: ['channel-phone'] })).rejects.toThrow(
    'channel rm phone',
  );
  await expect(
    world.call('secret/put', { name: 'channel-phone', secretValue: 'topic' }),
  ).rejects.toThrow('must have the form');
});

test.each([
  ['type: slack', 'secret put channel-team'],
  ['type: mail', 'needs recipients'],
  ['type: mail, to: "a@b.test\\r\\nBcc: c@d.test"', 'mail address'],
  ['type: mail, to: a@b.test, role: wbe', 'no role wbe'],
])('a file with "%s" is refused with its line', async (channel, reason) => {
  await expect(apply(channel)).rejects.toThrow(new RegExp(`line 3: .*${reason}`));
});

test('only an admin can add a channel', async () => {
  world.addOperator('ben', [{ right: 'operator', env: 'prod' }]);
  const channel = 'type: ntfy, secret: channel-phone, role: web';
  await expect(apply(channel, { operator: 'ben' })).rejects.toThrow('admin');
  await expect(apply(channel)).resolves.toBeDefined();
});

test("a message about a channel's privileges shows durations with their units", async () => {
  world.addOperator('eva', [{ right: 'operator', env: 'prod' }]);
  const channel = 'type: ntfy, secret: channel-phone, role: web';
  await apply(channel);
  await expect(apply(`${channel}, after: 30m`, { operator: 'eva' })).rejects.toThrow('delay 30m');
});

test('a held host does not receive the URL', async () => {
  const names = () =>
    secretsFor(world.host(0).node, world.host(1).node.self.host).map(({ name }) => name);
  expect(names()).toEqual(['channel-phone']);
  await world.call('host/set', { host: 'h2', pairs: [`${heldKey}=yes`] });
  expect(names()).toEqual([]);
});
