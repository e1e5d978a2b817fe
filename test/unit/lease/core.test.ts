import { describe, expect, test } from 'vitest';
import { reclaimMs } from '../../../daemon/lease/holder/agent.ts';
import { handoverLimits } from '../../../daemon/lease/holder/handover-protocol.ts';
import { moveLimits } from '../../../daemon/lease/holder/moves.ts';
import type { GuardDesired } from '../../../daemon/lease/guard-api.ts';
import type { Accept, ChainPrepare } from '../../../daemon/lease/wire/messages.ts';
import { authorityWithin } from '../../../daemon/lease/profiles.ts';
import { Bench, BenchWorld, chosenOf, db, env, hostId, leaseOf } from './bench-world.ts';

function running(options: Partial<ConstructorParameters<typeof BenchWorld>[0]> = {}): BenchWorld {
  const world = new BenchWorld({ hosts: 3, ...options }).begin();
  world.runUntil(() => world.holder() !== null, 2_000);
  return world;
}

function eventsOf(host: Bench): readonly string[] {
  return host.notices.flatMap((notice) => (notice.kind === 'event' ? [notice.event] : []));
}

function accepts(world: BenchWorld, purpose: Accept['purpose']): readonly Accept[] {
  return world.sent.flatMap(({ message }) =>
    message.kind === 'accept' && message.purpose === purpose ? [message] : [],
  );
}

describe('one lease with three voters', () => {
  test('is acquired once by the best candidate, which renews it in a single round', () => {
    const world = running();
    expect(world.holder()).toBe(world.hosts[0]);
    world.sent.length = 0;
    world.run(10_000);
    expect(world.holder()).toBe(world.hosts[0]);
    expect(world.hosts[0]!.lease().epoch).toBe(1);
    expect(world.hosts[0]!.noticesOf('open')).toHaveLength(1);
    expect(
      world.sent.some(({ from, message }) => from === hostId(0) && message.kind === 'prepare'),
    ).toBe(false);
  });

  test("fails over within the exclusion period plus the successor's delay when its holder dies", () => {
    const world = running();
    world.run(2_345);
    world.hosts[0]!.isAlive = false;
    const took = world.runUntil(() => world.holder() !== null, 5_000);
    expect(took).toBeLessThan(1_800);
    expect(took).toBeGreaterThan(1_000);
    expect(world.holder()!.lease().epoch).toBe(2);
    expect(world.holder()!.lease().history.at(-1)).toMatchObject({
      what: 'acquired',
      epoch: 2,
      why: `${hostId(0)} did not renew it`,
    });
    const host = world.holder()!.self;
    const granted = world.hosts.slice(1).map((voter) => voter.lease().granted);
    expect(granted).toEqual([
      { epoch: 2, host },
      { epoch: 2, host },
    ]);
    // Grants from before a reboot are not reported, because the disk may have been restored from an old backup.
    const rebooted = world.hosts[2]!;
    rebooted.restart({ isIntact: false, isFreshBoot: true });
    expect(rebooted.lease().granted).toBeUndefined();
  });

  test('has all holders in its history on every guard', () => {
    const world = running();
    for (let moves = 0; moves < 2; moves++) {
      const before = world.holder()!;
      world.run(6_000);
      before.command({ kind: 'start-failed', name: db, epoch: before.lease().epoch, why: 'no' });
      world.runUntil(() => world.holder() !== before && world.holder() !== null, 3_000);
    }
    world.run(6_000);
    for (const host of world.hosts) {
      const holders = host.lease().history.filter(({ what }) => what === 'acquired');
      expect(holders.map(({ epoch, host: by }) => [epoch, by])).toEqual([
        [1, hostId(0)],
        [2, hostId(1)],
        [3, hostId(2)],
      ]);
    }
  });

  test('moves immediately after a release, and does not return to the old holder for a while', () => {
    const world = running();
    world.run(1_000);
    const id = world.hosts[0]!.command({ kind: 'release', name: db, reason: 'asked' });
    world.run(1);
    const [stop] = world.hosts[0]!.noticesOf('stop');
    if (stop?.kind !== 'stop') throw new Error('the daemon was not asked to stop it');
    world.hosts[0]!.command({ kind: 'stopped', name: db, id: stop.id, isStopped: true, why: '' });
    const took = world.runUntil(() => world.holder() === world.hosts[1], 1_000);
    expect(took).toBeLessThan(200);
    expect(world.hosts[0]!.replies.get(id)).toMatchObject({ isOk: true });
    world.hosts[1]!.isAlive = false;
    world.hosts[2]!.isAlive = false;
    expect(world.hosts[0]!.lease().why).toBe('released');
  });

  test.each([
    ['all voters', false],
    ['all but one that does not know the lease', true],
  ])(
    'is granted and parked by voters whose disk writes take most of a second: %s',
    (_, isOneLate) => {
      const world = new BenchWorld({ hosts: 3 });
      if (isOneLate) world.hosts[2]!.desire({ leases: [] });
      const writeMs = 700;
      const due: { readonly atMs: number; readonly finish: () => void }[] = [];
      const run = (until: () => boolean): void => {
        world.runUntil(() => {
          for (const host of world.hosts)
            for (const effect of host.heldWrites.splice(0))
              due.push({ atMs: world.nowMs + writeMs, finish: () => host.finishWrite(effect) });
          while ((due[0]?.atMs ?? Infinity) <= world.nowMs) due.shift()?.finish();
          return until();
        }, 10_000);
      };
      for (const host of world.hosts) host.isDiskHeld = true;
      world.begin();
      run(() => world.holder() !== null);
      const holder = world.holder()!;
      const endMs = world.nowMs + 3_000;
      run(() => world.nowMs >= endMs);
      expect([holder.lease().state, holder.lease().epoch, holder.gate]).toEqual([
        'active',
        1,
        'open',
      ]);
      const parking = holder.command({ kind: 'park', name: db });
      run(() => holder.replies.has(parking));
      expect(holder.replies.get(parking)).toMatchObject({ isOk: true });
      expect([holder.lease().state, holder.gate]).toEqual(['parked', 'open']);
    },
  );

  test('needs only one short retry when a competitor was faster at one voter and another voter is dead', () => {
    const world = new BenchWorld({ hosts: 3, lease: { candidates: [hostId(0)] } });
    const [asker, rival, dead] = world.hosts as [Bench, Bench, Bench];
    dead.isAlive = false;
    let first = 0;
    world.lose = ({ to, message }) => {
      if (message.kind !== 'accept' || message.purpose !== 'acquire' || to !== rival.self)
        return false;
      first ||= message.ballot.counter;
      if (message.ballot.counter !== first) return false;
      const { env: of, generation, n, name, ballot } = message;
      const link = { env: of, generation, n, name, ballot };
      const reported = {
        why: 'ballot',
        promisedCounter: first + 1,
        remainMs: 0,
        maxEpoch: 0,
      } as const;
      world.later(() =>
        asker.event({
          kind: 'message',
          from: to,
          message: { kind: 'reject', ...link, ...reported },
        }),
      );
      return true;
    };
    world.begin();
    world.runUntil(() => first > 0, 2_000);
    expect(world.runUntil(() => world.holder() === asker, 2_000)).toBeLessThan(600);
  });

  test('is not handed over while it is being parked', () => {
    const world = running();
    const host = world.hosts[0]!;
    for (const each of world.hosts) each.isDiskHeld = true;
    const parking = host.command({ kind: 'park', name: db });
    world.run(50);
    const moving = host.command({ kind: 'switch', name: db, to: null, reason: 'asked' });
    expect(host.replies.get(moving)).toMatchObject({ code: 'LEASE_BUSY' });
    for (const each of world.hosts) {
      each.isDiskHeld = false;
      for (const write of each.heldWrites.splice(0)) each.finishWrite(write);
    }
    world.run(50);
    expect(host.replies.get(parking)).toMatchObject({ isOk: true });
  });

  test('is not disturbed by waiting candidates, which send few requests', () => {
    const world = running();
    world.run(5_000);
    world.sent.length = 0;
    world.run(20_000);
    const prepares = world.sent.filter(({ message }) => message.kind === 'prepare').length;
    expect(prepares).toBeLessThan(60);
    expect(world.holder()).toBe(world.hosts[0]);
  });
});

