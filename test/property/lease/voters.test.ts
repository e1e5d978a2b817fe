import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import {
  chooseVoters,
  nextWanted,
  voterCount,
  voterReplaceMs,
} from '../../../daemon/lease/chain/voters.ts';
import type { VoterHost } from '../../../daemon/lease/chain/voters.ts';
import { voterHost } from '../../unit/lease/voter-host.ts';

const hostOf = (index: number) => index.toString(16).padStart(32, '0') as HostId;

const member = (index: number, changes: Partial<VoterHost> = {}): VoterHost =>
  voterHost(hostOf(index), changes);

const anyHosts = fc.uniqueArray(fc.nat(30), { minLength: 1, maxLength: 12 }).chain((indexes) =>
  fc.tuple(
    ...indexes.map((index) =>
      fc
        .record({
          deadForMs: fc.constantFrom(null, null, null, 1_000, voterReplaceMs, voterReplaceMs * 9),
          location: fc.constantFrom('', 'east', 'west', 'north'),
          isWitness: fc.boolean(),
          isNever: fc.constantFrom(false, false, false, true),
          isMute: fc.constantFrom(false, false, false, true),
          isLeaving: fc.constantFrom(false, false, false, true),
        })
        .map((changes) => member(index, changes)),
    ),
  ),
);
const world = anyHosts.chain((hosts) =>
  fc.record({
    hosts: fc.constant(hosts as readonly VoterHost[]),
    current: fc
      .subarray(
        Array.from({ length: 31 }, (_, index) => hostOf(index)),
        { minLength: 1, maxLength: 5 },
      )
      .map((all) => all as readonly HostId[]),
    operatorChoice: fc.constant(null),
  }),
);
/** Generates the same inputs with an optional operator selection of voters. */
const chosenWorld = world.chain((input) =>
  fc.record({
    hosts: fc.constant(input.hosts),
    current: fc.constant(input.current),
    operatorChoice: fc.option(
      fc.subarray(
        input.hosts.map(({ host }) => host),
        { minLength: 1 },
      ),
    ),
  }),
);

const mayVote = ({ isNever, isMute, isLeaving }: VoterHost): boolean =>
  !isNever && !isMute && !isLeaving;

describe('voter selection', () => {
  test('does not depend on the order of hosts', async () => {
    await fc.assert(
      fc.property(world, fc.iterator(fc.nat()), (input, numbers) => {
        const shuffle = <T>(list: readonly T[]) =>
          list
            .map((item) => ({ item, key: numbers.next().value ?? 0 }))
            .toSorted((a, b) => a.key - b.key)
            .map(({ item }) => item);
        const other = { ...input, hosts: shuffle(input.hosts), current: shuffle(input.current) };
        expect(chooseVoters(other)).toEqual(chooseVoters(input));
      }),
    );
  });

  test('is idempotent', async () => {
    await fc.assert(
      fc.property(world, (input) => {
        const chosen = chooseVoters(input);
        expect(chooseVoters({ ...input, current: chosen })).toEqual(chosen);
      }),
    );
  });

  test('returns an odd, sorted set of eligible members that is no larger than the host count calls for', async () => {
    await fc.assert(
      fc.property(world, (input) => {
        const able = input.hosts.filter(mayVote);
        const chosen = chooseVoters(input);
        fc.pre(able.length > 0 && chosen.join() !== input.current.toSorted().join());
        const names = able.map(({ host }) => host);
        expect(chosen.every((host) => names.includes(host))).toBe(true);
        expect(chosen.length % 2).toBe(1);
        expect(chosen.length).toBeLessThanOrEqual(voterCount(able.length));
        expect(chosen).toEqual(chosen.toSorted());
        expect(new Set(chosen).size).toBe(chosen.length);
      }),
    );
  });

  test('keeps every voter that has not been dead for long if the number of voters is right, within two sites', async () => {
    await fc.assert(
      fc.property(world, (given) => {
        const input = {
          ...given,
          hosts: given.hosts.map((host) => ({
            ...host,
            location: host.location === 'east' ? 'east' : '',
          })),
        };
        const able = input.hosts.filter(mayVote);
        const kept = able.filter(
          ({ host, deadForMs }) =>
            input.current.includes(host) && (deadForMs ?? 0) < voterReplaceMs,
        );
        const chosen = chooseVoters(input);
        fc.pre(kept.length <= voterCount(able.length) && kept.length % 2 === 1);
        for (const { host } of kept) expect(chosen).toContain(host);
      }),
    );
  });

  test('gives no site a majority if hosts that can vote are online in three sites', async () => {
    await fc.assert(
      fc.property(world, (input) => {
        const online = input.hosts.filter((host) => mayVote(host) && host.deadForMs === null);
        fc.pre(new Set(online.map(({ location }) => location)).size >= 3);
        const chosen = chooseVoters(input);
        const voters = input.hosts.filter(({ host }) => chosen.includes(host));
        for (const site of Map.groupBy(voters, ({ location }) => location).values())
          expect(2 * site.length).toBeLessThan(chosen.length);
      }),
    );
  });

  test('moves no more voters than it takes to end the majority of a site', () => {
    const sites = ['north', 'north', 'north', 'east', 'east', 'west'];
    const hosts = sites.map((location, index) => member(index, { location }));
    const current = [0, 1, 2, 3, 5].map(hostOf);
    const chosen = chooseVoters({ hosts, current, operatorChoice: null });
    expect(chosen.filter((host) => !current.includes(host))).toEqual([hostOf(4)]);
    expect(chosen).toHaveLength(5);
    const mixed = { hosts, current, operatorChoice: null, keepsMajority: true };
    expect(chooseVoters(mixed)).toEqual(current);
  });

  test('never adds a dead host or one without a guard, even if an operator selected it', async () => {
    await fc.assert(
      fc.property(chosenWorld, (input) => {
        const dead = input.hosts.filter(({ deadForMs, isMute }) => deadForMs !== null || isMute);
        const chosen = chooseVoters(input);
        for (const { host } of dead) {
          if (!input.current.includes(host)) expect(chosen).not.toContain(host);
        }
      }),
    );
  });
});

