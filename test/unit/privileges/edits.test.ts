/** Tests that only admins can grant host privileges, whichever command writes them and whichever host signs the edit. */
import { describe, expect, test } from 'vitest';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { operatorPrivileges } from '../../../daemon/replication/access/operator-privileges.ts';
import { cluster, first } from './two-operators.ts';

type Leaves = Record<string, LeafValue>;
const second = 'b'.repeat(16) as ObjectId;
const put = (leaves: Leaves, object: LeafPut['object'] = first): LeafPut[] =>
  Object.entries(leaves).map(([pointer, value]) => ({ object, pointer, value }));
const named = (kind: string, leaves: Leaves): LeafPut[] =>
  put({ '/kind': kind, '/name': kind === 'site' ? 'a.test' : 'hub', ...leaves });
const service = (leaves: Leaves = {}) =>
  named('service', { '/role': 'web', '/image': 'demo/hub:1', ...leaves });
const file = (path: string, leaves: Leaves = { '/content': 'text' }) =>
  named('file', { '/role': 'web', '/path': path, ...leaves });
const refusal = (reason: string) => ({
  code: 'FORBIDDEN',
  message: expect.stringContaining(reason),
});
const accepted = { changed: expect.any(Number) };

const privileged: [string, LeafPut[]][] = [
  ['hub has full access', service({ '/privileged': true })],
  ['write to host files: /root/.ssh', service({ '/hostPaths/~1x': '/root/.ssh' })],
  ['can read host system files: /run/trellis', service({ '/hostPaths/~1x': '/run/trellis:ro' })],
  [
    'hub can replace with a link',
    service({ '/hostPaths/~1a': '/srv/trellis/a', '/hostPaths/~1b': '/srv/trellis/a/b:ro' }),
  ],
  ['mounts network shares', service({ '/networkVolumes/~1x': ':/export nfs addr=192.0.2.3' })],
  ['fence command as root: /bin/sh', service({ '/lease/fenceCommand': ['/bin/sh', '-c', 'id'] })],
  ['can reboot its host', service({ '/lease/fence': 'panic' })],
  [
    'storage hub runs a fence command',
    named('storage', { '/role': 'web', '/path': '/srv/trellis/a', '/lease/fenceCommand': ['x'] }),
  ],
  [
    'storage hub is a system directory: /var/spool/cron',
    named('storage', { '/role': 'web', '/path': '/var/spool/cron' }),
  ],
  ['file hub writes a system file: /etc/cron.d/x', file('/etc/cron.d/x')],
  ['writes a system file: /home/ann/.profile', file('/home/ann/.profile')],
  [
    'site a.test adds configuration to haproxy',
    named('site', { '/service': 'x', '/include': 'http-request return file /etc/shadow' }),
  ],
  ['runs a program as root: /srv/x', put({ '/acme/dnsHook': '/srv/x' }, 'settings')],
  ['to a program that runs as root: dns', put({ '/acme/dnsSecret': 'dns' }, 'settings')],
  ['adopted file: /srv/x', put({ '/lb/adopted/h1': '/srv/x' }, 'settings')],
  ['protected path: /srv/disks', service({ '/hostPaths/~1x': '/srv/disks' })],
  ['protected path: /.data', service({ '/hostPaths/~1x': '/.data:ro' })],
  ['protected path: /home/deploy/bin/ls', file('/home/deploy/bin/ls')],
  ['paths.allow`: /mnt/pool', service({ '/hostPaths/~1x': '/srv/trellis/../../mnt/pool:ro' })],
  ['paths.allow`: /srv/scripts', named('storage', { '/role': 'web', '/path': '/srv/scripts' })],
  ['package mirror', service({ '/ports/a/container': 80, '/ports/a/host': 744 })],
  ['logs.role', put({ '/logs/role': 'web' }, 'settings')],
  ['firewall', put({ '/firewall/policy': 'off' }, 'settings')],
  ['rebooted host', put({ '/reboots/release': 'once' }, 'settings')],
  ['accepts a privilege', put({ '/acks/privilege:1': 1 }, 'settings')],
];

const protections: [string, LeafPut[], LeafPut[]][] = [
  ...[
    '/network/encrypt',
    '/upgrade/canceled',
    '/syslog/upstream',
    '/logs/role',
    '/pools/h1',
    '/direct',
  ].map((at): [string, LeafPut[], LeafPut[]] => [
    at,
    put({ [at]: 'on' }, 'settings'),
    put({ [at]: null }, 'settings'),
  ]),
  ['a repository', named('repository', { '/url': '/mnt/backups' }), put({ '/deleted': true })],
  [
    'the scripts of a system',
    named('system', { '/source': '/root/a.yaml' }),
    put({ '/source': '/srv/trellis/a/a.yaml' }),
  ],
  ['a field of a system', named('system', { '/release': 'trixie' }), put({ '/script': 'trixie' })],
  [
    'the hosts of logs.role',
    put({ '/logs/role': 'web' }, 'settings'),
    put({ [`/hosts/${'1'.repeat(32)}/roles/web`]: true }, 'settings'),
  ],
];