describe("a holder's authority", () => {
  test('is measured from before the first message and derived from the requested exclusion period', () => {
    const world = running();
    const host = world.hosts[0]!;
    const { exclusionMs } = accepts(world, 'acquire')[0]!;
    expect(exclusionMs).toBe(1_600);
    world.lose = ({ message }) => message.kind === 'accept';
    const { remainMs } = host.lease();
    expect(remainMs).toBeLessThanOrEqual(Math.min(1_500, authorityWithin(exclusionMs)));
  });

  test('is not extended by a renewal whose last response is handled after the lease expired', () => {
    const world = running();
    const host = world.hosts[0]!;
    world.run(200);
    world.park = ({ to, message }) => to === host.self && message.kind === 'accepted';
    world.run(400);
    expect(world.parked.length).toBeGreaterThan(0);
    // The process stalls, and the responses are handled before any timer fires.
    world.nowMs += 1_400;
    const late = world.parked.splice(0);
    world.park = () => false;
    for (const flight of late) world.deliver(flight);
    expect(host.lease().state).not.toBe('active');
    expect(host.gate).toBe('frozen');
  });

  test('needs distinct voters, so duplicate responses count only once', () => {
    const world = new BenchWorld({ hosts: 4, voters: 3, lease: { candidates: [hostId(3)] } });
    world.lose = ({ from, to }) => from === hostId(3) && to !== hostId(0);
    world.begin();
    world.run(50);
    for (let round = 0; round < 20; round++) {
      for (const flight of world.sent.slice(-40))
        if (flight.to === hostId(3)) world.deliver(flight);
      world.run(100);
    }
    expect(world.hosts[3]!.lease().state).not.toBe('active');
  });

  test('continues if a renewal succeeds before expiry, and the frozen gate thaws', () => {
    const world = running();
    const host = world.hosts[0]!;
    world.lose = ({ from }) => from === host.self;
    world.runUntil(() => host.gate === 'frozen', 1_300);
    expect(host.lease().state).toBe('frozen');
    world.lose = () => false;
    world.runUntil(() => host.lease().state === 'active', 200);
    expect(host.lease().epoch).toBe(1);
    expect(host.noticesOf('open').at(-1)).toMatchObject({ isResumed: true });
  });

  test("continues with a higher epoch after a competitor's partial grant, while the workload keeps its own", () => {
    const world = running();
    const [holder, , voter] = world.hosts;
    // The third voter grants the lease to a competitor that gets no other votes.
    const flight = { from: hostId(1), to: voter!.self };
    voter!.restart({ isIntact: false, isFreshBoot: true });
    const ballot = { counter: 1_000, host: hostId(1), session: 'x'.repeat(24) };
    const accept: Accept = { ...accepts(world, 'acquire')[0]!, ballot, epoch: 2 };
    world.deliver({ ...flight, message: accept });
    world.settle();
    world.run(4_000);
    expect(holder!.lease()).toMatchObject({ state: 'active', epoch: 1 });
    expect(accepts(world, 'renew').at(-1)!.epoch).toBe(3);
    // The holder now depends on that voter for its majority.
    world.lose = ({ from, to }) => from === hostId(1) || to === hostId(1);
    world.run(5_000);
    expect(holder!.lease().state).toBe('active');
  });
});

describe('a guard restart', () => {
  test('with intact state goes unnoticed and keeps the session', () => {
    const world = running();
    const host = world.hosts[0]!;
    const { session } = host.core.status(host.now());
    const count = host.effects.length;
    host.restart({ isIntact: true });
    world.settle();
    expect(host.core.status(host.now())).toMatchObject({ session, silentMs: 0 });
    world.run(5_000);
    expect(host.lease()).toMatchObject({ state: 'active', epoch: 1 });
    expect(host.effects.slice(count).filter(({ kind }) => kind === 'gate')).toEqual([]);
  });

  test('announces the holder to the other guards again with the first renewal', () => {
    const world = running();
    const host = world.hosts[0]!;
    world.run(200);
    world.sent.length = 0;
    host.restart({ isIntact: true });
    world.run(100);
    const announced = world.sent.filter(
      ({ from, message }) => from === host.self && message.kind === 'learn',
    );
    expect(announced.map(({ to }) => to)).toEqual([hostId(1), hostId(2)]);
    expect(announced[0]?.message).toMatchObject({ state: 'active', epoch: 1 });
  });

  test('after being killed along with the daemon raises an alarm, and moves the lease if so configured', () => {
    const world = running({ lease: { onDaemonDown: 'move' } });
    const [host, best] = world.hosts;
    host!.restart({ isIntact: true });
    world.run(4_900);
    expect(eventsOf(host!)).not.toContain('lease.daemon-down');
    world.run(200);
    expect(eventsOf(host!)).toContain('lease.daemon-down');
    expect(best!.noticesOf('prepare')).toEqual([]);
    world.run(moveLimits.daemonGoneMs);
    expect(best!.noticesOf('prepare')).toHaveLength(1);
  });

  test.each(['comes back', 'announced its shutdown'])(
    'after a kill raises no alarm for a daemon that %s',
    (why) => {
      const world = running({ lease: { onDaemonDown: 'move' } });
      const host = world.hosts[0]!;
      const isBack = why === 'comes back';
      if (!isBack) host.command({ kind: 'daemon-stopping' });
      host.restart({ isIntact: true });
      world.run(3_000);
      if (isBack) host.event({ kind: 'daemon', isConnected: true });
      world.run(60_000);
      expect(eventsOf(host)).not.toContain('lease.daemon-down');
      expect(world.hosts[1]!.noticesOf('prepare')).toEqual([]);
    },
  );

  test('without saved state starts a new session, abstains for a while, and kills leftover processes', () => {
    const world = running();
    const host = world.hosts[0]!;
    const before = host.core.status(host.now()).session;
    host.isPopulated = true;
    host.restart({ isIntact: false });
    world.settle();
    const { silentMs, session } = host.core.status(host.now());
    expect(silentMs).toBe(5_000);
    expect(session).not.toBe(before);
    expect(host.isPopulated).toBe(false);
    world.sent.length = 0;
    world.run(4_900);
    const answers = world.sent.filter(
      ({ from, message }) =>
        from === host.self && ['promise', 'accepted', 'reject'].includes(message.kind),
    );
    expect(answers).toEqual([]);
  });

  test("after a reboot measures the abstention period from the kernel's boot", () => {
    const world = running();
    world.hosts[2]!.restart({ isIntact: false, isFreshBoot: true });
    expect(world.hosts[2]!.core.status(world.hosts[2]!.now()).silentMs).toBe(0);
  });
});

