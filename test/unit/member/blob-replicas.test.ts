/** Tests which hosts keep replicas of the blobs that services need, and that they fetch them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Hash, HostId } from '../../../crdt/ids.ts';
import type { Liveness } from '../../../crdt/model.ts';
import {
  fetchReplicas,
  replicaHostsOf,
  neededBlobs,
  keepBlobReplicas,
} from '../../../daemon/member/blob-replicas.ts';
import type { BlobReplicasOptions } from '../../../daemon/member/blob-replicas.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { Timers } from '../../../plugins/timers.ts';

const blob = (digit: string): Hash => digit.repeat(64) as Hash;
const host = (id: string, liveness: Liveness = 'alive') => ({
  id: id as HostId,
  liveness,
  env: 'prod',
  roles: id === 'remote' ? ['dr'] : [],
});

test('all hosts pick the same two replica hosts for a blob, and replace one only when it dies', () => {
  const hosts = ['a', 'b', 'c', 'd', 'e'].map((id) => host(id));
  for (const one of ['1', '2', '3'].map(blob)) {
    const keepers = replicaHostsOf(one, hosts);
    expect(new Set(keepers).size).toBe(2);
    expect(replicaHostsOf(one, hosts.toReversed())).toEqual(keepers);
    const [dead, left] = keepers;
    const after = hosts.map((each) => (each.id === dead ? host(each.id, 'dead') : each));
    const next = replicaHostsOf(one, after);
    expect(next).toHaveLength(2);
    expect(next).toContain(left);
    expect(next).not.toContain(dead);
  }
  expect(replicaHostsOf(blob('1'), [host('a'), host('b', 'suspect')])).toEqual(['a']);
});

test('a recovery host counts as one of the two replica hosts only if there is no other', () => {
  const hosts = ['remote', 'a', 'b'].map((id) => host(id));
  for (const digit of '0123456789')
    expect(replicaHostsOf(blob(digit), hosts).toSorted()).toEqual(['a', 'b']);
  expect(replicaHostsOf(blob('1'), hosts.slice(0, 2))).toEqual(['a', 'remote']);
});

test('images and files of previous versions are kept for rollbacks', () => {
  const entry = (digit: string) => ({
    reference: 'i:1',
    manifest: blob(digit),
    imageId: '',
    sizeBytes: 1,
  });
  const service = serviceOf(0, { image: 'i:1' });
  const former = serviceOf(0, { image: 'i:1', carries: { '/etc/app': blob('3') } });
  const changes = [{ service: service.id, number: 1, former, formerImage: entry('2') }];
  const inputs = { services: [service], images: [entry('1')], changes };
  expect(neededBlobs(inputs)).toEqual(['1', '2', '3'].map(blob));
  expect(neededBlobs(inputs, ['other'])).toEqual([]);
});

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-copies-'));
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test.each(['a', 'remote'])('host %s fetches each blob of an image exactly once', async (self) => {
  const here = new Set<Hash>();
  const fetched: Hash[] = [];
  const [manifest, config, layer] = [blob('a'), blob('b'), blob('c')];
  const ref = (hash: Hash) => ({ hash, sizeBytes: 1 });
  writeFileSync(join(dir, manifest), encodeManifest({ config: ref(config), layers: [ref(layer)] }));
  writeFileSync(join(dir, config), '{}');
  writeFileSync(join(dir, layer), 'x');
  let isReachable = false;
  const quiet = (): void => undefined;
  const options = {
    node: {
      self: { host: self },
      hosts: () => [host('a'), host('b'), host('remote')],
      committedPlan: () => ({
        inputs: {
          services: [{ name: 'site', image: 'demo/site:1' }],
          images: [
            { reference: 'demo/site:1', manifest },
            { reference: 'demo/other:1', manifest: blob('f') },
          ],
        },
      }),
    },
    blobs: {
      has: (hash: Hash) => here.has(hash),
      path: (hash: Hash) => (here.has(hash) ? join(dir, hash) : null),
      fetch: (hash: Hash) => {
        if (!isReachable) return Promise.reject(new Error('no host has the blob'));
        fetched.push(hash);
        here.add(hash);
        return Promise.resolve(join(dir, hash));
      },
    },
    log: { info: quiet },
  } as unknown as BlobReplicasOptions;
  await fetchReplicas(options, new AbortController().signal);
  isReachable = true;
  await fetchReplicas(options, new AbortController().signal);
  await fetchReplicas(options, new AbortController().signal);
  expect(fetched).toEqual([manifest, config, layer]);
});

test('hosts scan for missing replicas soon after each new plan, and rarely otherwise', async () => {
  let nowMs = 0;
  let plan = 'first';
  let scans = 0;
  let pass = (): void => undefined;
  const options = {
    node: {
      self: { host: 'a' },
      hosts: () => {
        scans += 1;
        return [];
      },
      committedPlan: () => ({ pointerHash: plan, inputs: { services: [], images: [] } }),
    },
    clock: {
      monotonicMs: () => nowMs,
      setTimer: (delayMs: number, fire: () => void) => {
        pass = () => {
          nowMs += delayMs;
          fire();
        };
        return { cancel: () => undefined };
      },
    },
  } as unknown as BlobReplicasOptions;
  const scansWithin = async (ms: number): Promise<number> => {
    const [untilMs, before] = [nowMs + ms, scans];
    while (nowMs < untilMs) {
      pass();
      await new Promise((resolve) => setImmediate(resolve));
    }
    return scans - before;
  };
  const timers = new Timers(options.clock);
  keepBlobReplicas(options, timers);
  expect(await scansWithin(2_000)).toBe(1);
  expect(await scansWithin(10_000)).toBe(0);
  plan = 'second';
  expect(await scansWithin(2_000)).toBe(1);
  expect(await scansWithin(60_000)).toBe(4);
  timers.stop();
});
