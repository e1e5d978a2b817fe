/** The read commands that the test for leaked secrets calls. */
import type { TestCluster } from './cluster.ts';
import type { Params } from '../../daemon/commands/client.ts';

// Previews of these would overwrite the marked variables, and so might quote them.
const file = {
  text: 'apiVersion: trellis/v1\nservices: { app: { role: web, image: demo/app:1, count: 1 } }',
  source: 'file',
  prune: true,
};
const change = 'apiVersion: trellis/v1\nchange: v3\nfields: { services/app/env/MODE: [a, b] }';
const promotion = { text: change, fileName: 'v3.yaml', dryRun: true };

/** The parameters of the read commands that need some, or that show more with them. */
export async function readParams(
  cluster: TestCluster,
  inviteId: string,
): Promise<Record<string, readonly Params[]>> {
  const names = async (call: string, param: string): Promise<Params[]> =>
    (await cluster.ask<{ name: string }[]>(0, call)).map(({ name }) => ({ [param]: name }));
  const services = await names('service/ls', 'service');
  const { runs } = await cluster.ask<{ runs: { number: number }[] }>(0, 'job/history', {
    job: 'nightly',
  });
  const versions = await cluster.ask<{ version: string }[]>(0, 'project/versions', {
    project: 'shop',
  });
  return {
    'account/target': [{ host: 'h1' }],
    'audit/ls': [{ max: 1_000 }, { strangers: true }],
    'audit/seen': [{ node: (await cluster.ask<{ node: string }>(0, 'host/show')).node }],
    'change/show': [{}, { name: 'v2' }],
    'cluster/map': [{ all: true }, { all: true, format: 'svg' }],
    'cluster/moment': [{ at: new Date().toISOString(), max: 1_000 }],
    'cluster/promote': [promotion, { ...promotion, take: ['services/app/env/MODE'] }],
    'config/get': [{ name: 'color' }, { name: 'smtp' }],
    'desired/diff': [file],
    'desired/export': [
      {},
      { format: 'json' },
      { format: 'compose', source: 'shop' },
      { format: 'compose', source: 'share' },
    ],
    'env/diff': [{ first: 'prod', second: 'staging' }],
    'events/ls': [{ max: 1_000 }],
    'file/show': [{ name: 'settings' }, { name: 'settings', host: 'h1' }],
    'history/ls': [{ values: true, max: 500 }],
    'host/wait': [{ host: 'h1', timeoutMs: 3_000 }],
    'hw/show': [{ id: 'none' }],
    'instance/ends': [{ fromMs: 0, untilMs: Date.now() }],
    'instance/logs': [{ instance: 'app-0' }],
    'invite/watch': [{ id: inviteId }],
    'job/history': [{ job: 'nightly' }],
    'job/wait': [{ job: 'nightly', number: runs[0]?.number, timeoutMs: 3_000 }],
    'lease/show': await names('lease/ls', 'name'),
    'log/read': [{ request: { kind: 'owners' } }],
    'log/search': [{ tail: 10_000 }],
    'plan/show': [{}, file, { ...file, overwrite: true }],
    'project/deployments': [{ project: 'shop' }],
    'project/ground': [{ project: 'shop' }],
    'project/host-dirs': [{ project: 'shop' }],
    'project/show': [{ project: 'shop' }],
    'project/template-of': [{ project: 'shop' }],
    'project/variables': [{ source: 'shop' }],
    'project/versions': versions.map(({ version }) => ({ project: 'shop', version })),
    'role/show': [{ role: 'web' }],
    'service/load': services,
    'service/logs': services.map((one) => ({ ...one, text: true })),
    'service/show': services,
    'site/show': [{ site: 'blog.test' }],
    'storage/measure': [{ name: 'none', path: '/srv/none' }],
    'storage/snapshots': [{ name: 'none' }],
  };
}

/** The read commands for which this cluster has no object. They are called, but may fail. */
export const readsWithoutObject = [
  'hw/show',
  'invite/watch',
  'storage/measure',
  'storage/snapshots',
  'system/diff',
  'system/show',
];