describe('voters', () => {
  test('in a partitioned pair let the holder continue alone, and the other side never takes over', () => {
    const world = running({ hosts: 2 });
    world.lose = () => true;
    world.run(60_000);
    expect(world.holder()).toBe(world.hosts[0]);
    world.lose = () => false;
    world.run(1_000);
    world.hosts[0]!.isAlive = false;
    world.run(20_000);
    expect(world.holder()).toBeNull();
  });

  test('in a pair that intends to reconfigure are both needed for every renewal', () => {
    const world = new BenchWorld({ hosts: 2 });
    world.hosts[0]!.durable.push({ kind: 'intent', n: 0, isOn: true });
    world.hosts[0]!.restart({ isIntact: false, isFreshBoot: true });
    world.hosts[0]!.event({ kind: 'daemon', isConnected: true });
    world.begin();
    world.runUntil(() => world.holder() !== null, 2_000);
    world.lose = () => true;
    world.run(2_000);
    expect(world.holder()).toBeNull();
  });

  test('in a new pair must both grant the lease before one is enough to renew it', () => {
    const world = running({ hosts: 2, voters: 1, lease: { candidates: [hostId(1), hostId(0)] } });
    const [old, holder] = world.hosts;
    expect(world.holder()).toBe(holder);
    const { config } = world.chosen;
    const next = { ...config, n: 1, voters: [hostId(0), hostId(1)] };
    // Only the holder learns of the new configuration. Its own new acceptor must not be enough to renew.
    world.lose = ({ from, to }) => from !== to;
    holder!.durable.push({
      kind: 'chosen',
      chosen: { config: next, electorate: [hostId(0)], votes: [hostId(0)] },
    });
    const kept = holder!.core.volatileState();
    expect(kept.generation).toBe(0);
    holder!.restart({ isIntact: true });
    world.run(2_000);
    expect(holder!.lease().state).not.toBe('active');
    expect(old!.lease().state).toBe('active');
  });

  test('grant nothing under a different configuration, and update whichever host is behind', () => {
    const world = running();
    const host = world.hosts[1]!;
    const accept = accepts(world, 'acquire')[0]!;
    world.run(60);
    world.sent.length = 0;
    world.deliver({ from: hostId(0), to: host.self, message: { ...accept, n: -1 } });
    expect(world.sent).toMatchObject([{ to: hostId(0), message: { kind: 'config' } }]);
    world.sent.length = 0;
    world.run(60);
    world.sent.length = 0;
    world.deliver({ from: hostId(0), to: host.self, message: { ...accept, n: 7 } });
    expect(world.sent).toMatchObject([{ to: hostId(0), message: { kind: 'config-ask' } }]);
  });

  test('ignore a request whose ballot belongs to another host', () => {
    const world = running();
    const message = accepts(world, 'acquire')[0]!;
    world.sent.length = 0;
    world.deliver({ from: hostId(2), to: hostId(1), message });
    expect(world.sent).toEqual([]);
  });

  test('initially consist of the founder', () => {
    const world = new BenchWorld({ hosts: 1 });
    const host = world.hosts[0]!;
    host.durable = [];
    host.restart({ isIntact: false });
    host.event({ kind: 'daemon', isConnected: true });
    host.desire({ isFounder: true });
    world.settle();
    expect(host.core.status(host.now()).chosen?.config).toMatchObject({
      n: 0,
      voters: [host.self],
    });
    world.runUntil(() => world.holder() !== null, 500);
  });

  test('are not changed while they store a parked lease', () => {
    const world = running();
    world.hosts[0]!.command({ kind: 'park', name: db });
    world.run(100);
    for (const host of world.hosts) host.desire({ votersWanted: [hostId(0), hostId(1)] });
    world.run(30_000);
    expect(world.hosts[0]!.core.status(world.hosts[0]!.now()).chosen?.config.n).toBe(0);
    world.hosts[0]!.command({ kind: 'unpark', name: db });
    world.run(30_000);
    expect(world.hosts[0]!.core.status(world.hosts[0]!.now()).chosen?.config.voters).toHaveLength(
      2,
    );
  });
});

describe('voters that store a lease parked by a dead host', () => {
  /**
   * Sets up a lease parked by a dead host. The others drop the lease or host as `lost` specifies, and request new
   * voters.
   */
  function without(lost: { readonly lease: boolean; readonly host: boolean }): BenchWorld {
    const world = running({ hosts: 4, voters: 3 });
    const [dead, ...others] = world.hosts;
    dead!.command({ kind: 'park', name: db });
    world.run(100);
    dead!.isAlive = false;
    for (const host of others) {
      const { peers, leases } = host.desired!;
      host.desire({
        leases: lost.lease ? [] : leases,
        peers: lost.host ? peers.filter((peer) => peer.host !== dead!.self) : peers,
        votersWanted: [hostId(1), hostId(2), hostId(3)],
      });
    }
    world.run(60_000);
    return world;
  }

  const votersOf = (world: BenchWorld) =>
    world.hosts[1]!.core.status(world.hosts[1]!.now()).chosen?.config.voters;

  test('can be changed once that host has left and the lease is no longer configured', () => {
    const world = without({ lease: true, host: true });
    expect(votersOf(world)).toEqual([hostId(1), hostId(2), hostId(3)]);
  });

  test('are not changed while that host is a member or the lease is configured, since the workload may still run', () => {
    for (const lost of [
      { lease: true, host: false },
      { lease: false, host: true },
    ])
      expect(votersOf(without(lost))).toEqual([hostId(0), hostId(1), hostId(2)]);
  });

  test('are not changed before their guards have received a desired state', () => {
    const world = running({ hosts: 3 });
    const [holder, ...others] = world.hosts;
    holder!.command({ kind: 'park', name: db });
    world.run(100);
    const { config } = world.chosen;
    for (const host of others) {
      host.desired = null;
      host.restart({ isIntact: true });
      world.sent.length = 0;
      const ballot = { counter: 1, host: holder!.self, session: 'x'.repeat(24) };
      const message = { kind: 'chain-prepare', env, generation: config.generation, n: 0, ballot };
      world.nowMs += 20_000;
      world.deliver({ from: holder!.self, to: host.self, message: message as ChainPrepare });
      world.settle();
      expect(world.sent.map(({ message: reported }) => reported.kind)).not.toContain(
        'chain-promise',
      );
    }
  });
});

