import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { projectOperations } from '../../../daemon/operations/projects/project.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const manifest = 'a'.repeat(64) as Hash;
const config = 'b'.repeat(64) as Hash;
let dir: string;

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-image-checks-'));
  const check = { Test: ['CMD-SHELL', 'true'] };
  writeFileSync(join(dir, config), JSON.stringify({ config: { Healthcheck: check, User: 'app' } }));
  writeFileSync(
    join(dir, manifest),
    encodeManifest({ config: { hash: config, sizeBytes: 1 }, layers: [] }),
  );
});
afterAll(() => rmSync(dir, { recursive: true }));

test('reports which project images have a built-in health check, and their users, from the cluster or the local engine', async () => {
  const node = new FakeNode(['h1']);
  node.host('h1').roles = ['web'];
  const pushed = { manifest, imageId: 'sha256:1', sizeBytes: 5, platform: null, layers: [] };
  const known: Readonly<Record<string, boolean>> = { vpn: true, plain: false };
  const options = {
    node,
    runtime: {
      localImageId: () => Promise.resolve('sha256:1'),
      pushImage: (reference: string) => Promise.resolve({ reference, ...pushed }),
      imageHealth: (image: string) => Promise.resolve(known[image] ?? null),
      imageHints: async (image: string) =>
        image === 'plain' ? { ports: [], volumes: [], labels: {} } : null,
      imagePorts: () => Promise.resolve([]),
      othersVolumes: () => Promise.resolve([]),
    },
    blobs: { path: (hash: Hash) => join(dir, hash) },
  };
  const text =
    'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { db: { role: web, image: "demo/db:1" } }';
  await runOperation(applyOperations, 'desired/apply', { text }, options);
  const ground = (more: object) =>
    runOperation(projectOperations, 'project/ground', { project: 'shop', ...more }, options);
  const checks = ['demo/db:1', 'vpn', 'plain', 'unknown'];
  expect(await ground({ checks })).toMatchObject({
    checks: { 'demo/db:1': true, vpn: true, plain: false },
    users: { 'demo/db:1': 'app', plain: '' },
  });
  expect(await ground({})).not.toHaveProperty('checks');
});
