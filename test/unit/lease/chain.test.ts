import { describe, expect, test } from 'vitest';
import { firstConfig, voteWaitMs } from '../../../daemon/lease/chain/voter-config.ts';
import { intentIdleMs } from '../../../daemon/lease/chain/chain-voter.ts';
import type { ChosenConfig } from '../../../daemon/lease/model.ts';
import { ChainWorld, host, hosts, worldEnv } from './chain-world.ts';

const waitMs = voteWaitMs(5_000);

/** Creates a simulation of the hosts in `names` and runs it until all of `voters` have adopted that voter set. */
function grown(names: string, voters: string, seed = 1): ChainWorld {
  const world = new ChainWorld(names, { seed });
  want(world, 'a', voters);
  const isDone = world.run(120_000, () => world.agree(voters, voters));
  if (!isDone) throw new Error(`not grown: ${world.voters('a')}`);
  want(world, 'a', null);
  world.run(10_000);
  return world;
}

function want(world: ChainWorld, letter: string, voters: string | null): void {
  const one = world.host(letter);
  one.run((now) => one.chain.want(voters === null ? null : hosts(voters), now));
}

function force(world: ChainWorld, letter: string, voters: string, dead: string) {
  const one = world.host(letter);
  const answer = one.chain.force(hosts(voters), hosts(dead), world.now());
  one.carryOut(answer.isOk ? answer.effects : []);
  return answer;
}