describe('parking a lease', () => {
  test('lets the workload run for hours without a guard, and no host takes over', () => {
    const world = running();
    const host = world.hosts[0]!;
    const id = host.command({ kind: 'park', name: null });
    world.run(100);
    expect(host.replies.get(id)).toMatchObject({ isOk: true });
    host.isAlive = false;
    world.run(2 * 3_600_000);
    expect(world.holder()).toBeNull();
    expect(host.gate).toBe('open');
    host.restart({ isIntact: true });
    host.command({ kind: 'unpark', name: null });
    world.run(100);
    expect(host.lease()).toMatchObject({ state: 'active', epoch: 1 });
    expect(host.noticesOf('open')).toHaveLength(1);
  });

  test('ends when the parking host reboots, and another host acquires the lease', () => {
    const world = running();
    const host = world.hosts[0]!;
    host.command({ kind: 'park', name: db });
    world.run(100);
    host.isAlive = false;
    world.run(30_000);
    expect(world.holder()).toBeNull();
    world.leases = [leaseOf({ candidates: [hostId(1), hostId(2)] })];
    for (const each of world.hosts) each.desired = { ...world.desired(each.self) };
    for (const each of world.hosts.slice(1)) each.desire({});
    host.restart({ isIntact: false, isFreshBoot: true });
    world.runUntil(() => world.holder() !== null, 15_000);
    expect(world.holder()).not.toBe(host);
  });

  test('for replicated storage outlasts a reboot until its host has had time to reclaim it', () => {
    const world = running();
    const host = world.hosts[0]!;
    host.command({ kind: 'park', name: db });
    world.run(100);
    world.leases = [leaseOf({ candidates: [hostId(1), hostId(2)], isReplicated: true })];
    for (const each of world.hosts) each.desired = { ...world.desired(each.self) };
    for (const each of world.hosts.slice(1)) each.desire({});
    host.restart({ isIntact: false, isFreshBoot: true });
    world.run(reclaimMs - 1_000);
    expect(world.holder()).toBeNull();
    world.runUntil(() => world.holder() !== null, 30_000);
    expect(world.holder()).not.toBe(host);
  });

  test('can be overridden by force after the maximum lease duration, and the old host stops its workload', () => {
    const world = running();
    const host = world.hosts[0]!;
    host.command({ kind: 'park', name: db });
    world.run(100);
    world.lose = ({ from, to }) => from === host.self || to === host.self;
    const id = world.hosts[1]!.command({ kind: 'force-active', name: db, of: host.self });
    world.run(5_000);
    expect(world.hosts[1]!.lease().state).not.toBe('active');
    world.run(500);
    expect(world.hosts[1]!.lease().state).toBe('active');
    expect(world.hosts[1]!.replies.get(id)).toMatchObject({ isOk: true });
    world.lose = () => false;
    world.run(6_000);
    expect(host.gate).toBe('frozen');
    expect(host.lease().state).not.toBe('parked');
  });

  test('is not overridden if the operator named a different host', () => {
    for (const named of [2, null]) {
      const world = running();
      const [holder, target] = world.hosts;
      holder!.command({ kind: 'park', name: db });
      world.run(100);
      const of = named === null ? null : world.ids[named]!;
      const id = target!.command({ kind: 'force-active', name: db, of });
      world.run(60_000);
      expect(target!.replies.get(id)).toMatchObject({
        code: 'LEASE_BUSY',
        details: { holder: holder!.self },
      });
      expect(holder!.lease().state).toBe('parked');
      expect(holder!.gate).toBe('open');
    }
  });

  test('leaves no trace in the history once it is unparked', () => {
    const world = running();
    const holder = world.holder()!;
    const before = holder.lease();
    holder.command({ kind: 'park', name: db });
    world.run(1_000);
    expect(holder.lease().history.at(-1)?.what).toBe('parked');
    holder.command({ kind: 'unpark', name: db });
    world.run(1_000);
    expect(holder.lease()).toMatchObject({ state: 'active', epoch: before.epoch });
    expect(holder.lease().history.length).toBe(before.history.length);
  });

  test('releases it instead if it has no workload, so that another host can take over', () => {
    const world = running({ lease: { gate: null, traffic: [] } });
    world.hosts[0]!.command({ kind: 'park', name: null });
    world.runUntil(() => world.holder() === world.hosts[1], 500);
  });
});

