/**
 * Simulates the voters' ledgers under lost requests and answers, partitions, crashes and failing disks. Several
 * machines have the same host key, and each collects every vote that it can get.
 */
import { describe, expect, it } from 'vitest';
import { hex } from '../../crdt/ids.ts';
import type { KeyPair, Storage } from '../../daemon/base/ports.ts';
import { isAccepted, Ledger } from '../../plugins/reboots/protocol/ledger.ts';
import {
  createProof,
  hasQuorum,
  openProof,
  voteBytes,
} from '../../plugins/reboots/protocol/proof.ts';
import { noAck, type Claim, type Entry } from '../../plugins/reboots/protocol/records.ts';
import type { Policy } from '../../plugins/reboots/protocol/rules.ts';
import { testSize } from '../run/test-size.ts';
import { Scheduler } from './scheduler.ts';
import { SimCrypto } from './sim-crypto.ts';
import { SimRandom } from './sim-random.ts';

type Mutant = 'answers before writing' | 'forgets the previous boot';

const crypto = new SimCrypto();
const asker = { clusterId: 'cluster', node: 'host' };
const policy: Policy = {
  isEnforced: true,
  isAsking: false,
  hasVolatileSecrets: true,
  drainedBoot: null,
  ack: noAck,
};
const faultsMs = 2_000;
const seeds = Array.from({ length: testSize({ quick: 150, full: 3_000 }) }, (_, seed) => seed);

class Voter {
  readonly keys: KeyPair;
  readonly id: string;
  /** The entries that this voter has received from the others. */
  readonly heard = new Map<string, Entry>();
  ledger: Ledger;
  isCut = false;
  /** Counts crashes, so that nothing of an earlier process runs after one. */
  life = 0;
  #disk: Uint8Array | null = null;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.keys = crypto.keyPair(world.random.bytes(32));
    this.id = hex(this.keys.publicKey);
    this.ledger = this.#open();
  }

  crash(): void {
    this.life++;
    this.heard.clear();
    this.ledger = this.#open();
  }

  answer(bytes: Uint8Array, reply: (vote: Uint8Array) => void): void {
    const { claim } = openProof(crypto, asker, this.id, bytes)!;
    const others = [...this.heard.values()].map((entry) => ({ isOwn: false, entry }));
    const request = { boot: { ...claim, networks: [] }, from: [], atMs: 0, isInWindow: false };
    this.ledger.record({ host: 'host', isSelf: false, others, policy }, request, (verdict) => {
      if (isAccepted(verdict)) reply(this.keys.sign(voteBytes(asker, claim)));
    });
  }

  #open(): Ledger {
    const { scheduler, random, mutant } = this.#world;
    const { life } = this;
    let syncedMs = 0;
    const writeFile: Storage['writeFile'] = (_, bytes, synced) => {
      const isEarly = mutant === 'answers before writing';
      if (isEarly) scheduler.after(0, () => synced());
      syncedMs = Math.max(syncedMs, scheduler.nowMs + random.between(1, 150));
      scheduler.at(syncedMs, () => {
        if (life !== this.life) return;
        const isFull = !isEarly && this.#world.isFaulty && random.chance(0.1);
        if (!isFull) this.#disk = bytes;
        if (!isEarly) synced(isFull ? new Error('disk full') : undefined);
      });
    };
    const bytes = mutant === 'forgets the previous boot' ? null : this.#disk;
    return new Ledger({ readFile: () => ({ bytes, damage: null }), writeFile });
  }
}

class Machine {
  readonly keys: KeyPair;
  readonly claim: Claim;
  readonly votes = new Map<string, Uint8Array>();
  readonly #world: World;

  constructor(world: World, id: string, number: number) {
    this.#world = world;
    this.keys = crypto.keyPair(world.random.bytes(32));
    this.claim = { id, number, key: hex(this.keys.publicKey), isClean: false };
    this.#ask();
  }

  get hasQuorum(): boolean {
    const proof = openProof(crypto, asker, 'vault', createProof(asker, 'vault', this, this.votes));
    const voters = this.#world.voters.map(({ id }) => id);
    return hasQuorum(crypto, asker, proof!, voters);
  }

  #ask(): void {
    const world = this.#world;
    for (const voter of world.voters.filter(({ id }) => !this.votes.has(id)))
      world.send(voter, () =>
        voter.answer(createProof(asker, voter.id, this, new Map()), (vote) =>
          world.send(voter, () => this.votes.set(voter.id, vote)),
        ),
      );
    world.scheduler.after(world.random.between(100, 500), () => this.#ask());
  }
}