describe('the voter chain', () => {
  test('starts with the founder as the only voter, and stores that before acting on it', () => {
    const world = new ChainWorld('ab');
    expect(world.voters('a')).toBe('a');
    expect(world.host('a').chain.isVoter()).toBe(true);
    expect(world.host('a').chain.ref()).toEqual({ env: worldEnv, generation: 0, n: 0 });
    expect(world.host('b').chain.current()).toBeNull();
    expect(world.host('b').chain.ref().n).toBe(-1);
  });

  test('grows from one voter to three and five and shrinks again, one voter at a time', () => {
    const world = new ChainWorld('abcde');
    want(world, 'a', 'abc');
    expect(world.run(60_000, () => world.agree('abc', 'abc'))).toBe(true);
    want(world, 'a', 'abcde');
    expect(world.run(60_000, () => world.agree('abcde', 'abcde'))).toBe(true);
    want(world, 'a', 'ace');
    expect(world.run(60_000, () => world.agree('ace', 'ace'))).toBe(true);
    expect(world.host('b').chain.isVoter()).toBe(false);
    const sizes = [...world.links.values()].map((link) => link.config.voters.length);
    expect(sizes).toEqual([1, 2, 3, 4, 5, 4, 3]);
  });

  test('adds a host only once it is online and can vote', () => {
    const world = grown('ab', 'a');
    const isAdded = () => world.voters('a') === 'ab';
    world.host('b').isUp = false;
    want(world, 'a', 'ab');
    expect(world.run(30_000, isAdded)).toBe(false);
    Object.assign(world.host('b'), { isUp: true, isSilent: true });
    expect(world.run(30_000, isAdded)).toBe(false);
    world.host('b').isSilent = false;
    expect(world.run(30_000, isAdded)).toBe(true);
  });

  test('lets a host add itself only once it can vote', () => {
    const world = grown('ab', 'ab');
    want(world, 'a', 'a');
    expect(world.run(30_000, () => world.agree('ab', 'a'))).toBe(true);
    want(world, 'a', null);
    const isAdded = () => world.voters('a') === 'ab';
    world.host('b').isSilent = true;
    want(world, 'b', 'ab');
    expect(world.run(30_000, isAdded)).toBe(false);
    world.host('b').isSilent = false;
    expect(world.run(30_000, isAdded)).toBe(true);
  });

  test('can replace every voter without ever having fewer than three', () => {
    const world = grown('abcdef', 'abc');
    const before = world.links.size;
    want(world, 'a', 'def');
    expect(world.run(120_000, () => world.agree('def', 'def'))).toBe(true);
    const sizes = [...world.links.values()].slice(before).map((link) => link.config.voters.length);
    expect(sizes).toEqual([4, 3, 4, 3, 4, 3]);
  });

  test("lets no voter vote before the previous configuration's leases have expired", () => {
    const world = new ChainWorld('abc');
    const startMs = world.nowMs;
    want(world, 'a', 'ab');
    expect(world.run(waitMs - 1, () => world.voters('a') === 'ab')).toBe(false);
    expect(world.run(500, () => world.agree('ab', 'ab'))).toBe(true);
    expect(world.nowMs - startMs).toBeGreaterThanOrEqual(waitMs);
  });

  test('restarts that wait after a process restart', () => {
    const world = grown('abcd', 'abc');
    world.run(waitMs * 2);
    world.host('b').crash();
    world.host('c').crash();
    world.host('b').restart();
    world.host('c').restart();
    want(world, 'a', 'abcd');
    expect(world.run(waitMs - 100, () => world.voters('a') === 'abcd')).toBe(false);
    expect(world.run(20_000, () => world.agree('abcd', 'abcd'))).toBe(true);
  });

  test('makes a pair require both voters for renewals before it changes, even across a restart', () => {
    const world = grown('abc', 'ab');
    world.run(waitMs * 3);
    expect(world.host('a').chain.isFull()).toBe(false);
    want(world, 'a', 'abc');
    world.run(1_000);
    expect(world.host('a').chain.isFull()).toBe(true);
    expect(world.host('b').chain.isFull()).toBe(true);
    world.host('b').crash();
    world.host('b').restart();
    expect(world.host('b').chain.isFull()).toBe(true);
    expect(world.run(waitMs - 1_100, () => world.voters('a') === 'abc')).toBe(false);
    expect(world.run(20_000, () => world.agree('abc', 'abc'))).toBe(true);
    expect(world.host('b').chain.isFull()).toBe(false);
  });

  test('does not propose to a pair with a dead voter, so that the holder keeps its lease', () => {
    const world = grown('abc', 'ab');
    world.run(waitMs * 3);
    world.host('b').crash();
    want(world, 'a', 'abc');
    world.run(60_000);
    expect(world.host('a').chain.isFull()).toBe(false);
    want(world, 'a', null);
    const c = world.host('c');
    c.run((now) => c.chain.adopt(world.host('a').chain.current() as ChosenConfig, now));
    want(world, 'c', 'abc');
    world.run(60_000);
    expect(world.host('a').chain.isFull()).toBe(false);
    world.host('b').restart();
    expect(world.run(60_000, () => world.agree('abc', 'abc'))).toBe(true);
  });

  test('withdraws the intent to reconfigure when no proposer pursues the change', () => {
    const world = grown('abc', 'ab');
    world.run(waitMs * 3);
    want(world, 'a', 'abc');
    world.run(500);
    want(world, 'a', null);
    world.run(intentIdleMs - 1_000);
    expect(world.host('b').chain.isFull()).toBe(true);
    world.run(2_000);
    expect(world.host('b').chain.isFull()).toBe(false);
    expect(world.host('a').chain.isFull()).toBe(false);
    world.host('b').crash();
    world.host('b').restart();
    expect(world.host('b').chain.isFull()).toBe(false);
    want(world, 'a', 'abc');
    expect(world.run(waitMs - 100, () => world.voters('a') === 'abc')).toBe(false);
    expect(world.run(20_000, () => world.agree('abc', 'abc'))).toBe(true);
  });

  test('keeps the intent of a voter that has accepted the change', () => {
    const world = grown('abc', 'ab');
    world.run(waitMs * 3);
    world.filter = ({ message }) => message.kind !== 'chain-accepted';
    want(world, 'a', 'abc');
    world.run(waitMs + 2_000);
    want(world, 'a', null);
    world.run(intentIdleMs * 2);
    expect(world.host('b').chain.isFull()).toBe(true);
  });

  test('cannot be changed by a minority', () => {
    const world = grown('abcd', 'abc');
    world.run(waitMs);
    world.host('b').crash();
    world.host('c').crash();
    want(world, 'a', 'abcd');
    world.run(120_000);
    expect(world.voters('a')).toBe('abc');
  });

  test('gets no vote from a voter that is abstaining after its start', () => {
    const world = grown('abcd', 'abc');
    world.run(waitMs);
    world.host('b').isSilent = true;
    world.host('c').crash();
    want(world, 'a', 'abcd');
    world.run(30_000);
    expect(world.voters('a')).toBe('abc');
    world.host('b').isSilent = false;
    expect(world.run(30_000, () => world.voters('a') === 'abcd')).toBe(true);
  });

  test('lets a non-voter propose a change', () => {
    const world = grown('abcd', 'abc');
    const chosen = world.host('a').chain.current() as ChosenConfig;
    const d = world.host('d');
    d.run((now) => d.chain.adopt(chosen, now));
    want(world, 'd', 'abd');
    expect(world.run(60_000, () => world.agree('abcd', 'abd'))).toBe(true);
  });

  test('lets the next proposer complete a previously accepted change', () => {
    const world = grown('abcd', 'abc');
    world.run(waitMs);
    world.filter = ({ message, to }) => !(message.kind === 'chain-accepted' && to === host('a'));
    want(world, 'a', 'abcd');
    world.run(2_000);
    world.host('a').crash();
    world.filter = () => true;
    want(world, 'b', 'bc');
    world.run(5_000);
    expect(world.links.get('0.3')?.config.voters).toEqual(hosts('abcd'));
  });

  test('sends the current configuration to a returning host that uses an old one', () => {
    const world = grown('abcd', 'abc');
    world.host('c').crash();
    world.run(waitMs);
    want(world, 'a', 'abd');
    world.run(60_000, () => world.agree('abd', 'abd'));
    world.host('c').restart();
    expect(world.voters('c')).toBe('abc');
    const c = world.host('c');
    const a = world.host('a');
    const met = a.chain.meet(c.id, c.chain.ref(), world.now());
    expect(met.isOurs).toBe(false);
    a.carryOut(met.effects);
    world.run(100);
    expect(world.voters('c')).toBe('abd');
    expect(c.adoptions.at(-1)?.mustDrop).toBe(false);
  });

  test('makes a host request the configuration when it sees a newer number', () => {
    const world = grown('abcd', 'abc');
    const [a, d] = [world.host('a'), world.host('d')];
    d.carryOut(d.chain.meet(a.id, a.chain.ref(), world.now()).effects);
    world.run(100);
    expect(world.voters('d')).toBe('abc');
    expect(d.chain.meet(a.id, a.chain.ref(), world.now()).isOurs).toBe(true);
  });

  test("takes a majority's highest epochs as floors and passes them to a new voter", () => {
    const world = grown('abcd', 'abc');
    const owner = { host: host('b'), session: 'e'.repeat(24) };
    for (const letter of 'bc') world.host(letter).raise([{ name: 'lock/x', epoch: 7, owner }], 0);
    world.host('c').crash();
    world.run(waitMs);
    want(world, 'a', 'abcd');
    expect(world.run(60_000, () => world.voters('d') === 'abcd')).toBe(true);
    expect(world.host('d').epoch('lock/x')).toBe(7);
    expect(world.host('d').epochs.get('lock/x')?.owner).toEqual(owner);
  });

  test('changes the maximum exclusion period in a separate step, and waits for the longer of the two', () => {
    const world = grown('abc', 'abc');
    const a = world.host('a');
    a.run((now) => a.chain.wantTtlMsMax(15_000, now));
    const ttl = () => a.chain.current()?.config.ttlMsMax;
    expect(world.run(60_000, () => ttl() === 15_000)).toBe(true);
    expect(world.voters('a')).toBe('abc');
    world.run(voteWaitMs(15_000));
    a.run((now) => a.chain.wantTtlMsMax(5_000, now));
    expect(world.run(60_000, () => ttl() === 5_000)).toBe(true);
    expect(a.chain.exclusionMsMax()).toBe(15_000);
    const sinceMs = world.nowMs;
    a.run((now) => a.chain.wantTtlMsMax(null, now));
    want(world, 'a', 'ab');
    expect(world.run(60_000, () => world.voters('a') === 'ab')).toBe(true);
    expect(world.nowMs - sinceMs).toBeGreaterThanOrEqual(voteWaitMs(15_000));
  });
});