describe('a handover', () => {
  function answered(world: BenchWorld, host: Bench, step: 'prepare' | 'stop' | 'settle'): void {
    world.runUntil(() => host.noticesOf(step).length > 0, 2_000);
    const notice = host.noticesOf(step).at(-1)!;
    if (!('id' in notice)) throw new Error('no id');
    const { name, id } = notice;
    if (step === 'prepare') host.command({ kind: 'prepared', name, id, isReady: true, why: '' });
    if (step === 'stop') host.command({ kind: 'stopped', name, id, isStopped: true, why: '' });
    if (step === 'settle') host.command({ kind: 'settled', name, id, isSettled: true, why: '' });
  }

  test('completes all steps with a gap of only a few messages', () => {
    const world = running();
    const [from, , to] = world.hosts;
    const id = from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
    answered(world, to!, 'prepare');
    answered(world, from!, 'stop');
    answered(world, to!, 'settle');
    const took = world.runUntil(() => world.holder() === to, 1_000);
    expect(took).toBeLessThan(60);
    world.run(10);
    expect(from!.replies.get(id)).toEqual({ isOk: true, epoch: 2, holder: to!.self });
    const release = world.sent.find(({ message }) => message.kind === 'release');
    expect(release?.message).toMatchObject({ successor: to!.self });
  });

  test('leaves the holder with its lease and epoch if the target dies at any step before the release', () => {
    for (const step of ['prepare', 'stop', 'settle'] as const) {
      const world = running();
      const [from, , to] = world.hosts;
      const id = from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
      if (step !== 'prepare') answered(world, to!, 'prepare');
      if (step === 'settle') answered(world, from!, 'stop');
      world.run(1);
      to!.isAlive = false;
      // The holder finishes stopping its workload before it contacts the target again.
      if (step === 'stop') answered(world, from!, 'stop');
      const { silentMsMax, resendMs } = handoverLimits;
      world.runUntil(() => from!.replies.has(id), silentMsMax + resendMs);
      expect(from!.lease()).toMatchObject({ epoch: 1, state: 'active' });
      expect(from!.replies.get(id)).toMatchObject({ isOk: false, code: 'HANDOVER_ABORTED' });
      world.run(1_250_000);
      expect(from!.lease()).toMatchObject({ epoch: 1, state: 'active', moving: null });
      expect(world.sent.some(({ message }) => message.kind === 'release')).toBe(false);
    }
  });

  test('waits for a workload with a long stop grace period', () => {
    const world = running({ lease: { stopGraceMs: 900_000 } });
    const [from, , to] = world.hosts;
    from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
    answered(world, to!, 'prepare');
    world.run(900_000);
    expect(from!.lease().moving?.step).toBe('stopping');
    answered(world, from!, 'stop');
    answered(world, to!, 'settle');
    world.runUntil(() => world.holder() === to, 1_000);
  });

  test('gives a slow target time to prepare and to sync', () => {
    const world = running();
    const [from, , to] = world.hosts;
    const id = from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
    world.run(handoverLimits.prepareMsMax - 5_000);
    expect(from!.lease().moving).toEqual({ to: to!.self, step: 'preparing' });
    answered(world, to!, 'prepare');
    world.run(1);
    expect(from!.lease().moving?.step).toBe('stopping');
    answered(world, from!, 'stop');
    world.run(handoverLimits.settleMsMax - 5_000);
    expect(from!.lease().moving?.step).toBe('settling');
    answered(world, to!, 'settle');
    world.runUntil(() => world.holder() === to, 1_000);
    world.run(10);
    expect(from!.replies.get(id)).toMatchObject({ isOk: true, holder: to!.self });
  });

  test('waits for a target that is creating its containers, but not for one that cannot', () => {
    const world = running();
    const [from, , to] = world.hosts;
    const move = (more: object): number => {
      to!.desire({ leases: world.leases.map((one) => ({ ...one, mayAcquire: false, ...more })) });
      const id = from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
      world.run(10_000);
      return id;
    };
    for (const more of [{}, { isPreparing: true, isFrozen: true }])
      expect(from!.replies.get(move(more))).toMatchObject({ code: 'HANDOVER_ABORTED' });
    expect(to!.lease().whyCode).toBe('ineligible');
    move({ isPreparing: true });
    expect(to!.lease().whyCode).toBe('preparing');
    expect(from!.lease().moving?.step).toBe('preparing');
    // The target is still preparing when the lease is released, as if a rollout had recreated a container.
    answered(world, to!, 'prepare');
    answered(world, from!, 'stop');
    answered(world, to!, 'settle');
    world.runUntil(() => world.holder() === to, 1_000);
  });

  /** Releases the lease to a target that stalls, and changes the holder's desired state as its daemon then does. */
  function releasedToStalled(): { world: BenchWorld; from: Bench; to: Bench; id: number } {
    const world = running({ lease: { candidates: [hostId(0), hostId(2)] } });
    const [from, , to] = world.hosts as [Bench, Bench, Bench];
    const id = from.command({ kind: 'switch', name: db, to: to.self, reason: 'asked' });
    answered(world, to, 'prepare');
    answered(world, from, 'stop');
    answered(world, to, 'settle');
    to.isAlive = false;
    world.runUntil(() => world.sent.some(({ message }) => message.kind === 'release'), 1_000);
    const candidates = [to.self, from.self];
    from.desire({ leases: world.leases.map((one) => ({ ...one, candidates })) });
    return { world, from, to, id };
  }

  test('waits for a target that stalls after the release, and can then be reversed at once', () => {
    const { world, from, to, id } = releasedToStalled();
    world.run(2_000);
    to.isAlive = true;
    world.runUntil(() => from.replies.has(id), 1_000);
    expect(from.replies.get(id)).toMatchObject({ isOk: true, holder: to.self });
    to.command({ kind: 'switch', name: db, to: from.self, reason: 'asked' });
    answered(world, from, 'prepare');
    answered(world, to, 'stop');
    answered(world, from, 'settle');
    world.runUntil(() => world.holder() === from, 500);
  });

  test('returns the lease to its holder if the target dies after the release', () => {
    const { world, from, id } = releasedToStalled();
    world.runUntil(() => from.replies.has(id), 5_500);
    expect(from.replies.get(id)).toMatchObject({ isOk: false, code: 'LEASE_BUSY' });
    expect(from.lease()).toMatchObject({ state: 'active', epoch: 2 });
  });

  test('waits only briefly for a target whose daemon is down', () => {
    const world = running();
    const [from, , to] = world.hosts;
    const id = from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
    world.run(5_000);
    to!.event({ kind: 'daemon', isConnected: false });
    world.run(2_000);
    to!.event({ kind: 'daemon', isConnected: true });
    world.run(60_000);
    expect(from!.lease().moving?.step).toBe('preparing');
    to!.event({ kind: 'daemon', isConnected: false });
    world.runUntil(() => from!.replies.has(id), 4_000);
    expect(from!.replies.get(id)).toMatchObject({ code: 'HANDOVER_ABORTED' });
    expect(world.holder()).toBe(from);
  });

  test('with several targets drops the unreachable ones', () => {
    const world = running();
    const [from, best, to] = world.hosts;
    const id = from!.command({ kind: 'switch', name: db, to: null, reason: 'asked' });
    best!.isAlive = false;
    expect(from!.lease().moving).toEqual({ to: null, step: 'preparing' });
    world.run(5_000);
    expect(from!.lease().moving).toEqual({ to: to!.self, step: 'preparing' });
    answered(world, to!, 'prepare');
    answered(world, from!, 'stop');
    answered(world, to!, 'settle');
    world.runUntil(() => from!.replies.has(id), 500);
    expect(from!.replies.get(id)).toMatchObject({ isOk: true, holder: to!.self });
  });

  test('is aborted if the target restarts and loses its state, and the holder resumes its workload', () => {
    const world = running();
    const [from, , to] = world.hosts;
    from!.command({ kind: 'switch', name: db, to: to!.self, reason: 'asked' });
    answered(world, to!, 'prepare');
    to!.restart({ isIntact: true });
    answered(world, from!, 'stop');
    world.run(600);
    expect(from!.noticesOf('resume')).toHaveLength(1);
    expect(from!.lease()).toMatchObject({ state: 'active', epoch: 1 });
  });

  test('is triggered by failing probes, but only once another host is ready', () => {
    const world = running();
    const [from, best] = world.hosts;
    from!.desire({ failingProbes: ['engine'] });
    world.run(30_000);
    expect(world.holder()).toBe(from);
    answered(world, best!, 'prepare');
    answered(world, from!, 'stop');
    answered(world, best!, 'settle');
    world.runUntil(() => world.holder() === best, 500);
    expect(best!.lease().history.at(-1)).toMatchObject({
      what: 'acquired',
      why: `${from!.self} handed it over: failing: engine`,
    });
  });

  test('stops happening automatically after three moves until the workload changes, not counting requested moves', () => {
    const world = running();
    const move = (why: string, begin: (from: Bench) => void): void => {
      const from = world.holder()!;
      const to = world.hosts.find((host) => host !== from)!;
      for (const host of world.hosts) host.notices.length = 0;
      begin(from);
      world.runUntil(
        () => world.hosts.some((host) => host.noticesOf('prepare').length > 0),
        12_000,
      );
      answered(world, to, 'prepare');
      answered(world, from, 'stop');
      answered(world, to, 'settle');
      world.runUntil(() => world.holder() === to, 2_000);
      from.desire({ failingProbes: [] });
      expect(to.lease().history.at(-1)?.why).toContain(why);
      world.run(6_000);
    };
    const fail = (from: Bench): void => from.desire({ failingProbes: ['engine'] });
    const ask = (from: Bench): void => {
      const to = world.hosts.find((host) => host !== from)!.self;
      from.command({ kind: 'switch', name: db, to, reason: 'switched by ann' });
    };
    for (let i = 0; i < 4; i++) move('switched by ann', ask);
    for (let i = 0; i < moveLimits.perHourMax; i++) move('failing: engine', fail);
    const holder = world.holder()!;
    fail(holder);
    world.run(30_000);
    expect(eventsOf(holder)).toContain('lease.flapping');
    for (const host of world.hosts)
      host.desire({ leases: host.desired!.leases.map((lease) => ({ ...lease, wish: 'other' })) });
    move('failing: engine', () => undefined);
  });

  test("moves a daemon-only lease when the holder's daemon is down, and only to a host with a daemon", () => {
    for (const isStopped of [false, true]) {
      const planner = { gate: null, traffic: [], onDaemonDown: 'move' } as const;
      const world = running({ lease: planner });
      const [first, , last] = world.hosts;
      last!.event({ kind: 'daemon', isConnected: false });
      if (isStopped) first!.command({ kind: 'daemon-stopping' });
      first!.event({ kind: 'daemon', isConnected: false });
      world.run(moveLimits.daemonGoneMs - 1_000);
      expect(world.holder()).toBe(first);
      world.runUntil(() => world.holder() === world.hosts[1], 12_000);
      // The only host with a daemon dies, and the others cannot use the lease.
      world.hosts[1]!.isAlive = false;
      world.run(10_000);
      expect(world.holder()).toBeNull();
      expect(last!.lease().why).toBe('its daemon is not running');
      last!.event({ kind: 'daemon', isConnected: true });
      world.runUntil(() => world.holder() === last, 3_000);
    }
  });

  test('skips a guard that has no daemon to start the workload', () => {
    const world = running();
    const [first, best, last] = world.hosts;
    best!.event({ kind: 'daemon', isConnected: false });
    first!.isAlive = false;
    world.runUntil(() => world.holder() === last, 3_000);
    expect(best!.lease().why).toBe('its daemon is not running');
    best!.event({ kind: 'daemon', isConnected: true });
    expect(best!.lease().why).toBe('');
  });

  test('moves a workload that is being stopped on a host without a daemon to one that can start it', () => {
    const world = running();
    const [first] = world.hosts;
    first!.isPopulated = true;
    first!.event({ kind: 'daemon', isConnected: false });
    world.lose = () => true;
    world.runUntil(() => first!.lease().state !== 'active', 5_000);
    // The workload is still being killed, so acquiring the lease now would hold it for an empty gate.
    expect([first!.isPopulated, first!.lease().mayAcquire]).toEqual([true, false]);
    world.run(2_000);
    world.lose = () => false;
    world.runUntil(() => world.holder() !== null, 5_000);
    expect(world.holder()).not.toBe(first);
  });

  test('moves a workload that was killed after a late renewal if its host has no daemon', () => {
    const world = running();
    const [first] = world.hosts;
    first!.isPopulated = true;
    first!.event({ kind: 'daemon', isConnected: false });
    world.lose = () => true;
    world.runUntil(() => !first!.isPopulated, 5_000);
    // The partition heals in time to keep the lease, but too late for its workload.
    world.lose = () => false;
    world.runUntil(() => ![null, first].includes(world.holder()), 4_000);
  });

  test('is not needed for a frozen workload, which can resume without a daemon', () => {
    const world = running({ lease: { onLoss: 'freeze' } });
    const [first] = world.hosts;
    first!.isPopulated = true;
    first!.event({ kind: 'daemon', isConnected: false });
    for (const other of world.hosts.slice(1)) other.event({ kind: 'daemon', isConnected: false });
    world.lose = ({ from, to }) => from === first!.self || to === first!.self;
    world.run(5_000);
    expect(world.holder()).toBeNull();
    world.lose = () => false;
    world.runUntil(() => world.holder() === first, 5_000);
  });

  test('moves a daemon-only lease without any rate limit', () => {
    const world = running({ lease: { gate: null, traffic: [], onDaemonDown: 'move' } });
    for (let moves = 0; moves < 6; moves++) {
      const before = world.holder()!;
      before.event({ kind: 'daemon', isConnected: false });
      world.runUntil(() => world.holder() !== before && world.holder() !== null, 45_000);
      before.event({ kind: 'daemon', isConnected: true });
      world.run(10_000);
    }
  });

  test('is refused for a frozen, unknown or unheld lease, and for a target that is not a candidate', () => {
    const world = running();
    const [holder, other] = world.hosts;
    const code = (host: Bench, id: number) => host.replies.get(id);
    const away = { kind: 'switch', name: db, to: hostId(1), reason: '' } as const;
    expect(code(other!, other!.command(away))).toMatchObject({ code: 'LEASE_NOT_HELD' });
    expect(code(holder!, holder!.command({ ...away, to: hostId(7) }))).toMatchObject({
      code: 'LEASE_DENIED',
    });
    expect(code(holder!, holder!.command({ ...away, name: 'service/prod/x' }))).toMatchObject({
      code: 'LEASE_UNKNOWN',
    });
    holder!.desire({ isFrozen: true });
    expect(code(holder!, holder!.command(away))).toMatchObject({ code: 'LEASE_FROZEN' });
  });
});

