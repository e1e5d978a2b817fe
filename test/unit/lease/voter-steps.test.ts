/** Tests that no lease is lost while the voters change step by step to match the available hosts. */
import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { nextWanted } from '../../../daemon/lease/chain/voters.ts';
import { BenchWorld, db, leaseOf } from './bench-world.ts';
import type { Bench } from './bench-world.ts';
import { voterHost } from './voter-host.ts';

const planner = 'planner/prod';

class Hosts {
  readonly world: BenchWorld;
  operatorChoice: readonly HostId[] | null = null;
  readonly removed = new Set<HostId>();

  constructor(hosts: number, voters: number) {
    this.world = new BenchWorld({ hosts, voters });
    const { ids } = this.world;
    const plannerLease = leaseOf({ name: planner, title: planner, gate: null, candidates: ids });
    this.world.leases = [plannerLease, ...this.world.leases];
    this.world.begin();
    this.world.run(20_000);
  }

  get live(): readonly Bench[] {
    return this.world.hosts.filter(({ isAlive }) => isAlive);
  }

  /** Updates each guard's desired voters once a second, as the daemons would. */
  run(looks: number): void {
    for (let look = 0; look < looks; look++) {
      for (const host of this.live) this.#tell(host);
      this.world.run(1_000);
    }
  }

  #tell(host: Bench): void {
    const members = this.world.hosts.filter(({ self }) => !this.removed.has(self));
    const votersWanted = nextWanted({
      hosts: members.map(({ self, isAlive }) =>
        voterHost(self, { deadForMs: isAlive ? null : 20_000 }),
      ),
      current: this.voters(host),
      operatorChoice: this.operatorChoice,
    });
    const { peers } = this.world.desired(host.self);
    const left = peers.filter((peer) => !this.removed.has(peer.host));
    host.desire({ peers: left, votersWanted });
  }

  voters(host = this.live[0]): readonly HostId[] {
    return host?.core.status(host.now()).chosen?.config.voters ?? [];
  }
}

describe('voters', () => {
  test.each([0, 1, 2])(
    'shrink from three to one live host when voter %i is dead and removed',
    (gone) => {
      const hosts = new Hosts(3, 3);
      const dead = hosts.world.hosts[gone];
      if (dead === undefined) throw new Error('there are three');
      dead.isAlive = false;
      hosts.run(10);
      const holder = hosts.world.holder(db);
      const epoch = holder?.lease(db).epoch;
      hosts.removed.add(dead.self);
      hosts.run(60);
      expect(hosts.voters()).toHaveLength(1);
      expect(hosts.voters()).not.toContain(dead.self);
      expect(hosts.world.holder(planner)).not.toBeNull();
      expect(hosts.world.holder(db)).toBe(holder);
      expect(holder?.lease(db).epoch).toBe(epoch);
    },
  );

  test('do not form a pair with a dead host until it returns', () => {
    const hosts = new Hosts(2, 1);
    const [first, second] = hosts.world.hosts;
    if (first === undefined || second === undefined) throw new Error('expected two hosts');
    second.isAlive = false;
    hosts.run(5);
    hosts.operatorChoice = hosts.world.ids;
    hosts.run(60);
    expect(hosts.voters()).toEqual([first.self]);
    expect(hosts.world.holder(db)).toBe(first);
    second.restart({ isIntact: true });
    second.event({ kind: 'daemon', isConnected: true });
    hosts.run(60);
    expect(hosts.voters()).toEqual(hosts.world.ids);
    expect(hosts.world.holder(db)).toBe(first);
  });
});
