/** Runs the real updater on models of hosts that lose power, hear each other late, and boot bad versions. */
import { expect, test } from 'vitest';
import { ClusterError } from '../../daemon/base/errors.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { systemStatus } from '../../plugins/metal/systems/status.ts';
import {
  Updater,
  type UpdateProgress,
  type UpdaterParts,
} from '../../plugins/metal/systems/updater.ts';
import { sampleVersion } from '../unit/metal/samples.ts';

type Slot = 'a' | 'b';
const trialMs = 200_000;

class Host {
  slots = { a: 1, b: 0 };
  committed: Slot = 'a';
  booted: Slot = 'a';
  next: Slot | null = null;
  deadlineMs = Infinity;
  offUntilMs = 0;
  cutOffUntilMs = 0;
  stored: UpdateProgress = { step: null };
  fact: object = {};
  updater: Updater | null = null;
  readonly heard = new Map<string, object>();
  readonly id: string;
  readonly world: World;
  plan: object | null = null;

  constructor(world: World, id: string) {
    [this.world, this.id] = [world, id];
  }

  get isConnected() {
    return this.updater !== null && this.world.nowMs >= this.cutOffUntilMs;
  }

  get node() {
    const hosts = () =>
      this.world.hosts.map(({ id, isConnected }) => ({
        id,
        node: id,
        name: id,
        liveness: isConnected && this.isConnected ? 'alive' : 'dead',
      }));
    const fact = (_: string, id: string) => ({
      value: id === this.id ? this.fact : this.heard.get(id),
    });
    return {
      self: { host: this.id },
      hosts,
      fact,
      committedPlan: () => this.plan,
      emit() {},
    } as unknown as NodeApi;
  }

  powerOff() {
    [this.updater, this.offUntilMs, this.deadlineMs] = [null, this.world.nowMs + 20_000, Infinity];
  }

  /** Performs a write, unless the power fails first. Nothing is written after that. */
  async write(change: () => unknown) {
    if (this.world.chance(0.02)) this.powerOff();
    if (this.updater === null) throw new Error('no power');
    change();
  }

  boot() {
    const { world } = this;
    [this.booted, this.deadlineMs, this.next] = [
      this.next ?? this.committed,
      this.next ? world.nowMs + trialMs : Infinity,
      null,
    ];
    expect(this.slots[this.booted], 'only complete partitions boot').toBeGreaterThan(0);
    const [{ booted, deadlineMs }, other] = [this, this.booted === 'a' ? 'b' : 'a'] as const;
    const state = {
      now: this.stored,
      save: (changes: object) =>
        this.write(() => (state.now = this.stored = { ...this.stored, ...changes })),
    };
    const partitions: UpdaterParts['partitions'] = {
      booted,
      other,
      bootId: String(world.nowMs),
      trialLeftMs: () => deadlineMs - world.nowMs,
      wouldDrop: () => true,
      write: async ({ number }) => {
        for (const value of [0, number]) await this.write(() => (this.slots[other] = value));
      },
      reboot: async (ms) => {
        await this.write(() => (this.next = ms ? other : null));
        this.powerOff();
      },
      commit: () => this.write(() => ([this.committed, this.deadlineMs] = [booted, Infinity])),
    };
    const hasQuorum = () =>
      this.isConnected && world.hosts.filter((one) => one.isConnected).length > 2;
    this.updater = new Updater({
      node: this.node,
      clock: { monotonicMs: () => world.nowMs },
      partitions,
      state,
      fetch: () => (world.fetchError ? Promise.reject(world.fetchError) : Promise.resolve('')),
      readiness: {
        baseline: async () => ({}) as never,
        blocker: async () => (hasQuorum() ? null : 'no quorum'),
        regression: async () =>
          hasQuorum() && this.slots[booted] !== world.bad ? null : 'unhealthy',
        remaining: () => null,
        dataPaths: () => world.paths,
      },
      report: (step) => (this.fact = { system: { booted, a: null, b: null, step } }),
    });
  }
}

