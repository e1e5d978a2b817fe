/**
 * Tests that commands with a path or raw configuration require an admin, and that viewers see no text that may contain
 * passwords.
 */
import { expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { allOperations } from '../../../daemon/operations/all-operations.ts';
import type { OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { AuditEntry } from '../../../daemon/member/audit/audit-line.ts';
import { Bus } from '../../../daemon/operations/bus.ts';
import type { Right } from '../../../daemon/operations/bus.ts';
import { blamedSite } from '../../../plugins/sites/host/draft.ts';
import { backendOf } from '../../../plugins/sites/host/labels.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';

const tools = {
  plugin: () => ({ tryOut: () => Promise.resolve('tried') }),
};
const operations = allOperations({ clock: systemClock, tools } as unknown as OperationsDeps);
const rights: Right[] = ['viewer', 'operator', 'admin'];

function caller(has: Right, node = new FakeNode(['h1'])) {
  const audited: AuditEntry[] = [];
  const bus = new Bus({
    operations,
    host: {
      askFact: async () => null,
      node: () => node,
      runtime: () => null,
      blobs: () => ({}) as never,
      remote: () => null,
    },
    mayAct: (_session, right) => rights.indexOf(right) <= rights.indexOf(has),
    audit: (entry) => audited.push(entry),
    clock: systemClock,
    log: silentLog,
  });
  const run = (name: string, params: object) => {
    const [group = '', command = ''] = name.split('/');
    const login = { ...session, expiresAtWallMs: Date.now() + 60_000 };
    return bus.run({ group, command, params }, { via: 'https', session: login });
  };
  return { run, audited };
}

test.each([
  ['lb/try', { adopted: '/etc/shadow' }, 'make haproxy read files as root'],
  ['lb/try', { sites: [{ name: 'a.test', include: 'retries 1' }] }, 'make haproxy read files'],
  ['lb/adopt', { file: '/srv/mine/haproxy.cfg' }, 'run a configuration file as root'],
  ['lb/adopt', { dryRun: true }, 'run a configuration file as root'],
  ['storage/look', { path: '/root/.ssh' }, 'list the system directory /root/.ssh'],
  ['storage/look', { path: '/mnt/pool' }, 'outside paths.allow'],
])('denies an operator %s %j and audits the attempt', async (name, params, reason) => {
  const { run, audited } = caller('operator');
  await expect(run(name, params)).rejects.toMatchObject({
    code: 'FORBIDDEN',
    message: expect.stringContaining(reason),
  });
  expect(audited).toMatchObject([{ outcome: 'FORBIDDEN' }]);
});

test('lets an admin test a file, with an audit entry, and an operator list a data directory', async () => {
  const admin = caller('admin');
  expect(await admin.run('lb/try', { adopted: '/etc/haproxy/haproxy.cfg' })).toBe('tried');
  expect(admin.audited).toMatchObject([{ command: 'try', outcome: 'ok' }]);
  const path = '/srv/trellis/test-missing';
  const contents = await caller('operator').run('storage/look', { path });
  // `diskProblem` depends on this machine's mounts.
  expect(contents).toMatchObject({ hasFiles: false, full: [] });
});

test('hides passwords in a conflict from a viewer', async () => {
  const node = new FakeNode(['h1']);
  const values = ['s3cret', 'other'].map((value) => ({
    value,
    operator: 'ada',
    session: session.id,
    hash: '',
    atWallMs: 0,
  }));
  const conflict = {
    id: 'c1',
    doc: 'env/prod',
    subject: 'service shop',
    object: 'a',
    pointer: '/env/PASSWORD',
    values,
  };
  node.conflicts = () => [conflict] as never;
  const seenBy = async (right: Right) =>
    JSON.stringify(await caller(right, node).run('conflicts/ls', {}));
  expect(await seenBy('viewer')).toMatch(/^(?!.*s3cret).*\(hidden\)/);
  expect(await seenBy('operator')).toContain('s3cret');
});

test('does not quote a rejected include in its finding', () => {
  const include = ['retries 1', 'http-request set-header Key s3cret more'];
  const site = { name: 'a.test', include } as never;
  const config = [`backend ${backendOf('a.test')}`, ...include].join('\n  ');
  const message =
    "parsing [haproxy.cfg:3] : error detected in backend 'x' while parsing rule : expects 'if' but found 's3cret'.";
  expect(blamedSite(message, config, [site])).toMatchObject({
    reason: expect.stringContaining('s3cret'),
    publicReason: 'rule 2: error detected in backend …',
  });
});

const fileWith = (secret: string): string => `
apiVersion: trellis/v1
roles: { web: {} }
services:
  shop:
    role: web
    image: shop
    command: [run, ${secret}]
    entrypoint: [${secret}]
    env: { PASSWORD: ${secret} }
    labels: { auth: ${secret} }
    ports: [{ name: http, container: 80 }]
    health: { exec: [check, ${secret}] }
    update: { before: [migrate, ${secret}] }
sites:
  shop.test: { service: shop, tls: 'off', include: 'http-request set-header Key ${secret}' }
`;

test.each([
  ['desired/export', { format: 'yaml' }],
  ['desired/export', { format: 'json' }],
  ['desired/export', { format: 'compose' }],
  ['desired/diff', { text: fileWith('guess'), source: 'shop' }],
  ['service/show', { service: 'shop' }],
  ['plan/show', { text: fileWith('guess'), source: 'shop' }],
  ['service/ls', {}],
  ['site/ls', {}],
])('hides passwords from a viewer in %s %j', async (name, params) => {
  const node = new FakeNode(['h1']);
  node.host('h1').roles = ['web'];
  const file = { text: fileWith('s3cret'), source: 'shop' };
  await runOperation(operations, 'desired/apply', file, { node });
  const answer = JSON.stringify(await caller('viewer', node).run(name, params));
  expect(answer).toContain('shop');
  expect(answer).not.toContain('s3cret');
  if (name === 'desired/export')
    expect(JSON.stringify(await caller('operator', node).run(name, params))).toContain('s3cret');
});

test('audits no text of a parameter that is not declared public', async () => {
  const { run, audited } = caller('viewer');
  const params = { role: 'web', envFile: btoa('A=b'), newParameter: 'hunter22', pin: 1234 };
  await expect(run('package/import', params)).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect(audited[0]?.params).toEqual({
    role: 'web',
    envFile: '(hidden)',
    newParameter: '(hidden)',
    pin: '(hidden)',
  });
});