test.each(protections)('no host lets an operator remove or change %s', async (_, set, change) => {
  const { world, admin, operator, unchecked } = await cluster(2);
  expect(await admin(set)).toMatchObject(accepted);
  world.rounds(3);
  expect(await operator(change)).toMatchObject({ code: 'FORBIDDEN' });
  unchecked(change);
  world.rounds(3);
  expect(world.peer(1).events).toEqual(['edit.forbidden']);
});

test('below level 8, hosts accept and list what the previous release allows, but do not sign it', async () => {
  const { world, admin, operator, unchecked, leaves } = await cluster(2, 7);
  const mount = service({ '/hostPaths/~1x': '/mnt/photos' });
  expect(await operator(mount)).toMatchObject(refusal('paths.allow'));
  unchecked(mount);
  world.rounds(3);
  await admin([levelPut(8)]);
  world.rounds(3);
  expect(await operator(put({ '/image': 'demo/hub:2' }))).toMatchObject(accepted);
  world.rounds(3);
  expect(leaves(1)).toMatchObject({ '/hostPaths/~1x': '/mnt/photos', '/image': 'demo/hub:2' });
  const { replica } = world.peer(1);
  const listed = () =>
    operatorPrivileges(replica, buildEnvView('prod', replica.documents.document('env/prod')));
  expect(listed()).toEqual([{ text: expect.stringContaining('/mnt/photos'), operators: ['ben'] }]);
  await admin(put({ '/paths/allow': ['/mnt'] }, 'settings'));
  expect(listed()).toEqual([]);
});

describe('the host that makes an edit', () => {
  test.each(privileged)('denies an operator but allows an admin: %s', async (reason, puts) => {
    const { operator, admin, leaves } = await cluster();
    expect(await operator(puts)).toMatchObject(refusal(reason));
    expect(leaves(0)).toEqual({});
    expect(await admin(puts)).toMatchObject(accepted);
    expect(await operator(puts)).toMatchObject({ changed: 0 });
  });

  test('denies an operator a setting with no privilege declaration', async () => {
    const { operator } = await cluster();
    expect(await operator(put({ '/hook': '/x' }, 'settings'))).toMatchObject(refusal('/hook'));
  });

  test('lets an operator edit and remove a privileged service, but not restore it', async () => {
    const { operator, admin } = await cluster();
    await admin(service({ '/privileged': true }));
    expect(await operator(put({ '/image': 'demo/hub:2' }))).toMatchObject({ changed: 1 });
    expect(await operator(put({ '/deleted': true }))).toMatchObject({ changed: 1 });
    expect(await operator(put({ '/deleted': null }))).toMatchObject(refusal('has full access'));
    expect(await admin(put({ '/deleted': null }))).toMatchObject({ changed: 1 });
    expect(await operator(put({ '/privileged': null }))).toMatchObject({ changed: 1 });
  });

  test('denies an operator a privilege that is assembled over several edits', async () => {
    const { operator } = await cluster();
    expect(await operator(file('/srv/trellis/shop/motd'))).toMatchObject(accepted);
    expect(await operator(put({ '/path': '/etc/motd' }))).toMatchObject(refusal('/etc/motd'));
    expect(await operator(put({ '/privileged': true }))).toMatchObject(accepted);
    expect(await operator(put({ '/kind': 'service' }))).toMatchObject(refusal('has full access'));
  });

  test('denies an operator a path inside a container-writable directory, in either order', async () => {
    const { operator } = await cluster();
    const storage = {
      '/kind': 'storage',
      '/name': 'shop',
      '/role': 'web',
      '/path': '/srv/trellis/shop',
    };
    const parts = { '/follows': 'shop', '/mounts/~1a': 'data', '/mounts/~1b': 'database' };
    expect(await operator([...put(storage, second), ...service(parts)])).toMatchObject(accepted);
    for (const leaves of [
      { '/mounts/~1c': 'data/conf:ro' },
      { '/mounts/~1c': '.' },
      { '/hostPaths/~1c': '/srv/trellis/shop/data/x' },
      { '/hostPaths/~1c': '/srv/trellis/shop' },
    ])
      expect(await operator(put(leaves))).toMatchObject(refusal('can replace with a link'));
    expect(await operator(put({ '/mounts/~1c': '.:ro' }))).toMatchObject(accepted);
  });

  test("denies an operator changes to an admin's system file, including through its variables", async () => {
    const { operator, admin } = await cluster();
    const template = '{{ config.shop.hour }} {{ host.meta.rack }} # config.other';
    await admin(file('/etc/cron.d/shop', { '/template': template }));
    const value = (name: string) => put({ '/kind': 'value', '/name': name, '/own': 'x' }, second);
    const meta = (key: string) =>
      put({ [`/hosts/${'1'.repeat(32)}/meta/${key}`]: 'x' }, 'settings');
    for (const puts of [
      put({ '/template': 'x' }),
      put({ '/mode': '0666' }),
      value('shop.hour'),
      meta('rack'),
    ])
      expect(await operator(puts)).toMatchObject(refusal('/etc/cron.d/shop'));
    for (const puts of [value('other'), value('shop.hours'), meta('zone')])
      expect(await operator(puts)).toMatchObject(accepted);
  });

  test.each([
    ['{{ secret.token }}', {}],
    ['{{ config.token }}', { '/isConfig': true }],
  ])('denies an operator a new value of a secret in the system file %s', async (text, more) => {
    const { operator, admin } = await cluster();
    await admin(put({ '/kind': 'secret', '/name': 'token', ...more }, second));
    const newValue = (digit: string) => put({ '/version': digit.repeat(32) }, second);
    expect(await operator(newValue('1'))).toMatchObject(accepted);
    await admin(file('/etc/cron.d/shop', { '/template': text }));
    expect(await operator(newValue('2'))).toMatchObject(refusal('/etc/cron.d/shop'));
  });
});

