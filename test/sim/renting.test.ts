/** Runs the real pool against a model of the cluster and an unreliable provider. */
import { describe, expect, test } from 'vitest';
import { hash32 } from '../../crdt/hash32.ts';
import type { RentingStatus } from '../../plugins/capacity/answers.ts';
import {
  RejectedRequest,
  type Machine,
  type ProviderClient,
} from '../../plugins/capacity/providers/provider.ts';
import { hourMs, Pool, type PoolCluster } from '../../plugins/capacity/renting/pool.ts';
import type { Rental } from '../../plugins/capacity/renting/rentals.ts';

const minuteMs = 60_000;
const names = ['web-1', 'web-2', 'web-3', 'web-4'];
type Attempt = Omit<Rental, 'state' | 'host'> & {
  state: Rental['state'];
  host: string;
  isDead?: boolean;
  hasData?: boolean;
};

class World {
  nowMs = 1_000 * hourMs;
  wanted = 0;
  canJoin = true;
  isRejecting = false;
  hasQuorum = true;
  faults = 0;
  seed = 0;
  lists = 0;
  pool = new Pool();
  status!: RentingStatus;
  overrides: Partial<PoolCluster> = {};
  machines: Machine[] = [];
  readonly rentals: Attempt[] = [];
  readonly created: string[] = [];
  readonly deleted: { minute: number; wasMember: boolean }[] = [];
  readonly #claims = new Set<string>();

  chance(share: number) {
    return (hash32(`roll ${this.seed++}`) >>> 0) % 10_000 < share * this.faults * 10_000;
  }

  readonly client: ProviderClient = {
    size: async () => ({
      cpu: 2,
      memoryBytes: 1,
      diskBytes: 1,
      platform: '',
      pricePerHour: 0.01,
      currency: 'EUR',
    }),
    list: async () => {
      this.lists++;
      if (this.chance(0.1)) throw new Error('timeout');
      return this.chance(0.3) ? [] : this.machines;
    },
    create: async ({ name, labels }) => {
      if (this.isRejecting || this.chance(0.2)) throw new RejectedRequest('sold out');
      this.created.push(`${name} ${Math.floor(this.nowMs / hourMs)}`);
      this.machines.push({
        id: labels['trellis-invite']!,
        name,
        labels,
        createdAt: new Date(this.nowMs).toISOString(),
      });
      if (this.chance(0.3)) throw new Error('the response was lost');
    },
    delete: async (id) => {
      const { state, startedMs } = this.rental(id);
      this.deleted.push({
        minute: (this.nowMs - startedMs) / minuteMs,
        wasMember: state === 'member' || state === 'lost',
      });
      this.machines = this.machines.filter((one) => one.id !== id);
    },
  };

  rental(id: string) {
    return this.rentals.find((one) => one.id === id)!;
  }

  cluster(rentals: readonly Rental[] = this.rentals): PoolCluster {
    const members = rentals.filter(({ state }) => state === 'member').toReversed();
    return {
      role: 'web',
      provider: { name: 'cloud', size: 'a', max: names.length },
      client: this.client,
      labels: { role: 'web' },
      namePrefix: 'shop-',
      pause: '',
      isAuthorized: true,
      acknowledgedMs: 0,
      nowMs: () => this.nowMs,
      rentals: () => rentals,
      names: () => names,
      host: (id) => ({
        isDead: this.rental(id).isDead === true,
        blocker: this.rental(id).hasData ? 'data' : '',
      }),
      needs: (_, starting) => ({
        shortage:
          members.length + starting < this.wanted ? { reason: 'for shop', waitMs: 30_000 } : null,
        uses: new Map(
          members.map(({ host }, index) => [host, index < this.wanted ? 'it runs shop' : '']),
        ),
      }),
      claim: async (name, hour) => {
        if (!this.hasQuorum) throw new Error('no quorum');
        return this.#claims.size < this.#claims.add(`${name} ${hour}`).size;
      },
      invite: async (name) => {
        const id = String(this.rentals.length);
        this.rentals.unshift({ id, name, startedMs: this.nowMs, host: '', state: 'starting' });
        return { id, userData: '' };
      },
      isUnused: async (id) => this.hasQuorum && this.rental(id).host === '',
      revoke: async (id) =>
        void (this.rental(id).state = this.rental(id).host ? 'lost' : 'rejected'),
      report: () => undefined,
      ...this.overrides,
    };
  }

  async run(minutes: number) {
    const second = new Pool();
    // A second manager keeps acting on what it knew before it was cut off.
    const stale = this.rentals.map((one) => ({
      ...one,
      ...(one.state === 'starting' && { state: 'expired' as const }),
    }));
    for (const endMs = this.nowMs + minutes * minuteMs; this.nowMs < endMs; this.nowMs += 15_000) {
      if (this.chance(0.005)) this.pool = new Pool();
      if (this.chance(0.2)) await second.step(this.cluster(stale));
      if (this.chance(this.hasQuorum ? 0.01 : 0.1)) this.hasQuorum = !this.hasQuorum;
      this.status = await this.pool.step(this.cluster());
      for (const one of this.rentals) this.#advance(one);
    }
  }