describe('interruptions', () => {
  test('frozen leases are not acquired, but renewals and fencing continue', () => {
    const world = running();
    for (const host of world.hosts) host.desire({ isFrozen: true });
    world.run(10_000);
    expect(world.holder()).toBe(world.hosts[0]);
    const cut = hostId(0);
    world.lose = ({ from, to }) => from === cut || to === cut;
    world.run(10_000);
    expect(world.holder()).toBeNull();
    expect(world.hosts[0]!.gate).toBe('frozen');
    for (const host of world.hosts) host.desire({ isFrozen: false });
    world.runUntil(() => world.holder() === world.hosts[1], 2_000);
  });

  test('a suspended host closes its gates and discards its session and grants', () => {
    const world = running();
    const host = world.hosts[0]!;
    const { session } = host.core.status(host.now());
    host.event({ kind: 'clock', what: 'suspend' });
    world.settle();
    expect(host.gate).toBe('frozen');
    expect(host.core.status(host.now()).session).not.toBe(session);
    expect(host.core.status(host.now()).silentMs).toBe(5_000);
    expect(host.lease().state).not.toBe('active');
  });

  test('a wall clock step freezes the workload until the next renewal', () => {
    const world = running();
    const host = world.hosts[0]!;
    world.run(100);
    world.park = ({ message }) => message.kind === 'accept';
    host.event({ kind: 'clock', what: 'wall' });
    world.settle();
    expect(host.gate).toBe('frozen');
    world.park = () => false;
    for (const flight of world.parked.splice(0)) world.deliver(flight);
    world.settle();
    expect(host.gate).toBe('open');
    expect(host.lease()).toMatchObject({ state: 'active', epoch: 1 });
  });

  test('renewals continue without a daemon, and an alarm is raised', () => {
    const world = running();
    const host = world.hosts[0]!;
    host.event({ kind: 'daemon', isConnected: false });
    world.run(120_000);
    expect(world.holder()).toBe(host);
    expect(eventsOf(host)).toContain('lease.daemon-down');
  });
});

