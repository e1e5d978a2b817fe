import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { namesOperations } from '../../../plugins/names/daemon.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';

const manifest = 'a'.repeat(64) as Hash;
const config = 'b'.repeat(64) as Hash;
let dir: string;

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-image-ports-'));
  const ports = { '5432/tcp': {}, '9000/udp': {} };
  writeFileSync(join(dir, config), JSON.stringify({ config: { ExposedPorts: ports } }));
  writeFileSync(
    join(dir, manifest),
    encodeManifest({ config: { hash: config, sizeBytes: 1 }, layers: [] }),
  );
});
afterAll(() => rmSync(dir, { recursive: true }));

const text = `
apiVersion: trellis/v1
roles: { web: {} }
services:
  db: { role: web, image: demo/db:1, ports: [{ name: metrics, container: 9000, protocol: udp }] }
`;

test("records an image's exposed ports once, assigns cluster ports, and lists them in names show", async () => {
  const node = new FakeNode(['h1', 'h2']);
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const pushed = { manifest, imageId: 'sha256:1', sizeBytes: 5, platform: null, layers: [] };
  const options = {
    node,
    runtime: {
      localImageId: () => Promise.resolve('sha256:1'),
      pushImage: (reference: string) => Promise.resolve({ reference, ...pushed }),
    },
    blobs: { path: (hash: Hash) => join(dir, hash) },
  };
  const apply = () =>
    runOperation(applyOperations, 'desired/apply', { text }, options) as Promise<ApplyAnswer>;
  await apply();
  const shown = () => runOperation(namesOperations, 'names/show', {}, { node });
  const address = expect.stringMatching(/^169\.254\.\d+\.\d+$/) as string;
  const expected = [
    { service: 'db', port: 'metrics', container: 9000, protocol: 'udp', ownAddress: address },
    { service: 'db', port: 'p5432', container: 5432, protocol: 'tcp', ownAddress: address },
  ];
  expect(await shown()).toMatchObject(expected);
  // The cluster ports must be in the plan, because hosts use them to forward traffic to each other.
  expect(node.committed?.inputs.numbers.map(([key]) => key)).toEqual(['db/metrics', 'db/p5432']);
  expect((await apply()).changed).toBe(0);

  // Delete the recorded ports, to simulate a document written by an older release.
  const entry = { object: 'settings', pointer: '/exposed/demo~1db:1', value: null } as const;
  node.doc.edit(session.id, 'as it was', [entry]);
  expect(await shown()).toMatchObject(expected.slice(0, 1));
  await apply();
  expect(await shown()).toMatchObject(expected);
});