  #advance(one: Attempt) {
    const ageMs = this.nowMs - one.startedMs;
    if (one.state === 'starting' && ageMs > 16 * minuteMs) one.state = 'expired';
    if (
      one.state === 'starting' &&
      ageMs > minuteMs &&
      this.canJoin &&
      this.hasQuorum &&
      this.machines.some(({ id }) => id === one.id)
    )
      Object.assign(one, { state: 'member', host: one.id });
    if (one.state !== 'member') return;
    if (this.chance(one.isDead ? 0.1 : 0.003)) one.isDead = !one.isDead;
    if (
      !one.isDead &&
      this.status.machines.some(({ host, state }) => host === one.id && state === 'releasing')
    )
      one.state = 'left';
  }
}

async function chaos(mutate: (world: World) => Partial<PoolCluster> = () => ({})) {
  const totals = { twins: 0, lostHosts: 0, deleted: 0 };
  for (let seed = 0; seed < 20; seed++) {
    const world = Object.assign(new World(), { seed: seed * 1e6, faults: 1 });
    world.overrides = mutate(world);
    for (const wanted of [2, 9, 0, 0, 1, 3, 0, 9, 1, 0])
      await Object.assign(world, { wanted }).run(47);
    totals.twins += world.created.length - new Set(world.created).size;
    totals.lostHosts += world.deleted.filter(({ wasMember }) => wasMember).length;
    totals.deleted += world.deleted.length;
  }
  return totals;
}

describe('with lost responses, empty lists, restarts and partitions', () => {
  test('each name is created at most once an hour, and only hosts that have left are deleted', async () => {
    const totals = await chaos();
    expect(totals).toMatchObject({ twins: 0, lostHosts: 0 });
    expect(totals.deleted).toBeGreaterThan(20);
  });

  test('detects renting without a claim, and deleting on silence', async () => {
    expect((await chaos(() => ({ claim: async () => true }))).twins).toBeGreaterThan(0);
    const silent = await chaos((world) => ({
      rentals: () => world.rentals.map((one) => (one.isDead ? { ...one, state: 'left' } : one)),
    }));
    expect(silent.lostHosts).toBeGreaterThan(0);
  });
});

test('rents up to max, lists once a minute, and releases at the end of the paid hour', async () => {
  const world = Object.assign(new World(), { wanted: 9 });
  await world.run(20);
  expect([world.machines.length, world.lists]).toEqual([4, 20]);
  expect(world.status.advice).toContain('`max` of 4');
  world.rental('0').hasData = true;
  await Object.assign(world, { wanted: 0 }).run(120);
  expect(world.deleted.map(({ minute }) => minute >= 50 && minute < 60)).toEqual([
    true,
    true,
    true,
  ]);
  expect(world.status.machines).toMatchObject([{ state: 'stuck', reason: 'data' }]);
});

test('stops after three machines never join, also after a restart, until the alert is acknowledged', async () => {
  const world = Object.assign(new World(), { wanted: 9, canJoin: false });
  await world.run(60);
  await Object.assign(world, { pool: new Pool() }).run(300);
  expect([world.created.length, world.machines.length]).toEqual([3, 0]);
  expect(world.status.problem?.text).toContain('none of the last 3 machines joined');
  await Object.assign(world, { canJoin: true, overrides: { acknowledgedMs: world.nowMs } }).run(10);
  expect(world.machines).toHaveLength(4);
});

test('retries a rejected request under the same name, with growing delays', async () => {
  const world = Object.assign(new World(), { wanted: 1, isRejecting: true });
  await world.run(20);
  expect([world.rentals.length, world.status.problem?.text]).toEqual([5, 'sold out']);
  await Object.assign(world, { isRejecting: false }).run(20);
  expect(world.created).toEqual(['shop-web-1 1000']);
});

test.each([{ pause: 'auto-apply is off' }, { isAuthorized: false }])(
  'rents nothing with %j',
  async (overrides) => {
    const world = Object.assign(new World(), { wanted: 1, overrides });
    await world.run(10);
    expect(world.created).toEqual([]);
  },
);

test('removes a host only when it is dead and its machine is gone, and never deletes a copy', async () => {
  const world = Object.assign(new World(), { wanted: 1 });
  await world.run(5);
  world.machines = [{ ...world.machines[0]!, name: 'copy' }];
  await Object.assign(world, { wanted: 0 }).run(70);
  expect(world.rental('0').state).toBe('member');
  world.rental('0').isDead = true;
  await world.run(5);
  expect([world.rental('0').state, world.deleted]).toEqual(['lost', []]);
});