describe('a host that receives an edit', () => {
  test.each(privileged)(
    "ignores an operator's privileged edit and raises one alert: %s",
    async (_, puts) => {
      const { world, unchecked, leaves } = await cluster(2);
      unchecked(puts);
      unchecked(put({ '/image': 'demo/hub:2' }));
      world.rounds(3);
      const { replica, events } = world.peer(1);
      expect(leaves(1)).toEqual({});
      expect([...replica.documents.document('env/prod').leaves('settings').keys()]).toEqual([
        '/needs',
      ]);
      expect(events).toEqual(['edit.forbidden']);
    },
  );

  test("accepts an operator's harmless edits in a batch up to the first privileged one", async () => {
    const { world, unchecked, leaves } = await cluster(2);
    unchecked(service());
    unchecked(put({ '/hostPaths/~1x': '/srv/trellis/photos' }));
    unchecked(put({ '/hostPaths/~1x': '/etc' }));
    world.rounds(3);
    expect(leaves(1)).toMatchObject({ '/hostPaths/~1x': '/srv/trellis/photos' });
  });

  test.each([
    [null, true],
    // Without the override, the host has the roles of its invitation again.
    [false, null],
  ])("ignores an operator's change of an account's role from %s to %s", async (from, to) => {
    const { world, admin, unchecked } = await cluster(2);
    const role = (value: LeafValue) =>
      put({ [`/hosts/${'1'.repeat(32)}/roles/web`]: value }, 'settings');
    await admin([...named('account', { '/role': 'web' }), ...role(from)]);
    world.rounds(3);
    unchecked(role(to));
    world.rounds(3);
    expect(world.peer(1).events).toEqual(['edit.forbidden']);
  });

  test('ignores an edit that claims to predate the feature level increase', async () => {
    const { world, admin, unchecked, leaves } = await cluster(2, 6);
    await admin([levelPut(knownLevel)]);
    unchecked(service({ '/privileged': true }));
    world.rounds(3);
    expect(leaves(1)).toEqual({});
  });

  test('keeps and lists privileges that an operator granted under the previous release', async () => {
    const { world, admin, unchecked, leaves } = await cluster(2, 6);
    unchecked([...file('/etc/cron.d/x'), ...put({ '/acme/dnsHook': '/srv/x' }, 'settings')]);
    world.rounds(3);
    const own = put(
      { '/kind': 'service', '/name': 'agent', '/role': 'web', '/image': 'a', '/privileged': true },
      second,
    );
    await admin([levelPut(knownLevel), ...own]);
    world.rounds(3);
    expect(leaves(1)).toMatchObject({ '/path': '/etc/cron.d/x' });
    const { replica } = world.peer(1);
    const view = buildEnvView('prod', replica.documents.document('env/prod'));
    expect(operatorPrivileges(replica, view)).toEqual([
      { text: 'file hub writes a system file: /etc/cron.d/x', operators: ['ben'] },
      { text: 'acme.dnsHook runs a program as root: /srv/x', operators: ['ben'] },
    ]);
  });
});