describe('invalid voter configurations', () => {
  const world = grown('abcd', 'abc');
  const a = world.host('a');
  const now = a.chain.current() as ChosenConfig;
  const next: ChosenConfig = {
    config: { ...now.config, n: now.config.n + 1, voters: hosts('abcd') },
    electorate: hosts('abc'),
    votes: hosts('ab'),
  };

  test.each<[string, ChosenConfig]>([
    ['without a majority', { ...next, votes: hosts('a') }],
    ['with votes from non-voters', { ...next, votes: hosts('ad') }],
    ['with a vote counted twice', { ...next, votes: hosts('aa') }],
    ['elected by the wrong voters', { ...next, electorate: hosts('abd'), votes: hosts('abd') }],
    [
      'with the wrong predecessor',
      { ...next, config: { ...next.config, prevHash: '0'.repeat(64) } },
    ],
    ['swapping a voter in one step', { ...next, config: { ...next.config, voters: hosts('abd') } }],
    ['from another environment', { ...next, config: { ...next.config, env: 'test' } }],
    ['from another founder', firstConfig(worldEnv, host('d'))],
    ['unsorted', { ...next, config: { ...next.config, voters: [...hosts('abcd')].toReversed() } }],
    ['far ahead without votes', { ...next, config: { ...next.config, n: 99 }, votes: [] }],
  ])('are rejected: %s', (_, chosen) => {
    expect(a.chain.adopt(chosen, world.now()).filter((one) => one.kind === 'persist')).toEqual([]);
    world.run(100);
    expect(world.voters('a')).toBe('abc');
  });

  test('raise a single alarm when two share a number', () => {
    const other = { ...now, config: { ...now.config, ttlMsMax: 6_000 } };
    const effects = a.chain.adopt(other, world.now());
    expect(effects).toMatchObject([{ notice: { event: 'lease.chain-forked', severity: 'alarm' } }]);
    expect(a.chain.adopt(other, world.now())).toEqual([]);
  });
});

