/** Covers the list operations that no other test calls. `runOperation` checks each response against the API description. */
import { expect, test } from 'vitest';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { auditOperations } from '../../../daemon/operations/audit/audit.ts';
import type { AuditLine } from '../../../daemon/member/audit/audit-line.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { conflictsOperations } from '../../../daemon/operations/history/conflicts.ts';
import { imageOperations } from '../../../daemon/operations/images/image.ts';
import { namesOperations } from '../../../plugins/names/daemon.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { volumeOperations } from '../../../daemon/operations/images/volume.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';

const line: AuditLine = {
  v: 1,
  seq: 7,
  prev: '',
  host: 'h1',
  atWallMs: 1_000,
  group: 'role',
  command: 'add',
  via: 'https',
  operator: null,
  session: null,
  params: { roles: ['web'] },
  outcome: 'LOGIN_REQUIRED',
};
const outsider = { v: 1, atWallMs: 0, asked: 'operator login', address: '10.0.0.9' } as const;
const tools = {
  auditLines: () => [line],
  unauthenticatedLines: () => [{ ...outsider, outcome: 'LOGIN_REFUSED', count: 3 }],
} as Partial<HostTools> as HostTools;
const all = [
  ...applyOperations,
  ...auditOperations(tools, () => []),
  ...conflictsOperations,
  ...imageOperations,
  ...namesOperations,
  ...volumeOperations,
];

const file = `apiVersion: trellis/v1
roles: { web: {} }
services: { site: { role: web, image: 'demo/site:1', ports: [{ name: http, container: 80 }] } }
`;

test('audit, conflicts, images, names and volumes match the API description', async () => {
  const node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) host.roles = ['web'];
  const run = (name: string, given: object = {}): Promise<unknown> =>
    runOperation(all, name, given, {
      node,
      runtime: {
        localImageId: async () => null,
        volumes: async () =>
          [
            { name: 'v', instance: 'site-0', path: '/data', isUsed: false, bytes: 1 << 20 },
          ] as never,
      },
    });
  await run('desired/apply', { text: file });
  const image = ['0'.repeat(64), 'sha256:1', 5];
  node.doc.edit(session.id, 'x', [
    { object: 'settings', pointer: pointerOf('images', 'demo/site:1'), value: image },
  ]);
  const value = { value: 1, operator: 'ada', session: session.id, hash: 'h' as Hash, atWallMs: 0 };
  node.conflictList.push({
    id: 'abcdef012345',
    doc: 'env/prod',
    object: 'settings',
    subject: 'host h1',
    pointer: '/x',
    values: [value, { ...value, value: [1, 'a'] }],
  });
  const volume = { name: 'v', service: 'site', instance: 'site-0', path: '/data', isUsed: false };
  node.setFact('docker', 'h1', { engine: { state: 'ok' }, instances: [], volumes: [volume] });

  expect(await run('audit/ls')).toMatchObject([{ seq: 7, result: 'LOGIN_REQUIRED' }]);
  expect(await run('audit/ls', { strangers: true })).toMatchObject([{ count: 3 }]);
  expect(await run('conflicts/ls')).toMatchObject([{ values: [{ n: 1 }, { value: [1, 'a'] }] }]);
  expect(await run('image/ls')).toMatchObject([{ reference: 'demo/site:1', sizeBytes: 5 }]);
  expect(await run('names/show')).toMatchObject([{ name: 'site.prod.internal', port: 'http' }]);
  expect(await run('volume/ls')).toMatchObject([{ name: 'v', host: 'h1', isUsed: false }]);
  expect(await run('volume/rm', { names: ['v'], dryRun: true })).toMatchObject({ removed: [] });
});

test('audit shows what the daemon has recorded, and hides the input of unknown commands', async () => {
  const params = { what: `the files kept in /srv/trellis/${'shop'.repeat(20)}`, host: 'h1' };
  const lines = [
    { ...line, group: 'host', command: 'abandon-data', params },
    { ...line, group: 'join', command: 'attempt', params: { name: 'h4' } },
    { ...line, group: 'host', command: 'unknown', params: { name: 'h4' } },
  ];
  const operations = auditOperations({ ...tools, auditLines: () => lines }, () => []);
  expect(
    await runOperation(operations, 'audit/ls', {}, { node: new FakeNode(['h1']) }),
  ).toMatchObject([{ params }, { params: { name: 'h4' } }, { params: { name: '(hidden)' } }]);
});