class World {
  nowMs = 1;
  seed = 0;
  faults = 0;
  bad = 0;
  fetchError: Error | null = null;
  paths: string[] = [];
  plan: object | null = null;
  readonly hosts = ['h1', 'h2', 'h3', 'h4', 'h5'].map((id) => new Host(this, id));

  chance(share: number) {
    return (hash32(`roll ${this.seed++}`) >>> 0) % 10_000 < share * this.faults * 10_000;
  }

  request(number: number, hosts = this.hosts) {
    const update = {
      atMs: this.nowMs,
      version: sampleVersion(number),
      trialMs,
      isNow: false,
      hosts: hosts.map(({ id }) => ({ id, boot: '' })),
    };
    this.plan = { isAccepted: true, inputs: { systems: [{ update: JSON.stringify(update) }] } };
  }

  async run(seconds: number) {
    for (const endMs = this.nowMs + seconds * 1_000; this.nowMs < endMs; this.nowMs += 2_000) {
      const online = this.hosts.filter((one) => one.isConnected);
      for (const host of online) {
        host.plan = this.plan;
        for (const { id, fact } of online) host.heard.set(id, fact);
      }
      for (const host of this.hosts) {
        if (this.nowMs > host.deadlineMs || this.chance(0.001)) host.powerOff();
        if (this.chance(0.002)) host.cutOffUntilMs = this.nowMs + 60_000;
        if (host.updater === null && this.nowMs >= host.offUntilMs) host.boot();
        await host.updater
          ?.step(online.includes(host))
          .catch((error: Error) => expect(error.message).toBe('no power'));
      }
      expect(this.hosts.filter((one) => one.next || one.deadlineMs < Infinity).length).toBeLessThan(
        2,
      );
    }
    return {
      ...systemStatus(this.hosts[0]!.node),
      versions: this.hosts.map((one) => one.slots[one.committed]),
    };
  }
}

test.each(Array.from({ length: 30 }, (_, seed) => seed))(
  'one host at a time is on trial, even if the request is replaced (seed %i)',
  async (seed) => {
    const world = Object.assign(new World(), { seed: seed * 1e6, faults: 1 });
    world.request(2);
    await world.run(100 + 8 * seed);
    world.request(3, world.hosts.toReversed());
    await world.run(500);
    world.faults = 0;
    world.request(3);
    expect(await world.run(1_000)).toMatchObject({ state: 'done', versions: [3, 3, 3, 3, 3] });
  },
);

test('a bad version rolls back on the first host, and reaches no other', async () => {
  const world = Object.assign(new World(), { bad: 2 });
  world.request(2);
  expect(await world.run(600)).toMatchObject({
    summary: expect.stringContaining('h1 rolled back: unhealthy'),
    versions: [1, 1, 1, 1, 1],
  });
  expect(world.hosts.map(({ slots }) => slots.b)).toEqual([2, 0, 0, 0, 0]);
});

test.each([
  ['BLOB_UNAVAILABLE', 2],
  ['DISK_FULL', 1],
] as const)(
  'after a download has failed with %s for a minute, the hosts run version %i',
  async (code, version) => {
    const world = new World();
    world.fetchError = new ClusterError(code, { hash: 'a', dir: '/', reason: 'full' });
    world.request(2);
    await world.run(60);
    world.fetchError = null;
    expect((await world.run(1_000)).versions).toEqual(Array(5).fill(version));
  },
);

test('the update waits for a host that never returns', async () => {
  const world = new World();
  world.request(2);
  await world.run(24);
  world.hosts[0]!.offUntilMs = Infinity;
  expect(await world.run(600)).toMatchObject({ state: 'running', versions: [1, 1, 1, 1, 1] });
});

test("an update that would drop a service's data writes nothing", async () => {
  const world = Object.assign(new World(), { paths: ['/data/pg'] });
  world.request(2);
  expect((await world.run(60)).summary).toContain('would drop /data/pg');
  expect(world.hosts.map(({ slots }) => slots.b)).toEqual([0, 0, 0, 0, 0]);
});