describe('forcing new voters', () => {
  test('makes the survivors a new generation after twice the maximum exclusion period, and raises all epochs', () => {
    const world = grown('abc', 'abc');
    world
      .host('a')
      .raise(
        [{ name: 'lock/x', epoch: 3, owner: { host: host('b'), session: 'e'.repeat(24) } }],
        0,
      );
    world.host('b').crash();
    world.host('c').crash();
    const startMs = world.nowMs;
    expect(force(world, 'a', 'a', 'bc')).toMatchObject({ isOk: true, waitMs: 10_000 });
    expect(world.run(9_900, () => world.voters('a') === 'a')).toBe(false);
    expect(world.run(10_000, () => world.voters('a') === 'a')).toBe(true);
    expect(world.nowMs - startMs).toBeGreaterThanOrEqual(10_000);
    expect(world.host('a').chain.ref().generation).toBe(1);
    expect(world.host('a').epoch('lock/x')).toBe(3 + 2 ** 20);
    expect(world.host('a').epoch('lock/other')).toBe(2 ** 20);
    expect(world.host('a').adoptions.at(-1)?.mustDrop).toBe(false);
  });

  test('works with two of five voters, and returning old voters drop their grants', () => {
    const world = grown('abcde', 'abcde');
    for (const letter of 'cde') world.host(letter).crash();
    force(world, 'b', 'ab', 'cde');
    expect(world.run(40_000, () => world.agree('ab', 'ab'))).toBe(true);
    for (const letter of 'ab') expect(world.host(letter).adoptions.at(-1)?.mustDrop).toBe(false);
    for (const letter of 'cde') world.host(letter).restart();
    const c = world.host('c');
    want(world, 'c', 'abcde');
    world.run(500);
    expect(c.adoptions.at(-1)).toMatchObject({ mustDrop: true });
    want(world, 'c', null);
    want(world, 'b', 'abc');
    expect(world.run(60_000, () => world.agree('abc', 'abc'))).toBe(true);
    expect(world.host('a').chain.ref().generation).toBe(1);
  });

  test('works when no voter is left', () => {
    const world = grown('abcd', 'abc');
    const d = world.host('d');
    d.run((now) => d.chain.adopt(world.host('a').chain.current() as ChosenConfig, now));
    for (const letter of 'abc') world.host(letter).crash();
    expect(force(world, 'd', 'd', 'abc').isOk).toBe(true);
    expect(world.run(20_000, () => world.voters('d') === 'd')).toBe(true);
  });

  test('needs every survivor, and reports a failure if one does not respond', () => {
    const world = grown('abcde', 'abcde');
    for (const letter of 'bcde') world.host(letter).crash();
    force(world, 'a', 'ab', 'cde');
    world.run(200_000);
    expect(world.voters('a')).toBe('abcde');
    expect(world.host('a').events).toContain('lease.force-failed');
    expect(force(world, 'a', 'a', 'bcde').isOk).toBe(true);
    expect(world.run(20_000, () => world.voters('a') === 'a')).toBe(true);
  });

  test('is canceled when a survivor learns of a newer configuration', () => {
    const world = grown('abcd', 'abc');
    world.run(waitMs);
    world.filter = ({ to }) => to !== host('c');
    want(world, 'a', 'abcd');
    expect(world.run(60_000, () => world.agree('abd', 'abcd'))).toBe(true);
    world.filter = () => true;
    want(world, 'a', null);
    world.host('a').crash();
    world.host('b').crash();
    expect(world.voters('c')).toBe('abc');
    expect(force(world, 'c', 'c', 'ab').isOk).toBe(true);
    const c = world.host('c');
    c.run((now) => c.chain.adopt(world.host('d').chain.current() as ChosenConfig, now));
    world.run(60_000);
    expect(world.voters('c')).toBe('abcd');
    expect(c.events).toContain('lease.force-failed');
  });

  test('twice concurrently results in one generation for all participants', () => {
    const world = grown('abcd', 'abcd');
    for (const letter of 'cd') world.host(letter).crash();
    force(world, 'a', 'ab', 'cd');
    force(world, 'b', 'ab', 'cd');
    expect(world.run(60_000, () => world.agree('ab', 'ab'))).toBe(true);
    world.run(60_000);
    expect(world.host('a').chain.ref()).toEqual(world.host('b').chain.ref());
  });

  test('again with other survivors uses a new generation, because the first may still be chosen', () => {
    const world = grown('abcde', 'abcde');
    for (const letter of 'de') world.host(letter).crash();
    world.filter = ({ message }) => message.kind !== 'chain-accepted';
    force(world, 'a', 'abc', 'de');
    world.run(11_000);
    world.filter = () => true;
    for (const letter of 'bc') world.host(letter).crash();
    world.host('a').restart();
    expect(force(world, 'a', 'a', 'bcde').isOk).toBe(true);
    expect(world.run(30_000, () => world.voters('a') === 'a')).toBe(true);
    expect(world.host('a').chain.ref().generation).toBeGreaterThan(1);
  });

  test('counts every survivor that was asked as a participant, even if it was also asked for a higher generation', () => {
    const world = grown('abc', 'abc');
    const [a, b] = [world.host('a'), world.host('b')];
    const ballot = { counter: 9, host: a.id, session: 'f'.repeat(24) };
    const ask = { kind: 'chain-prepare', env: worldEnv, n: -1, ballot } as const;
    for (const generation of [1, 5])
      b.run((now) => b.chain.handle(a.id, { ...ask, generation }, now));
    b.restart();
    const { config } = a.chain.current() as ChosenConfig;
    const forced = (generation: number): ChosenConfig => ({
      config: { ...config, n: config.n + 1, generation, voters: hosts('ab') },
      electorate: hosts('ab'),
      votes: hosts('ab'),
    });
    b.run((now) => b.chain.adopt(forced(1), now));
    expect(b.adoptions.at(-1)).toMatchObject({ chosen: forced(1), mustDrop: false });
    // This host was never asked to vote for this generation.
    b.run((now) => b.chain.adopt(forced(2), now));
    expect(b.adoptions.at(-1)).toMatchObject({ chosen: forced(2), mustDrop: true });
    b.run((now) => b.chain.adopt(forced(5), now));
    expect(b.adoptions.at(-1)).toMatchObject({ chosen: forced(5), mustDrop: false });
  });

  test.each([
    ['a host that is not among the survivors', 'b', 'ac', /not listed as a survivor/],
    ['an unlisted voter', 'a', 'b', /listed as neither surviving nor dead: c/],
    ['a host listed as both dead and alive', 'ab', 'bc', /listed as both surviving and dead/],
    ['a survivor that is not a voter', 'ad', 'bc', /not current voters: d/],
    ['an empty survivor list', '', 'abc', /each surviving host exactly once/],
    ['a duplicate survivor', 'aa', 'bc', /each surviving host exactly once/],
  ])('is rejected for %s', (_, survivors, dead, reason) => {
    const world = grown('abcd', 'abc');
    const answer = force(world, 'a', survivors, dead);
    expect(answer).toMatchObject({ isOk: false, reason: expect.stringMatching(reason) });
  });
});

