/** Tests that services stay with their files: the initial host of a storage, placement in the plan, and failover. */
import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Service, Storage, StorageInit } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import type { StorageFiles } from '../../../crdt/facts/storage-files.ts';
import { filesNow, newestFirst } from '../../../daemon/exclusive/files.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import type { LeaseSubject } from '../../../daemon/plan/leases/leases.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { fileOwnersOf } from '../../../daemon/plan/data/storage-files.ts';
import {
  hostId,
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';

const [h0, h1, h2] = [0, 1, 2].map(hostId) as [HostId, HostId, HostId];
const hosts = [hostOf(0), hostOf(1), hostOf(2)];
const perRole = (n: number) => ({ count: { perRole: { min: n, max: n } } });

/** Returns the hosts on which the storage may start, such as 'h0 h1', or '*' for any host, or the reason why none may. */
function initialHosts(options: {
  readonly said?: readonly [host: HostId, use: number, hasFiles: boolean][];
  readonly remembered?: number;
  readonly begin?: StorageInit;
  readonly count?: number;
  readonly awaited?: readonly PlanHost[];
}): string {
  const { said: reported, remembered = 0, begin, count = 1, awaited = [] } = options;
  const storage = storageOf(0, begin === undefined ? {} : { begin });
  const files: StorageFiles = {
    storage: storage.id,
    use: remembered,
    hosts: (reported ?? []).map(([host, use, hasFiles]) => ({ host, use, hasFiles })),
  };
  const found = fileOwnersOf({
    storage,
    files,
    hosts,
    count,
    isAwaited: (id) => awaited.some((host) => host.id === id && host.isAlive),
  });
  if (found.hosts === null) return '*';
  if (found.hosts.size === 0) return found.why;
  return hosts
    .filter(({ id }) => found.hosts?.has(id))
    .map(({ name }) => name)
    .join(' ');
}

describe('the host on which a storage starts', () => {
  test('is any host if none has files, or the only host that has files', () => {
    const none = [h0, h1, h2].map((host): [HostId, number, boolean] => [host, 0, false]);
    expect(initialHosts({ said: none })).toBe('*');
    expect(initialHosts({ said: [...none.slice(1), [h0, 0, true]] })).toBe('h0');
  });

  test('must be named by an operator if several hosts have files and none has used them', () => {
    const reported: [HostId, number, boolean][] = [
      [h0, 0, true],
      [h2, 0, true],
    ];
    expect(initialHosts({ said: reported })).toBe(
      'cannot start the service: h0 and h2 have files in /srv/d0; choose a host with `trellis storage init d0 --on HOST`',
    );
    expect(initialHosts({ said: reported, begin: { host: h2, use: 1 } })).toBe('h2');
  });

  test('is not chosen until every live host has reported its files, but dead hosts are not waited for', () => {
    const reported: [HostId, number, boolean][] = [[h0, 0, false]];
    expect(initialHosts({ said: reported, awaited: hosts })).toBe(
      'is waiting for h1 to report its files in /srv/d0',
    );
    expect(
      initialHosts({
        said: reported,
        awaited: [hosts[0] as PlanHost, hostOf(1, { isAlive: false })],
      }),
    ).toBe('*');
  });

  test('is the host that used the storage last, as long as any host remembers that use', () => {
    const reported: [HostId, number, boolean][] = [
      [h0, 3, true],
      [h1, 4, true],
      [h2, 0, true],
    ];
    expect(initialHosts({ said: reported, awaited: hosts })).toBe('h1');
    expect(initialHosts({ said: reported.slice(2), remembered: 4 })).toMatch(
      /^is not known to have the latest files .* is gone; h2 has files in \/srv\/d0: choose a host/,
    );
    const empty: typeof reported = [[h2, 0, false]];
    expect(initialHosts({ said: empty, remembered: 4 })).toMatch(
      /^does not have the files .* is gone: choose a host/,
    );
    expect(initialHosts({ said: reported, remembered: 4, begin: { host: h2, use: 5 } })).toBe('h2');
    // A later use on another host overrides the initial host that the operator named.
    expect(initialHosts({ said: [...reported, [h2, 6, true]], begin: { host: h0, use: 5 } })).toBe(
      'h2',
    );
  });

  test('can be any host with files if each instance has its own files', () => {
    const reported: [HostId, number, boolean][] = [
      [h0, 1, true],
      [h1, 1, true],
    ];
    expect(initialHosts({ said: reported, count: 2 })).toBe('h0 h1');
    expect(initialHosts({ said: reported })).toMatch(/h0 and h1 have each used their own files/);
  });
});

describe('a plan', () => {
  const storage = storageOf(0, { isExclusive: false });
  const db = serviceOf(0, { ...perRole(1), follows: 'd0' });
  const files = (...reported: readonly [HostId, number][]): Partial<PlanInputs> => {
    const on = reported.map(([host, use]) => ({ host, use, hasFiles: true }));
    return { files: [{ storage: storage.id, use: 0, hosts: on }] };
  };
  const planned = (on: readonly PlanHost[], more: Partial<PlanInputs> = {}, service = db) => {
    const result = plan(inputsOf([service], on, { storage: [storage], ...more }), sha256);
    const nameOf = (id: HostId): string | undefined => on.find((host) => host.id === id)?.name;
    const reasons = result.unplaceable.flatMap(({ perHost }) => perHost);
    return {
      ...result,
      places: result.placements.map(({ host }) => nameOf(host)),
      reasons: reasons.map(({ host, reason }) => `${host} ${reason}`),
    };
  };

  test('places a new service on the host that has its files', () => {
    for (const [host, name] of [
      [h0, 'h0'],
      [h1, 'h1'],
      [h2, 'h2'],
    ] as const)
      expect(planned(hosts, files([host, 0])).places).toEqual([name]);
  });

  test('keeps a service with its files during a drain, and explains why', () => {
    const before = planned(hosts, files([h1, 1]));
    const on = hosts.map((host) => ({ ...host, isDrained: host.id === h1 }));
    const after = planned(on, { ...files([h1, 1]), previous: before.placements });
    expect(after.places).toEqual(['h1']);
    expect(after.warnings).toEqual([
      's0 stays on h1 although the host is drained: its files are on that host (storage d0 is local)',
      's0: only h1 has the files (/srv/d0); no other host can take over if it fails',
    ]);
  });

  test('never starts a service elsewhere automatically when its host loses the role or is removed', () => {
    const before = planned(hosts, files([h1, 1]));
    const without = hosts.map((host) => (host.id === h1 ? { ...host, roles: [] } : host));
    const after = planned(without, { ...files([h1, 1]), previous: before.placements });
    expect([after.places, after.reasons]).toEqual([
      [],
      [
        'h0 does not have the files of d0: they are on h1',
        'h2 does not have the files of d0: they are on h1',
        'h1 has no role web',
      ],
    ]);
    const left = { files: [{ storage: storage.id, use: 1, hosts: [] }] };
    const gone = planned([hostOf(0), hostOf(2)], { ...left, previous: before.placements });
    expect(gone.places).toEqual([]);
    expect(gone.reasons[0]).toMatch(/`trellis storage init d0 --on HOST`/);
    const named = storageOf(0, { isExclusive: false, begin: { host: h2, use: 2 } });
    expect(planned([hostOf(0), hostOf(2)], { ...left, storage: [named] }).places).toEqual(['h2']);
  });

  test('places two instances on the same files only if that is requested', () => {
    const two = serviceOf(0, { ...perRole(2), follows: 'd0' });
    const one = planned([hostOf(0)], {}, two);
    expect([one.places, one.reasons]).toEqual([
      ['h0'],
      ['h0 already runs an instance of s0, and a second one would use the same storage directory'],
    ]);
    const asked = { perRole: { min: 2, max: 2 }, perHost: { min: 0, max: 2 } };
    const many = serviceOf(0, { count: asked, follows: 'd0' });
    expect(planned([hostOf(0)], {}, many).places).toEqual(['h0', 'h0']);
    // Two instances that already shared a host keep running.
    const before = planned([hostOf(0)], {}, many).placements;
    expect(planned([hostOf(0)], { previous: before }, two).places).toEqual(['h0', 'h0']);
  });

  test('moves a service that follows shared storage', () => {
    const shared = { storage: [storageOf(0, { isExclusive: false, isShared: true })] };
    const before = planned(hosts, { ...shared, ...files([h1, 1]) });
    const from = before.placements[0]?.host;
    const on = hosts.map((host) => ({ ...host, isDrained: host.id === from }));
    const after = planned(on, { ...shared, ...files([h1, 1]), previous: before.placements });
    expect(after.placements[0]?.host).not.toBe(from);
  });

  test('keeps an exclusive service with its files, including after a forced lease move', () => {
    const exclusive = { storage: [storageOf(0)] };
    const before = planned(hosts, { ...exclusive, ...files([h1, 1]) });
    expect(before.places).toEqual(['h1']);
    const forced = { ...exclusive, ...files([h1, 1], [h2, 2]), previous: before.placements };
    expect(planned(hosts, forced).places).toEqual(['h2']);
  });
});

describe('under a lease', () => {
  const subjectOf = (
    storage: Storage,
    services: readonly Service[],
  ): { subject: LeaseSubject; inputs: PlanInputs } => {
    const inputs = inputsOf(services, hosts, { storage: [storage] });
    const [subject] = leaseSubjects(inputs).values();
    if (subject === undefined) throw new Error('no lease');
    return { subject, inputs };
  };
  const facts = (storage: Storage, rows: readonly object[]): ReadonlyMap<HostId, StorageFact> =>
    new Map(
      rows.map((row, n) => [
        hostId(n),
        {
          v: 1,
          storage: [{ id: storage.id, epoch: 0, version: 0, ...row }],
        } as unknown as StorageFact,
      ]),
    );
  const now = (storage: Storage, services: readonly Service[], rows: readonly object[]) => {
    const { subject, inputs } = subjectOf(storage, services);
    const storageFacts = facts(storage, rows);
    const found = filesNow(subject, inputs, {
      storageFacts,
      storageEpochs: new Map(),
      storageUses: new Map(),
    });
    return found === null ? null : [...found.hosts];
  };
  const [empty, full] = [
    { use: 0, hasFiles: false },
    { use: 0, hasFiles: true },
  ];

  test('an exclusive service stays with its storage, whether or not the storage is exclusive', () => {
    const services = [serviceOf(0, { isExclusive: true, follows: 'd0' })];
    for (const isExclusive of [true, false]) {
      const storage = storageOf(0, { isExclusive });
      expect(now(storage, services, [empty, { use: 2, hasFiles: true }, full])).toEqual([h1]);
      expect(now(storage, services, [empty, empty, full])).toEqual([h2]);
      expect(now(storage, services, [empty, empty, empty])).toBeNull();
      expect(now(storage, services, [empty, full, full])).toEqual([]);
    }
    expect(now(storageOf(0, { isShared: true }), services, [full])).toBeNull();
  });

  test('replicated storage starts where its files are, and later prefers the highest epoch', () => {
    const storage = storageOf(0, { driver: 'sync' });
    expect(now(storage, [], [empty, { use: 1, hasFiles: true }, full])).toEqual([h1]);
    const copies = [
      { ...full, epoch: 2, isInSync: true },
      { ...full, epoch: 2, isInSync: true },
      { use: 9, hasFiles: true, epoch: 1, isInSync: true },
    ];
    expect(now(storage, [], copies)).toEqual([h0, h1]);
  });

  test('the newest replica takes over, and the placement policy only breaks ties', () => {
    const storage = storageOf(0, { driver: 'sync' });
    const { subject, inputs } = subjectOf(storage, []);
    const order = (...versions: readonly number[]) =>
      newestFirst([h0, h1, h2], subject, inputs, {
        storageFacts: facts(
          storage,
          versions.map((version) => ({ epoch: 2, version })),
        ),
      });
    expect(order(7, 9, 8)).toEqual([h1, h2, h0]);
    expect(order(8, 8, 8)).toEqual([h0, h1, h2]);
  });
});