describe('the gate of a new holder', () => {
  test('stays closed if it cannot be emptied, so the lease expires and another host acquires it', () => {
    const world = new BenchWorld({ hosts: 3 });
    const host = world.hosts[0]!;
    host.clearAnswers.push('empty', 'populated', 'populated', 'populated', 'populated');
    world.begin();
    world.runUntil(() => world.holder() !== null, 6_000);
    expect(world.holder()).not.toBe(host);
    expect(host.noticesOf('open')).toEqual([]);
    const released = world.sent.some(
      ({ from, message }) => from === host.self && message.kind === 'release',
    );
    expect(released).toBe(false);
  });

  test('is closed after a failed start, and the lease is released and not retried on this host', () => {
    const world = running();
    const host = world.hosts[0]!;
    host.command({ kind: 'start-failed', name: db, epoch: 1, why: 'no such image' });
    world.runUntil(() => world.holder() === world.hosts[1], 1_000);
    expect(host.lease().why).toContain('no such image');
    expect(host.lease().history.slice(-2)).toMatchObject([
      { what: 'start-failed', epoch: 1, host: hostId(0) },
      { what: 'acquired', epoch: 2, host: hostId(1) },
    ]);
  });

  test('is tried again on the only candidate after 30 s, and then after twice as long', () => {
    const world = running({ lease: { candidates: [hostId(0)] } });
    const host = world.hosts[0]!;
    for (const waitMs of [30_000, 60_000]) {
      host.command({ kind: 'start-failed', name: db, epoch: host.lease().epoch, why: 'no space' });
      world.run(waitMs - 1_000);
      expect(world.holder()).toBeNull();
      world.runUntil(() => world.holder() === host, 5_000);
    }
  });

  test('opens after an expiry only once the fence command has succeeded', () => {
    const world = running({ lease: { fence: 'command', fenceCommand: ['off'] } });
    world.hosts[0]!.isAlive = false;
    const winner = world.hosts[1]!;
    const asked = () => winner.effects.find((effect) => effect.kind === 'fence');
    world.runUntil(() => asked() !== undefined, 3_000);
    expect(asked()).toMatchObject({ how: 'command', victim: hostId(0), epoch: 2 });
    world.run(3_000);
    expect(winner.gate).toBe('frozen');
    winner.event({ kind: 'fenced', name: db, epoch: 2, isFenced: true });
    world.settle();
    expect(winner.gate).toBe('open');
  });

  /** Sets up a first holder that has lost power and a second that took over and is running the fence command. */
  function fencing(hosts = 3): { world: BenchWorld; second: Bench; third: Bench } {
    const world = running({ hosts, lease: { fence: 'command', fenceCommand: ['off'] } });
    world.hosts[0]!.isAlive = false;
    const [, second, third] = world.hosts;
    world.runUntil(() => fencedBy(second!).length > 0, 3_000);
    return { world, second: second!, third: third! };
  }

  const fencedBy = (host: Bench) =>
    host.effects.flatMap((effect) => (effect.kind === 'fence' ? [effect.victim] : []));

  test('stays closed after a failed fence command, and the next holder must fence the same host', () => {
    const { world, second, third } = fencing();
    second.event({ kind: 'fenced', name: db, epoch: 2, isFenced: false });
    world.runUntil(() => fencedBy(third).length > 0, 3_000);
    expect(fencedBy(third)).toEqual([hostId(0)]);
    world.run(3_000);
    for (const host of [second, third]) expect(host.noticesOf('open')).toEqual([]);
    third.event({ kind: 'fenced', name: db, epoch: 3, isFenced: true });
    world.settle();
    expect(third.gate).toBe('open');
  });

  test('stays closed if the host dies during its fence command, and the next holder fences both hosts', () => {
    const { world, second, third } = fencing(5);
    second.isAlive = false;
    world.runUntil(() => fencedBy(third).length > 0, 10_000);
    third.event({ kind: 'fenced', name: db, epoch: 3, isFenced: true });
    world.settle();
    expect(third.gate).not.toBe('open');
    expect(fencedBy(third)).toEqual([hostId(0), hostId(1)]);
    third.event({ kind: 'fenced', name: db, epoch: 3, isFenced: true });
    world.settle();
    expect(third.gate).toBe('open');
  });

  test('opens after a guard restart only once the fence command has run again', () => {
    const { world, second } = fencing();
    second.effects.length = 0;
    second.restart({ isIntact: true });
    world.run(500);
    expect(second.gate).not.toBe('open');
    expect(fencedBy(second).at(-1)).toBe(hostId(0));
    second.event({ kind: 'fenced', name: db, epoch: 2, isFenced: true });
    world.settle();
    expect(second.gate).toBe('open');
  });

  test("opens when an operator removes the fence command, regardless of a hung command's later result", () => {
    const { world, second } = fencing();
    second.desire({ leases: [{ ...world.leases[0]!, fence: 'none', fenceCommand: [] }] });
    world.settle();
    expect(second.gate).toBe('open');
    second.event({ kind: 'fenced', name: db, epoch: 2, isFenced: false });
    world.run(1_000);
    expect(second.gate).toBe('open');
    expect(second.lease()).toMatchObject({ state: 'active', epoch: 2 });
  });
});

describe('locks', () => {
  test('are acquired by command, refused while held, and available after release', () => {
    const world = running();
    const lock = leaseOf({ name: 'lock/backup', gate: null, traffic: [], candidates: [] });
    const [one, two] = world.hosts;
    const first = one!.command({ kind: 'acquire', lease: lock, waitMs: 0 });
    world.run(100);
    expect(one!.replies.get(first)).toMatchObject({ isOk: true, epoch: 1 });
    const second = two!.command({ kind: 'acquire', lease: lock, waitMs: 0 });
    world.run(300);
    expect(two!.replies.get(second)).toMatchObject({ isOk: false, code: 'LEASE_BUSY' });
    const third = two!.command({ kind: 'acquire', lease: lock, waitMs: 10_000 });
    world.run(5_000);
    one!.command({ kind: 'release', name: 'lock/backup', reason: 'done' });
    world.run(500);
    expect(two!.replies.get(third)).toMatchObject({ isOk: true, epoch: 2 });
    expect(one!.core.status(one!.now()).leases.some(({ name }) => name === 'lock/backup')).toBe(
      false,
    );
  });
});