class World {
  readonly scheduler = new Scheduler();
  readonly random: SimRandom;
  readonly mutant: Mutant | undefined;
  readonly voters: readonly Voter[];
  isFaulty = false;

  constructor(seed: number, mutant?: Mutant) {
    this.random = new SimRandom(seed);
    this.mutant = mutant;
    this.voters = Array.from({ length: this.random.pick([1, 3, 3, 5]) }, () => new Voter(this));
  }

  send(voter: Voter, deliver: () => void): void {
    if (this.isFaulty && (voter.isCut || this.random.chance(0.3))) return;
    this.scheduler.after(this.random.between(1, 60), deliver);
  }

  pass(ms: number): void {
    const untilMs = this.scheduler.nowMs + ms;
    while (this.scheduler.step(untilMs));
  }

  /** Boots each machine at a random moment during the faults, and then lets the cluster heal. */
  run(boots: readonly (readonly [id: string, number: number])[]): readonly Machine[] {
    const { random, scheduler, voters } = this;
    const machines: Machine[] = [];
    const sometime = (act: () => void): unknown =>
      scheduler.after(random.between(0, faultsMs), act);
    for (const [id, number] of boots) sometime(() => machines.push(new Machine(this, id, number)));
    for (let count = random.index(20); count > 0; count--) {
      const [voter, other] = [random.pick(voters), random.pick(voters)];
      sometime(() => voter.crash());
      sometime(() => (voter.isCut = !voter.isCut));
      sometime(() => {
        const entry = other.ledger.entries['host'];
        if (entry !== undefined && other !== voter) voter.heard.set(other.id, entry);
      });
    }
    this.isFaulty = true;
    this.pass(faultsMs);
    this.isFaulty = false;
    this.pass(1_500);
    return machines;
  }
}

/** Returns a world in which all voters have accepted the first boot. */
function booted(seed: number, mutant?: Mutant): World {
  const world = new World(seed, mutant);
  const first = new Machine(world, 'first', 1);
  world.pass(300);
  expect(first.votes.size).toBe(world.voters.length);
  return world;
}

const scenarios = {
  'two keys for one boot': [
    ['second', 2],
    ['second', 2],
  ],
  'two copies of one disk': [
    ['second', 2],
    ['copy', 2],
  ],
  'three reboots': [
    ['second', 2],
    ['third', 3],
    ['fourth', 4],
  ],
} as const;

describe.each(Object.entries(scenarios))('with %s', (_, boots) => {
  const released = (seed: number, mutant?: Mutant): number =>
    booted(seed, mutant)
      .run(boots)
      .filter((machine) => machine.hasQuorum).length;

  it('at most one machine gets a quorum', () => {
    const counts = seeds.map((seed) => released(seed));
    expect(seeds.filter((seed) => counts[seed]! > 1)).toEqual([]);
    expect(counts).toContain(1);
  });

  it.each<Mutant>(['answers before writing', 'forgets the previous boot'])(
    'the simulation catches a voter that %s',
    (mutant) => expect(seeds.some((seed) => released(seed, mutant) > 1)).toBe(true),
  );
});

it('a second key for the current boot never gets a vote, and raises an alarm on every voter', () => {
  for (const seed of seeds) {
    const world = booted(seed);
    expect(world.run([['first', 1]])[0]?.votes.size, `seed ${seed}`).toBe(0);
    for (const { ledger } of world.voters)
      expect(ledger.entries['host']?.alarm?.reason, `seed ${seed}`).toBe('second-key');
  }
});

it('a single reboot gets every vote despite the faults, and counts once without an alarm', () => {
  for (const seed of seeds) {
    const world = booted(seed);
    expect(world.run([['second', 2]])[0]?.votes.size, `seed ${seed}`).toBe(world.voters.length);
    for (const { ledger } of world.voters)
      expect(ledger.entries['host'], `seed ${seed}`).toMatchObject({ reboots: [{}], alarm: null });
  }
});

it('a seed always produces the same run', () => {
  const run = (): unknown => {
    const world = booted(7);
    const votes = world.run(scenarios['three reboots']).map((machine) => [...machine.votes.keys()]);
    return [votes, world.scheduler.steps, world.voters.map(({ ledger }) => ledger.entries)];
  };
  expect(run()).toEqual(run());
});