describe('the steps toward the selected voters', () => {
  test('converge, and never remove a live voter while a dead one could be removed', async () => {
    await fc.assert(
      fc.property(chosenWorld, (input) => {
        const isAlive = (host: HostId): boolean =>
          input.hosts.some((one) => one.host === host && one.deadForMs === null);
        const next = nextWanted(input);
        const wanted = chooseVoters(input);
        const removed = input.current.filter((host) => !next.includes(host));
        const canGo = input.current.filter((host) => !wanted.includes(host) && !isAlive(host));
        if (next.join() !== wanted.join() && removed.some(isAlive))
          expect(canGo.every((host) => removed.includes(host))).toBe(true);
        let current = input.current;
        for (let step = 0; step < 8; step++) current = nextWanted({ ...input, current });
        expect(current).toEqual(chooseVoters({ ...input, current }));
      }),
    );
  });

  test('remove dead voters first and then leaving ones when shrinking from three to one', () => {
    const voters = [0, 1, 2].map(hostOf);
    const step = (hosts: readonly VoterHost[], current: readonly HostId[] = voters) =>
      nextWanted({ hosts, current, operatorChoice: null });
    expect(step([member(0), member(1)])).toEqual([0, 1].map(hostOf));
    expect(step([member(0), member(2)])).toEqual([0, 2].map(hostOf));
    expect(step([member(1), member(2)])).toEqual([1, 2].map(hostOf));
    expect(step([member(1), member(2)], [1, 2].map(hostOf))).toHaveLength(1);
    const leaves = member(2, { isLeaving: true });
    expect(step([member(0), member(1), leaves])).toEqual([0, 1].map(hostOf));
    const lost = member(1, { deadForMs: 1 });
    expect(step([member(0), lost, leaves])).toEqual([0, 2].map(hostOf));
    expect(step([member(0), lost, leaves], [0, 2].map(hostOf))).toEqual([hostOf(0)]);
  });
});