describe('a voter whose log lost records from the middle', () => {
  /** Restarts a host with a marker that its log has lost records. */
  function forget(world: ChainWorld, letter: string): void {
    const { generation, n } = world.host(letter).chain.ref();
    const beyond = { env: worldEnv, generation, n, ttlMsMax: 5_000 };
    const one = world.host(letter);
    one.crash();
    one.durable.push({ kind: 'forgotten', isOn: true, beyond });
    one.restart();
    world.run(waitMs);
  }

  const hasForgotten = (world: ChainWorld, letter: string) => world.host(letter).chain.hasForgotten;

  test('abstains from all votes, even after further restarts', () => {
    const world = grown('abcd', 'abc');
    forget(world, 'c');
    world.host('b').crash();
    want(world, 'a', 'abcd');
    world.run(60_000);
    world.host('c').restart();
    world.run(60_000);
    expect(world.voters('a')).toBe('abc');
    expect(hasForgotten(world, 'c')).toBe(true);
  });

  test('is removed by the others, readmitted, and votes again', () => {
    const world = grown('abcd', 'abc');
    forget(world, 'c');
    want(world, 'a', 'ab');
    expect(world.run(60_000, () => world.agree('abc', 'ab'))).toBe(true);
    expect(hasForgotten(world, 'c')).toBe(false);
    expect(world.host('c').adoptions.at(-1)).toMatchObject({ endsLoss: true });
    want(world, 'a', 'abc');
    expect(world.run(60_000, () => world.agree('abc', 'abc'))).toBe(true);
    world.host('b').crash();
    want(world, 'a', 'abcd');
    expect(world.run(60_000, () => world.agree('acd', 'abcd'))).toBe(true);
    world.host('c').restart();
    expect(hasForgotten(world, 'c')).toBe(false);
  });

  test('is not readmitted by a configuration from before it lost state', () => {
    const world = grown('abcd', 'abc');
    const c = world.host('c');
    const now = c.chain.current() as ChosenConfig;
    const without = { ...now, config: { ...now.config, n: now.config.n + 1, voters: hosts('ab') } };
    const within = { ...now, config: { ...now.config, n: now.config.n + 2 } };
    c.crash();
    const { generation, n } = within.config;
    const beyond = { env: worldEnv, generation, n, ttlMsMax: 5_000 };
    c.durable.push({ kind: 'forgotten', isOn: true, beyond });
    c.restart();
    for (const each of [without, within]) {
      const link = { ...each, electorate: hosts('ab'), votes: hosts('ab') };
      c.run((at) => c.chain.adopt(link, at));
      expect(hasForgotten(world, 'c')).toBe(true);
    }
  });

  test('does not make the other voter of a pair record an intent to reconfigure', () => {
    const world = grown('abc', 'ab');
    forget(world, 'b');
    for (const letter of 'ab') want(world, letter, 'abc');
    world.run(60_000);
    expect(world.host('a').chain.isFull()).toBe(false);
    expect(world.voters('a')).toBe('ab');
  });

  test('takes part in forcing voters, which exceeds every generation and epoch that it may have known', () => {
    const world = grown('abc', 'a');
    const a = world.host('a');
    a.crash();
    const beyond = { env: worldEnv, generation: 3, n: 40, ttlMsMax: 15_000 };
    a.durable.push({ kind: 'forgotten', isOn: true, beyond });
    a.restart();
    expect(force(world, 'a', 'a', '')).toMatchObject({ isOk: true, waitMs: 30_000 });
    expect(world.run(60_000, () => a.chain.ref().generation === 4)).toBe(true);
    expect(hasForgotten(world, 'a')).toBe(false);
    expect(a.epoch('lock/x')).toBe(4 * 2 ** 20);
    expect(a.adoptions.at(-1)).toMatchObject({ mustDrop: false, endsLoss: true });
  });

  test('reports its previous generation to the host that forces new voters', () => {
    const world = grown('abc', 'abc');
    const b = world.host('b');
    b.crash();
    const beyond = { env: worldEnv, generation: 2, n: 40, ttlMsMax: 5_000 };
    b.durable.push({ kind: 'forgotten', isOn: true, beyond });
    b.restart();
    world.host('c').crash();
    force(world, 'a', 'ab', 'c');
    expect(world.run(60_000, () => world.agree('ab', 'ab'))).toBe(true);
    expect(world.host('a').chain.ref().generation).toBe(3);
  });
});