describe('messages in the steady state', () => {
  /** Records the kind and time of every message between hosts. */
  function listen(world: BenchWorld): { kind: string; from: string; to: string; atMs: number }[] {
    const sent: { kind: string; from: string; to: string; atMs: number }[] = [];
    world.lose = ({ from, to, message }) => {
      sent.push({ kind: message.kind, from, to, atMs: world.nowMs });
      return false;
    };
    return sent;
  }

  test('consist of renewals, hints sent with them, and liveness queries, since voting candidates watch their local voter', () => {
    const world = running();
    world.run(15_000);
    const sent = listen(world);
    world.run(20_000);
    const isRenewal = (kind: string): boolean => kind === 'accept' || kind === 'accepted';
    const greetings = sent.filter(({ kind }) => kind === 'watch');
    expect(new Set(greetings.map(({ from }) => from))).toEqual(new Set([hostId(1), hostId(2)]));
    expect(greetings.length).toBeLessThanOrEqual(2 * 2 * 4);
    const others = sent.filter(({ kind }) => kind !== 'watch');
    expect(new Set(others.map(({ kind }) => kind))).toEqual(
      new Set(['accept', 'accepted', 'learn']),
    );
    const withRenewal = new Set(
      sent.flatMap(({ kind, from, to, atMs }) =>
        kind === 'accept' ? [`${from} ${to} ${atMs}`] : [],
      ),
    );
    const announced = others.filter(({ kind }) => kind === 'learn');
    const news = announced.filter(({ from, to, atMs }) => withRenewal.has(`${from} ${to} ${atMs}`));
    // The remaining hints are responses to liveness queries.
    expect(announced.length - news.length).toBeLessThanOrEqual(greetings.length);
    expect(news.length).toBeGreaterThanOrEqual(2 * 3);
    expect(news.length).toBeLessThanOrEqual(2 * 4);
    const renewals = sent.filter(({ kind }) => isRenewal(kind)).length;
    expect(renewals / 20 / 4).toBeLessThan(1_000 / (400 * 0.9));
  });

  test('keep all voters in contact, so that no host wrongly reports a lost quorum', () => {
    const world = running({ hosts: 6, voters: 5 });
    world.run(10_000);
    for (let look = 0; look < 120; look++) {
      world.run(250);
      for (const host of world.hosts) {
        const { voters, hasQuorum } = host.core.status(host.now());
        expect({ hasQuorum, heard: voters.filter((voter) => voter.isReachable).length }).toEqual({
          hasQuorum: true,
          heard: 5,
        });
      }
    }
    world.hosts[5]!.isAlive = false;
    world.hosts[4]!.isAlive = false;
    world.run(10_000);
    const { voters, hasQuorum } = world.hosts[1]!.core.status(world.hosts[1]!.now());
    expect({
      hasQuorum,
      lost: voters.flatMap((one) => (one.isReachable ? [] : [one.host])),
    }).toEqual({ hasQuorum: true, lost: [hostId(4)] });
  });

  test.each<[string, (index: number) => Partial<GuardDesired>]>([
    ['is frozen', () => ({ isFrozen: true })],
    ['only votes', (index) => (index === 0 ? {} : { isWitness: true })],
    [
      'is drained or no longer a candidate',
      (index) => ({ leases: [leaseOf({ candidates: [hostId(0)], mayAcquire: index === 0 })] }),
    ],
  ])('also keep a host that %s in contact with every voter', (_why, change) => {
    const world = running({ hosts: 7, voters: 5 });
    world.hosts.forEach((host, index) => host.desire(change(index)));
    world.run(10_000);
    for (let look = 0; look < 60; look++) {
      world.run(250);
      const seen = world.hosts.map((host) => host.core.status(host.now()));
      expect(seen.filter(({ hasQuorum }) => hasQuorum)).toHaveLength(7);
      const lost = seen.flatMap(({ voters }) => voters.filter((voter) => !voter.isReachable));
      expect(lost).toEqual([]);
    }
  });

  test('reveal voters that send requests but no responses as abstaining, which does not count toward a quorum', () => {
    const world = running({ hosts: 4, voters: 3 });
    const beyond = { env, generation: 0, n: 0, ttlMsMax: 5_000 };
    for (const host of world.hosts.slice(1, 3)) {
      host.durable.push({ kind: 'forgotten', isOn: true, beyond });
      host.restart({ isIntact: false });
      host.event({ kind: 'daemon', isConnected: true });
    }
    world.run(30_000);
    for (const host of world.hosts) {
      const { voters, hasQuorum } = host.core.status(host.now());
      expect(hasQuorum).toBe(false);
      const silent = voters.filter((one) => one.isReachable && !one.isSilent);
      expect(silent.map((one) => one.host)).toEqual([hostId(0)]);
    }
  });

  test.each([9, 16, 40])(
    'include round-robin queries for all %i leases from a host that is neither a voter nor a candidate',
    (count) => {
      const world = running({ hosts: 4, voters: 3 });
      const candidates = world.ids.slice(0, 3);
      const leases = Array.from({ length: count }, (_, at) =>
        leaseOf({ name: `service/prod/db-${at}`, gate: `db-${at}`, candidates }),
      );
      for (const host of world.hosts.slice(0, 3)) host.desire({ leases });
      const outside = world.hosts[3]!;
      outside.desire({ leases: leases.map((lease) => ({ ...lease, mayAcquire: false })) });
      world.run(20_000);
      world.sent.length = 0;
      world.run(6_000 * (Math.ceil(count / 8) + 1));
      const asked = world.sent.flatMap(({ from, to, message }) =>
        from === outside.self && to === hostId(0) && message.kind === 'watch'
          ? [message.names]
          : [],
      );
      expect(Math.max(...asked.map(({ length }) => length))).toBe(8);
      expect(new Set(asked.flat())).toEqual(new Set(leases.map(({ name }) => name)));
    },
  );

  test("keep the voters' contact times even among hundreds of hosts", () => {
    const world = running({ hosts: 7, voters: 5 });
    const host = world.hosts[6]!;
    host.restart({ isIntact: false });
    for (let index = 0; index < 600; index++) {
      const from = index.toString(16).padStart(32, '0') as typeof host.self;
      host.event({ kind: 'message', from, message: { kind: 'watch', env, names: [] } });
      if (index >= 300 && index % 100 === 0) world.run(3_000);
    }
    const { voters, hasQuorum } = host.core.status(host.now());
    expect(hasQuorum).toBe(true);
    expect(voters.every(({ isReachable }) => isReachable)).toBe(true);
  });

  test('tell a host that is neither a voter nor a candidate when a lease is parked and unparked', () => {
    const world = new BenchWorld({ hosts: 5, voters: 3 });
    world.leases = [
      leaseOf({ name: `planner/${env}`, gate: null, candidates: world.ids }),
      leaseOf({ candidates: world.ids.slice(0, 3) }),
    ];
    world.begin().runUntil(() => world.holder() !== null, 2_000);
    const outsider = world.hosts[4]!;
    const heard = () => outsider.lease().holder?.state ?? null;
    world.hosts[0]!.command({ kind: 'park', name: db });
    world.run(3_000);
    expect(heard()).toBe('parked');
    world.hosts[0]!.command({ kind: 'unpark', name: db });
    world.run(3_000);
    expect(world.holder()).toBe(world.hosts[0]);
    expect(heard()).not.toBe('parked');
  });

  test('tell a host that is neither a voter nor a candidate whether the holder is still renewing', () => {
    const world = new BenchWorld({ hosts: 5, voters: 3 });
    world.leases = [
      leaseOf({ name: `planner/${env}`, gate: null, candidates: world.ids }),
      leaseOf({ candidates: world.ids.slice(0, 3) }),
    ];
    world.begin().runUntil(() => world.holder() !== null, 2_000);
    const [holder, outsider] = [world.hosts[0]!, world.hosts[4]!];
    const heard = () => outsider.lease().holder?.owner.host ?? null;
    for (let look = 0; look < 60; look++) {
      world.run(1_000);
      expect(heard()).toBe(holder.self);
    }
    for (const other of world.hosts.slice(1))
      other.desire({ leases: world.leases.map((one) => ({ ...one, mayAcquire: false })) });
    holder.isAlive = false;
    expect(world.runUntil(() => heard() === null, 30_000)).toBeLessThan(20_000);
  });

  test('from non-voting candidates go to all voters', () => {
    const world = running({ hosts: 4, voters: 3 });
    world.run(5_000);
    const sent = listen(world);
    world.run(10_000);
    const watches = sent.filter(({ kind, from }) => kind === 'watch' && from === hostId(3));
    expect(new Set(watches.map(({ to }) => to))).toEqual(new Set(world.ids.slice(0, 3)));
    expect(watches.length / 3).toBeGreaterThanOrEqual(3);
  });

  test('from a candidate go to remote voters if its local voter is cut off from the holder, so that it can take over', () => {
    const world = running();
    world.run(3_000);
    const [holder, candidate] = [hostId(0), hostId(1)];
    const sent = listen(world);
    const record = world.lose;
    world.lose = (flight) =>
      record(flight) || [flight.from, flight.to].toSorted().join() === [holder, candidate].join();
    world.run(12_000);
    const asked = sent.filter(
      ({ kind, from, to }) => kind === 'watch' && from === candidate && to === hostId(2),
    );
    expect(asked.length).toBeGreaterThanOrEqual(3);
    world.hosts[2]!.desire({ leases: [leaseOf({ candidates: world.ids, mayAcquire: false })] });
    world.hosts[0]!.isAlive = false;
    expect(world.runUntil(() => world.holder() !== null, 5_000)).toBeLessThan(1_900);
    expect(world.holder()!.self).toBe(candidate);
  });

  test('from a candidate go to remote voters while its local voter abstains', () => {
    const world = running();
    world.run(3_000);
    world.hosts[1]!.event({ kind: 'clock', what: 'suspend' });
    const sent = listen(world);
    world.run(3_500);
    const asked = sent.filter(({ kind, from }) => kind === 'watch' && from === hostId(1));
    expect(new Set(asked.map(({ to }) => to))).toEqual(new Set([hostId(0), hostId(2)]));
  });
});

test('a host sends the renewals of its leases together', () => {
  const names = Array.from({ length: 20 }, (_, index) => `service/${env}/s${index}`);
  const world = new BenchWorld({ hosts: 3 });
  world.leases = names.map((name) => leaseOf({ name, candidates: world.ids }));
  world.begin();
  world.run(10_000);
  const before = world.hosts[0]!.core.status(world.hosts[0]!.now()).counters['turns']!;
  world.sent.length = 0;
  world.run(10_000);
  const times = accepts(world, 'renew').length / 2 / names.length;
  expect(times).toBeGreaterThan(20);
  expect(times).toBeLessThan(32);
  expect(
    world.hosts[0]!.core.status(world.hosts[0]!.now()).counters['turns']! - before,
  ).toBeGreaterThan(0);
});

test("the test's voter configurations start at number 0", () => {
  expect(chosenOf([hostId(0)]).config.n).toBe(0);
});
