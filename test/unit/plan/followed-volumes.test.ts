/** Tests that a service which follows a storage stays with the data in its image's volumes outside that storage. */
import { describe, expect, test } from 'vitest';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Planned } from '../../../crdt/plan.ts';
import { filesNow } from '../../../daemon/exclusive/files.ts';
import type { FactEntry } from '../../../daemon/node-api.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import {
  hostBoundPlacements,
  placementsByData,
} from '../../../daemon/plan/data/data-placements.ts';
import { VolumeData } from '../../../daemon/plan/data/volume-data.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { unreplicatedVolumeProblems } from '../../../plugins/storage/hooks.ts';
import {
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

const hosts = [hostOf(0), hostOf(1)];
const one = { count: { perRole: { min: 1, max: 1 } } };

/** Data in the given volumes of the service's first instance on one host, as read back after a restart. */
function dataOn(host: string, service: Service, paths: readonly string[]): VolumeData {
  const volumes = paths.map((path) => ({ instance: `${service.name}-0`, path, hasData: true }));
  let saved: string | null = null;
  const file = {
    read: () => JSON.parse(saved ?? '{}').hosts ?? [],
    keep: (text: string) => void (saved = text),
  };
  const members = [{ id: host, node: host }] as unknown as HostView[];
  new VolumeData(file).look(members, [{ owner: host, value: { volumes } } as FactEntry<never>]);
  return new VolumeData(file);
}

describe('the lease of a replicated storage', () => {
  const storage: Storage = storageOf(0, { driver: 'sync', isExclusive: true });

  function candidates(settings: Partial<Service>, paths: readonly string[]): readonly string[] {
    const service = serviceOf(0, { ...one, follows: storage.name, ...settings });
    const inputs = inputsOf([service], hosts, { storage: [storage] });
    const [subject] = leaseSubjects(inputs).values();
    const fact = { v: 1, storage: [{ id: storage.id, epoch: 1, isInSync: true }] };
    const found = filesNow(subject!, inputs, {
      storageFacts: new Map(hosts.map(({ id }) => [id, fact as unknown as StorageFact])),
      storageEpochs: new Map(),
      storageUses: new Map(),
      kept: dataOn(hosts[0]!.id, service, paths),
    });
    return hosts.flatMap(({ id, name }) => (found?.hosts.has(id) === true ? name : []));
  }

  test('stays on the host that has data in a volume outside the mounts', () => {
    expect(candidates({}, ['/data'])).toEqual(['h0']);
    expect(candidates({ mounts: { '/conf': 'conf' } }, ['/data', '/conf'])).toEqual(['h0']);
    expect(candidates({ mounts: { '/data': 'data:ro' } }, ['/data/db'])).toEqual(['h0']);
  });

  test('can move if the volumes are empty, or the storage has replaced them', () => {
    expect(candidates({}, [])).toEqual(['h0', 'h1']);
    expect(candidates({ imageVolumes: true }, ['/data'])).toEqual(['h0', 'h1']);
    expect(candidates({ mounts: { '/data': '.' } }, ['/data', '/data/db'])).toEqual(['h0', 'h1']);
  });
});

test('an instance on shared storage waits for the host that has its volume', () => {
  const storage = storageOf(0, { driver: 'local', isShared: true, isExclusive: false });
  const service = serviceOf(0, { ...one, follows: storage.name });
  const inputs = inputsOf([service], hosts, { storage: [storage] });
  const planned = { inputs, plan: plan(inputs, sha256) } as Planned;
  const other = hosts.find(({ id }) => id !== planned.plan.placements[0]!.host)!;
  const kept = dataOn(other.id, service, ['/data']);
  const [placement] = placementsByData(planned, kept, { hosts: () => hosts, runs: () => false });
  expect(placement?.host).toBe(other.id);
  expect(hostBoundPlacements(inputs, kept)(placement!)).toBe(true);
});

test('such a volume is reported, blocks a drain, and is named when its host is lost', async () => {
  const node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) host.roles = ['db'];
  const leases = new FakeLeases(node, ['h1', 'h2']);
  const all = [...applyOperations, ...hostOperations({} as HostTools), ...serviceOperations];
  const run = (name: string, given: object) => runOperation(all, name, given, { node, leases });
  const file = (more: string): string => `apiVersion: trellis/v1
roles: { db: {} }
storage: { files: { role: db, driver: sync, exclusive: true, path: /srv/files } }
services: { pg: { role: db, image: x, follows: files, mounts: { /files: . }${more} } }`;
  await run('desired/apply', { text: file('') });
  const { name: host } = node.hosts().find(({ id }) => id === node.effectivePlacements()[0]!.host)!;
  const volume = { name: 'v', service: 'pg', instance: 'pg-0', path: '/data', isUsed: true };
  const volumes = [{ ...volume, hasData: true }];
  node.setFact(instancesTopic, host, { engine: { state: 'ok' }, instances: [], volumes });

  expect(unreplicatedVolumeProblems(node)).toMatchObject([
    {
      text: expect.stringContaining(`pg has data in /data on ${host}`),
      todo: expect.stringContaining('`imageVolumes: true`'),
    },
  ]);
  await expect(run('host/drain', { host })).rejects.toThrow('the anonymous volume /data');
  node.host(host).liveness = 'dead';
  expect(await run('service/ls', {})).toMatchObject([
    { cause: expect.stringContaining(`pg-0 is waiting for ${host}`) },
  ]);
  node.host(host).liveness = 'alive';
  await run('desired/apply', { text: file(', imageVolumes: true') });
  expect(unreplicatedVolumeProblems(node)).toEqual([]);
});
