import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { Storage, Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { adviceToLimitCopies } from '../../../daemon/plan/replicas/advice.ts';
import {
  planReplicaHosts,
  withRequestedCopy,
} from '../../../daemon/plan/replicas/replica-planning.ts';
import type { CopyReport } from '../../../daemon/plan/replicas/replica-reports.ts';
import {
  hostId,
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';
import { copyWarnings } from '../../../daemon/plan/replicas/copy-warnings.ts';
import { adviceToRemoveHost } from '../../../daemon/plan/explain/advice.ts';
import { secretsOfHost } from '../../../daemon/plan/files/host-secrets.ts';

const range = (length: number) => Array.from({ length }, (_, index) => index);
const gib = 2 ** 30;
const empty: CopyReport = {
  isPrimary: false,
  isComplete: false,
  isReady: false,
  hasFiles: false,
  hasFailed: false,
  isDiskFull: false,
};
const ready = { ...empty, isComplete: true, isReady: true, hasFiles: true };

/** Plans repeatedly for hosts whose sites are letters. `finish` completes all copies. */
class World {
  hosts: PlanHost[];
  readonly storage: Storage[];
  committed: PlanInputs | undefined;
  readonly lost = new Set<HostId>();
  readonly free = new Map<HostId, number>();
  readonly holders = new Map<string, HostId>();
  readonly complete = new Set<string>();
  bytes = 1_000;

  constructor(sites: string, projects = 1, more: Partial<Storage> = {}) {
    this.hosts = sites.split('').map((dc, n) => hostOf(n, { meta: { dc } }));
    this.storage = range(projects).map((n) =>
      storageOf(n, { driver: 'sync', source: `d${n}`, ...more }),
    );
  }

  inputs(): PlanInputs {
    const services = this.storage.map(({ name }, n) => serviceOf(n, { follows: name }));
    return inputsOf(
      services,
      this.hosts.toSorted((a, b) => a.id.localeCompare(b.id)),
      { storage: this.storage },
    );
  }

  plan(): this {
    const inputs = this.inputs();
    const replicaHosts = planReplicaHosts({
      inputs,
      committed: this.committed,
      isLost: (host) => this.lost.has(host),
      compute: (given) => plan(given, sha256),
      reports: {
        freeBytes: (host) => this.free.get(host) ?? 100 * gib,
        of: ({ id }) => {
          const holder = this.holders.get(id) ?? null;
          const reportOf = (host: HostId) => ({
            ...(this.complete.has(id + host) ? ready : empty),
            isPrimary: host === holder,
          });
          const copies = new Map(this.listed(id).map((host) => [host, reportOf(host)]));
          return { holder, copies, current: [], kept: [], bytes: this.bytes };
        },
      },
    });
    this.committed = { ...inputs, replicaHosts };
    return this;
  }

  finish(): this {
    for (const { id } of this.storage) {
      const alive = this.listed(id).filter((host) => !this.lost.has(host));
      if (!alive.includes(this.holders.get(id)!)) this.holders.set(id, alive[0]!);
      for (const host of alive) this.complete.add(id + host);
    }
    return this;
  }

  settle(): this {
    return this.plan().finish().plan().finish().plan();
  }

  listed(id = this.storage[0]!.id): readonly HostId[] {
    return this.committed?.replicaHosts?.[id]?.hosts ?? [];
  }

  sites(): string {
    const all = this.hosts.filter(({ id }) => this.listed().includes(id) && !this.lost.has(id));
    return all.map(({ meta }) => meta['dc']).join('');
  }

  standby(): HostId {
    return this.listed().find((host) => host !== this.holders.get(this.storage[0]!.id))!;
  }

  change(host: HostId, changes: Partial<PlanHost>): this {
    this.hosts = this.hosts.map((one) => (one.id === host ? { ...one, ...changes } : one));
    return this;
  }

  lose(host: HostId): this {
    this.lost.add(host);
    return this.change(host, { isAlive: false });
  }

  lacks(): unknown[] {
    return Object.values(this.committed!.replicaHosts!).map(({ lacks }) => lacks);
  }
}

describe('the choice of standbys', () => {
  test('takes one host of each site, even if others have more space', () => {
    const world = new World('aaaabc');
    for (const n of [4, 5]) world.free.set(hostId(n), 2 * gib);
    expect(world.settle().sites()).toBe('abc');
  });

  test('follows the free space within a site', () => {
    const world = new World('aaaaaa', 60);
    world.free.set(hostId(0), 10 * gib);
    world.settle();
    const onFirst = world.storage.filter(({ id }) => world.listed(id).includes(hostId(0)));
    expect(onFirst.length).toBeLessThan(20);
  });

  test('changes nothing when a host joins a site that has a copy, or is briefly dead', () => {
    const world = new World('abca').settle();
    const before = world.listed();
    world.hosts.push(hostOf(9, { meta: { dc: 'b' } }));
    expect(world.change(world.standby(), { isAlive: false }).settle().listed()).toEqual(before);
  });

  test('leaves every copy of a project that an earlier plan had, and advises a number', () => {
    const world = new World('aaaaa');
    world.committed = world.inputs();
    expect(world.settle().committed!.replicaHosts).toEqual({});
    expect(adviceToLimitCopies(world.committed!, 9)?.text).toContain('copies: 2');
    expect(adviceToLimitCopies(new World('aaaaa').settle().committed!, 9)).toBeNull();
  });

  test('spreads 500 projects over 100 hosts, and replaces only the copies of a lost host', () => {
    const world = new World('abc'.repeat(34).slice(0, 100), 500).settle();
    const copies = () =>
      new Set(
        world.storage.flatMap(({ id }) =>
          world.listed(id).flatMap((host) => (world.lost.has(host) ? [] : `${host} ${id}`)),
        ),
      );
    const before = copies();
    world.lose(hostId(7)).settle();
    const after = copies();
    for (const all of [before, after]) {
      const counts = (part: number) =>
        [...Map.groupBy(all, (one) => one.split(' ')[part]).values()].map(({ length }) => length);
      expect(counts(1)).toEqual(range(500).map(() => 3));
      expect(Math.max(...counts(0))).toBeLessThanOrEqual(1.5 * 15);
    }
    expect([...before.difference(after)].filter((one) => !one.startsWith(hostId(7)))).toEqual([]);
  });
});

describe('replacing a standby', () => {
  test('keeps a drained one until the new copy is ready', () => {
    const world = new World('aaaa').settle();
    const drained = world.standby();
    expect(world.change(drained, { isDrained: true }).plan().plan().listed()).toHaveLength(4);
    expect(world.finish().plan().listed()).toHaveLength(3);
    expect(world.listed()).not.toContain(drained);
  });

  test('removes no copy while the primary is dead', () => {
    const world = new World('aaaaa').settle();
    world.change(world.standby(), { isDrained: true }).plan().finish();
    const before = world.listed();
    world.change([...world.holders.values()][0]!, { isAlive: false });
    expect(world.plan().listed()).toEqual(before);
  });

  test('reports that no host has room, and adds the copy once one has', () => {
    const world = new World('aaaa').settle();
    const spare = world.hosts.find(({ id }) => !world.listed().includes(id))!.id;
    world.free.set(spare, 10);
    expect(world.lose(world.standby()).plan().lacks()).toEqual(['room']);
    expect(world.listed()).not.toContain(spare);
    world.free.clear();
    expect(world.plan().listed()).toContain(spare);
    expect(world.lacks()).toEqual([undefined]);
  });

  test('sends a host two large copies at a time', () => {
    const world = new World('aaa', 5).settle();
    world.committed = {
      ...world.committed!,
      replicaHosts: Object.fromEntries(
        world.storage.map(({ id }) => [id, { hosts: range(3).map(hostId) }]),
      ),
    };
    world.finish().bytes = 2 * gib;
    world.hosts.push(hostOf(3, { meta: { dc: 'b' } }));
    const waiting = () => world.lacks().filter((one) => one === 'turn').length;
    world.plan().plan();
    expect(waiting()).toBe(3);
    world.finish().plan();
    expect(waiting()).toBe(1);
  });

  test('keeps the target of a move, and drops another standby after the move', () => {
    const world = new World('aaaaa').settle();
    const { id } = world.storage[0]!;
    const target = world.hosts.find((host) => !world.listed().includes(host.id))!.id;
    world.committed = withRequestedCopy(world.committed!, id, target);
    expect(world.settle().listed()).toContain(target);
    world.holders.set(id, target);
    expect(world.settle().committed!.replicaHosts![id]).toEqual({
      hosts: expect.arrayContaining([target]),
    });
    expect(world.listed()).toHaveLength(3);
  });
});

test('a move within a site keeps the only standby in another site', () => {
  const world = new World('aab', 1, { standbys: 1 }).settle();
  const { id } = world.storage[0]!;
  const [primary, target] = [0, 1]
    .map(hostId)
    .toSorted((one) => (world.listed().includes(one) ? -1 : 1));
  world.holders.set(id, primary!);
  world.committed = withRequestedCopy(world.committed!, id, target!);
  expect(world.settle().sites()).toBe('aab');
});

test('warns before a lower number of standbys removes replicas', () => {
  const world = new World('aaaaa', 1, { standbys: 'all' }).settle();
  const warningsFor = (changes: Partial<Storage>) =>
    copyWarnings(
      { ...world.committed!, storage: [{ ...world.storage[0]!, ...changes }] },
      world.committed!,
    );
  expect(warningsFor({ standbys: 1 })).toEqual([
    expect.stringMatching(/keeps 1 of its 4 standbys: .* delete/),
  ]);
  expect(warningsFor({ driver: 'local' })).toEqual([expect.stringContaining('quarantine')]);
  expect(warningsFor({ standbys: 4 })).toEqual([]);
  expect(warningsFor({ standbys: 5 })).toEqual([expect.stringContaining('until 6 hosts')]);
});

test('names the copies that a drain or a removal replaces, and sites that differ only in case', () => {
  const world = new World('aaaaa').settle();
  const before = world.committed!;
  const warningsFor = (id: HostId, change: Partial<PlanHost> | null) => {
    const changed = (host: PlanHost) => (change === null ? [] : { ...host, ...change });
    const hosts = before.hosts.flatMap((host) => (host.id === id ? changed(host) : host));
    return copyWarnings({ ...before, hosts }, before);
  };
  const spare = before.hosts.find(({ id }) => !world.listed().includes(id))!.id;
  for (const change of [{ isDrained: true }, { roles: [] }, null]) {
    expect(warningsFor(world.standby(), change)).toEqual([expect.stringContaining('is copied')]);
    expect(warningsFor(spare, change)).toEqual([]);
  }
  expect(warningsFor(spare, { meta: { dc: 'A' } })).toEqual([expect.stringContaining('A and a')]);
});

test('does not advise removing a standby', () => {
  const world = new World('aaaaa').settle();
  const makePlan = (inputs: PlanInputs) => plan(inputs, sha256);
  const now = { inputs: world.committed!, plan: makePlan(world.committed!) };
  const spare = world.hosts.filter((host) => adviceToRemoveHost(now, host, makePlan) !== null);
  expect(spare.map(({ id }) => id).toSorted()).toEqual(
    world.hosts
      .map(({ id }) => id)
      .filter((id) => !world.listed().includes(id))
      .toSorted(),
  );
});

test('gives the secrets of a project only to the hosts that have a copy', () => {
  const world = new World('aaaaa').settle();
  const given = { secrets: [{ name: 'password', version: 'a' }] } as unknown as Service['given'];
  const services = world.committed!.services.map((service) => ({ ...service, given: given! }));
  const inputs = { ...world.committed!, services };
  const receivers = inputs.hosts.filter(({ id }) => secretsOfHost(inputs, id).length > 0);
  expect(receivers.map(({ id }) => id)).toEqual(world.listed());
});