describe('voter selection by number of hosts', () => {
  const founder = [hostOf(0)];
  const choose = (hosts: readonly VoterHost[], current: readonly HostId[] = founder) =>
    chooseVoters({ hosts, current, operatorChoice: null });
  const some = (count: number) => Array.from({ length: count }, (_, index) => member(index));

  test.each([
    [1, 1],
    [2, 1],
    [3, 3],
    [4, 3],
    [5, 5],
    [99, 5],
    [100, 7],
  ])('%i hosts get %i voters', (hosts, votes) => {
    const chosen = choose(some(hosts));
    expect(chosen.length).toBe(votes);
    expect(chosen).toContain(hostOf(0));
  });

  test('two hosts keep their current voter unless an operator selects others', () => {
    expect(choose(some(2), [hostOf(1)])).toEqual([hostOf(1)]);
    const pair = [hostOf(0), hostOf(1)];
    const input = { hosts: some(2), current: founder, operatorChoice: pair };
    expect(chooseVoters(input)).toEqual(pair);
  });

  test("an operator's selection waits for offline hosts, and a pair waits for both", () => {
    const all = [0, 1, 2].map(hostOf);
    const choose2 = (hosts: readonly VoterHost[], current: readonly HostId[], of: number[]) =>
      chooseVoters({ hosts, current, operatorChoice: of.map(hostOf) });
    const dead = member(1, { deadForMs: 1 });
    expect(choose2([member(0), dead], founder, [0, 1])).toEqual(founder);
    expect(choose2([member(0), member(1, { isMute: true })], founder, [0, 1])).toEqual(founder);
    expect(choose2([member(0), dead, member(2)], founder, [0, 1, 2])).toEqual(founder);
    // If the selection includes a dead voter, a pair waits for it, but selections of one or three do not.
    expect(choose2([member(0), dead, member(2)], all, [0, 1])).toEqual(all);
    expect(choose2([member(0), dead, member(2)], all, [0])).toEqual(founder);
    expect(choose2([member(0), dead, member(2), member(3)], all, [0, 1, 3])).toEqual(
      [0, 1, 3].map(hostOf),
    );
  });

  test('two hosts and a witness get three voters', () => {
    expect(choose([...some(2), member(7, { isWitness: true })]).length).toBe(3);
    const chosen = choose([...some(3), member(7, { isWitness: true })]);
    expect(chosen).toContain(hostOf(7));
  });

  test('a witness is not the sole voter beside a server', () => {
    const hosts = [member(0), member(7, { isWitness: true })];
    const current = [0, 1, 7].map(hostOf);
    expect(chooseVoters({ hosts, current, operatorChoice: null })).toEqual([hostOf(0)]);
  });

  test('a voter that lost state is removed by a majority of the others and then added again', () => {
    const voters = [0, 1, 2].map(hostOf);
    const forgot = (index: number) =>
      some(3).map((one) => ({ ...one, hasForgotten: one.host === hostOf(index) }));
    const rest = [hostOf(0), hostOf(2)];
    expect(choose(forgot(1), voters)).toEqual(rest);
    const operatorChoice = voters;
    expect(chooseVoters({ hosts: forgot(1), current: voters, operatorChoice })).toEqual(rest);
    // Once removed, the voter that lost state can be selected again.
    expect(choose(forgot(1), rest)).toEqual(voters);
    expect(choose(some(3), rest)).toEqual(voters);
    // In a pair, the remaining voter is not a majority.
    const pair = [hostOf(0), hostOf(1)];
    const input = { hosts: forgot(1).slice(0, 2), current: pair, operatorChoice: pair };
    expect(chooseVoters(input)).toEqual(pair);
  });

  test('a dead voter is replaced after ten minutes by a live host', () => {
    const voters = [0, 1, 2].map(hostOf);
    const dead = (ms: number) => [...some(2), member(2, { deadForMs: ms }), member(3)];
    expect(choose(dead(voterReplaceMs - 1), voters)).toEqual(voters);
    expect(choose(dead(voterReplaceMs), voters)).toEqual([0, 1, 3].map(hostOf));
    expect(choose(dead(voterReplaceMs).slice(0, 3), voters)).toEqual(voters);
  });

  test('a voter that is leaving is replaced immediately', () => {
    const hosts = [...some(2), member(2, { isLeaving: true }), member(3)];
    expect(choose(hosts, [0, 1, 2].map(hostOf))).toEqual([0, 1, 3].map(hostOf));
  });

  test('hosts in other locations are preferred', () => {
    const east = [0, 1, 2, 3].map((index) => member(index, { location: 'east' }));
    const west = member(8, { location: 'west' });
    const north = member(9, { location: 'north' });
    expect(choose([...east, west].slice(1), [hostOf(1)])).toContain(west.host);
    const chosen = choose([east[0], east[1], west, north].filter((one) => one !== undefined));
    expect(chosen).toEqual([0, 8, 9].map(hostOf));
  });

  test('the current voters stay if no eligible host is left', () => {
    expect(chooseVoters({ hosts: [], current: founder, operatorChoice: null })).toEqual(founder);
    const gone = { hosts: some(2), current: founder, operatorChoice: [hostOf(9)] };
    expect(chooseVoters(gone)).toEqual(founder);
  });
});

test.each([0, 1])(
  'when the third host leaves, host %i keeps the only vote if it runs the services',
  (holder) => {
    const hosts = [0, 1, 2].map((index) =>
      member(index, { heldCount: Number(index === holder), isLeaving: index === 2 }),
    );
    const next = (current: readonly HostId[]) =>
      nextWanted({ hosts, current, operatorChoice: null });
    expect(next(next([0, 1, 2].map(hostOf)))).toEqual([hostOf(holder)]);
  },
);
