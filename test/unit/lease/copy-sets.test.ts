/** The set of current copies. Hosts a and b have a copy of the storage, and c only votes. */
import { describe, expect, test } from 'vitest';
import { intentIdleMs } from '../../../daemon/lease/chain/chain-voter.ts';
import { configHash } from '../../../daemon/lease/chain/voter-config.ts';
import { copySetLimits, newestSets, type CopySet } from '../../../daemon/lease/copy-set.ts';
import type { DurableRecord } from '../../../daemon/lease/core-api.ts';
import { copyTimes } from '../../../daemon/lease/holder/current-copies.ts';
import { FrameDecoder, FrameEncoder } from '../../../daemon/lease/wire/codec.ts';
import { compactRecords, decodeLog, encodeBatch } from '../../../daemon/lease/wire/durable.ts';
import type { Message } from '../../../daemon/lease/wire/messages.ts';
import { BenchWorld, db, hostId, type Bench, type Flight } from './bench-world.ts';
import { sampleChosen, sampleCopies, sampleMessages } from './messages.ts';

const lagMsMax = 4_000;
const limitMs = lagMsMax + copyTimes.storeMsMax;

class CopiesBench extends BenchWorld {
  readonly a = this.hosts[0]!;
  readonly b = this.hosts[1]!;
  readonly c = this.hosts[2]!;

  /** Starts with a as the holder, and both copies current. */
  constructor(voters = 3) {
    const lease = { candidates: [hostId(0), hostId(1)], copyLagMsMax: lagMsMax };
    super({ hosts: 3, voters, lease });
    this.begin();
    this.runUntil(() => this.a.gate === 'open', 2_000);
    this.confirm(this.a, this.b);
  }

  confirm(holder: Bench, standby: Bench, ageMs = 0): void {
    const copies = [{ host: standby.self, ageMs }];
    holder.command({ kind: 'confirm-copies', name: db, epoch: holder.lease().epoch, copies });
    this.settle();
  }

  /** Runs while a's daemon confirms b every second. */
  runInSync(forMs: number): void {
    for (let ms = 0; ms < forMs; ms += 1_000) {
      this.run(1_000);
      this.confirm(this.a, this.b);
    }
  }

  /** Asks a to release the lease, and reports which standbys have the last write. Returns the command's id. */
  release(standbys: readonly Bench[]): number {
    const command = this.a.command({ kind: 'release', name: db, reason: 'test' });
    this.stopWorkload(standbys);
    return command;
  }

  stopWorkload(standbys: readonly Bench[]): void {
    const id = idOf(this.a, 'stop');
    const copies = standbys.map(({ self }) => self);
    this.a.command({ kind: 'stopped', name: db, id, isStopped: true, why: '', copies });
    this.settle();
  }

  /** Proposes these voters on host a, and waits until all of them have adopted the change. */
  changeVoters(voters: readonly Bench[]): void {
    const votersWanted = voters.map(({ self }) => self);
    this.a.desire({ votersWanted });
    for (let ms = 0; ms < 60_000 && !voters.every((host) => hasVoters(host, voters)); ms += 500)
      this.run(500);
    expect(voters.every((host) => hasVoters(host, voters))).toBe(true);
  }

  holdDisks(...hosts: readonly Bench[]): void {
    for (const host of hosts) host.isDiskHeld = true;
  }

  freeDisks(): void {
    for (const host of this.hosts) {
      host.isDiskHeld = false;
      for (const write of host.heldWrites.splice(0)) host.finishWrite(write);
    }
    this.settle();
  }
}

function hasVoters(host: Bench, voters: readonly Bench[]): boolean {
  const { chosen } = host.core.status(host.now());
  return chosen?.config.voters.join() === voters.map(({ self }) => self).join();
}

function idOf(host: Bench, kind: 'prepare' | 'stop' | 'settle'): string {
  const notice = host.noticesOf(kind).at(-1);
  if (notice === undefined || !('id' in notice)) throw new Error(`no ${kind} notice`);
  return notice.id;
}

function setOnDisk(host: Bench): CopySet | null {
  return host.durable.findLast((record) => record.kind === 'copies')?.copies ?? null;
}

/** Returns the hosts in the set on this voter's disk, such as 'ab'. */
function onDisk(host: Bench): string {
  return (setOnDisk(host)?.hosts ?? []).map((id) => id[0]).join('');
}

function isStore({ message }: Flight): boolean {
  return message.kind === 'store-copies';
}

describe('a candidate', () => {
  test('takes over if it is in the set', () => {
    const world = new CopiesBench();
    world.a.isAlive = false;
    world.run(3_000);
    expect(world.holder()).toBe(world.b);
  });

  test('that only one voter knows to be out of date takes over only by force', () => {
    const world = new CopiesBench();
    const { a, b, c } = world;
    b.isAlive = false;
    world.run(lagMsMax + 100);
    a.isAlive = false;
    for (const host of [b, c]) host.restart({ isIntact: false, isFreshBoot: true });
    expect([onDisk(b), onDisk(c)]).toEqual(['ab', 'a']);
    world.run(30_000);
    expect(world.holder()).toBeNull();
    const id = b.command({ kind: 'force-active', name: db, of: a.self });
    world.run(10_000);
    expect(b.replies.get(id)).toMatchObject({ isOk: true });
    expect(world.holder()).toBe(b);
  });

  test('does not take over if it was removed after a voter gave its promise', () => {
    const world = new CopiesBench();
    const { a, b, c } = world;
    // Host b has seen higher ballots than a's.
    const reject = { ...sampleMessages.reject, name: db, promisedCounter: 1_000, maxEpoch: 0 };
    world.deliver({ from: c.self, to: b.self, message: reject });
    // Voter b misses the renewals, so host b tries to acquire the lease and gets its own promise.
    world.lose = (flight) => flight.from === a.self && flight.to === b.self;
    world.park = ({ from, message }) => from === b.self && message.kind === 'prepare';
    world.runUntil(() => world.parked.length > 0, 3_000);
    // Voters a and b store the last set, and c sees only the release.
    world.lose = (flight) => isStore(flight) && flight.to === c.self;
    const id = world.release([]);
    expect(a.replies.get(id)).toMatchObject({ isOk: true });
    a.isAlive = false;
    world.park = () => false;
    for (const flight of world.parked.splice(0)) world.deliver(flight);
    world.run(10_000);
    expect(b.noticesOf('open')).toEqual([]);
  });
});

describe('a voter', () => {
  function storeAt(world: CopiesBench, from: Bench, changes: Partial<CopySet>): void {
    const { message } = world.sent.findLast(isStore)!;
    if (message.kind !== 'store-copies') throw new Error('no set was sent');
    const ballot = { ...message.ballot, host: from.self };
    const copies = { ...message.copies, hosts: [from.self], ...changes };
    world.deliver({ from: from.self, to: world.c.self, message: { ...message, ballot, copies } });
    world.settle();
  }

  test('takes a set only from the last owner, and only if it is newer', () => {
    const world = new CopiesBench();
    storeAt(world, world.b, { counter: 9 });
    storeAt(world, world.a, { counter: 0 });
    storeAt(world, world.a, { epoch: 9 });
    expect(onDisk(world.c)).toBe('ab');
    storeAt(world, world.a, { counter: 9 });
    expect(onDisk(world.c)).toBe('a');
  });

  test('confirms a set only once it is on disk, and renews the lease in the meantime', () => {
    const world = new CopiesBench();
    world.holdDisks(...world.hosts);
    world.sent.length = 0;
    const isConfirmation = ({ message }: Flight): boolean => message.kind === 'copies-stored';
    world.run(lagMsMax + 3_000);
    expect(world.sent.some(isStore)).toBe(true);
    expect(world.sent.some(isConfirmation)).toBe(false);
    expect(world.a.noticesOf('closed')).toEqual([]);
    world.freeDisks();
    expect(world.sent.some(isConfirmation)).toBe(true);
  });

  test('writes nothing while the set does not change', () => {
    const world = new CopiesBench();
    const counts = (): number[] => world.hosts.map(({ durable }) => durable.length);
    world.runInSync(10_000);
    const before = counts();
    world.runInSync(60_000);
    expect(counts()).toEqual(before);
  });

  test('that missed a set receives it later', () => {
    const world = new CopiesBench();
    world.lose = (flight) => isStore(flight) && flight.to === world.c.self;
    world.run(lagMsMax + 100);
    expect(onDisk(world.c)).toBe('ab');
    world.lose = () => false;
    world.run(copyTimes.repeatMs);
    expect(onDisk(world.c)).toBe('a');
  });
});

describe('the holder', () => {
  test('removes a standby at the allowed lag, even without a daemon', () => {
    const world = new CopiesBench();
    world.a.event({ kind: 'daemon', isConnected: false });
    world.run(lagMsMax - 10);
    expect(world.hosts.map(onDisk)).toEqual(['ab', 'ab', 'ab']);
    world.run(20);
    expect(world.hosts.map(onDisk)).toEqual(['a', 'a', 'a']);
  });

  test('removes a standby on time after a restart of the guard', () => {
    const world = new CopiesBench();
    world.run(1_000);
    world.a.restart({ isIntact: true });
    world.run(lagMsMax - 990);
    expect(world.hosts.map(onDisk)).toEqual(['a', 'a', 'a']);
  });

  test('freezes the workload until a majority has stored a removal', () => {
    const world = new CopiesBench();
    world.holdDisks(world.b, world.c);
    world.run(limitMs - 10);
    expect(world.a.gate).toBe('open');
    world.run(20);
    expect(world.a.gate).toBe('frozen');
    world.run(10_000);
    world.freeDisks();
    expect(world.a.gate).toBe('open');
  });

  test('freezes the workload for a standby that is only in a set that was not stored', () => {
    const world = new CopiesBench();
    world.run(lagMsMax + 100);
    world.holdDisks(world.b, world.c);
    world.confirm(world.a, world.b);
    world.run(limitMs + 10);
    expect(world.a.gate).toBe('frozen');
  });

  test('adds a standby only if it was confirmed recently and in this epoch', () => {
    const world = new CopiesBench();
    const { a, b, c } = world;
    world.run(3 * lagMsMax);
    world.confirm(a, b, lagMsMax - copyTimes.joinMarginMs);
    const copies = [{ host: b.self, ageMs: 0 }];
    a.command({ kind: 'confirm-copies', name: db, epoch: a.lease().epoch + 1, copies });
    world.settle();
    expect(onDisk(c)).toBe('a');
    world.confirm(a, b, 500);
    expect(onDisk(c)).toBe('ab');
  });

  test('replaces the inherited set, even without a daemon', () => {
    const world = new CopiesBench();
    world.a.isAlive = false;
    world.runUntil(() => world.b.gate === 'open', 3_000);
    world.run(lagMsMax + 10);
    expect(setOnDisk(world.c)).toMatchObject({
      epoch: world.b.lease().epoch,
      hosts: [world.b.self],
    });
  });

  test('freezes the workload if it cannot replace the inherited set', () => {
    const world = new CopiesBench();
    world.a.isAlive = false;
    world.runUntil(() => world.b.gate === 'open', 3_000);
    world.holdDisks(world.c);
    world.run(limitMs + 10);
    expect(world.b.gate).toBe('frozen');
  });
});

describe('in a pair of voters', () => {
  test('one voter is enough to store a set', () => {
    const world = new CopiesBench(2);
    world.b.isAlive = false;
    world.run(2 * limitMs);
    expect([onDisk(world.a), world.a.gate]).toEqual(['a', 'open']);
  });

  test('both are needed while a change is pending', () => {
    const world = new CopiesBench(2);
    world.lose = (flight) => isStore(flight) || flight.message.kind === 'chain-accept';
    world.a.desire({ votersWanted: world.ids });
    world.run(limitMs + 10);
    expect([onDisk(world.a), world.a.gate]).toEqual(['a', 'frozen']);
  });

  test('both are needed until both have granted the lease', () => {
    const world = new CopiesBench();
    const { a, b } = world;
    a.desire({ votersWanted: [a.self, b.self] });
    const { n } = world.chosen.config;
    world.lose = ({ to, message }) => to === b.self && 'n' in message && message.n > n;
    while (!hasVoters(a, [a, b])) {
      world.confirm(a, b);
      world.run(100);
    }
    const id = world.release([]);
    expect(onDisk(a)).toBe('a');
    expect(a.replies.get(id)).toBeUndefined();
  });

  test('a change that one voter abandoned does not bring back an older set', () => {
    const world = new CopiesBench(2);
    const { a, b, c } = world;
    // Only b accepts a configuration with c, which passes on the set of both copies. Then b is cut off.
    const isAccept = ({ message }: Flight): boolean => message.kind === 'chain-accept';
    world.park = isAccept;
    b.desire({ votersWanted: world.ids });
    while (world.parked.length === 0) world.runInSync(1_000);
    b.desire({ votersWanted: null });
    world.park = () => false;
    world.lose = ({ message }) => message.kind.startsWith('chain-');
    world.runInSync(intentIdleMs + 1_000);
    world.lose = ({ from, to }) => from === b.self || to === b.self;
    const id = world.release([]);
    expect(a.replies.get(id)).toMatchObject({ isOk: true });
    // Even the delayed request must not complete the change.
    world.lose = () => false;
    for (const host of [a, b]) host.desire({ isFrozen: true });
    for (let round = 0; round < 2; round++) {
      for (const flight of world.parked) world.deliver(flight);
      world.run(10_000);
    }
    world.changeVoters([a, b, c]);
    a.isAlive = false;
    b.desire({ isFrozen: false });
    world.run(30_000);
    expect(b.noticesOf('open')).toEqual([]);
  });
});

describe('parking', () => {
  test('waits until the set of the holder alone is stored', () => {
    const world = new CopiesBench();
    world.lose = isStore;
    const id = world.a.command({ kind: 'park', name: db });
    world.runInSync(2_000);
    expect(world.a.lease().state).toBe('active');
    world.lose = () => false;
    world.run(1_000);
    expect(world.a.replies.get(id)).toMatchObject({ isOk: true });
    expect(world.hosts.map(onDisk)).toEqual(['a', 'a', 'a']);
  });

  test('ends with the standby current again', () => {
    const world = new CopiesBench();
    world.a.command({ kind: 'park', name: db });
    world.runInSync(20_000);
    expect(onDisk(world.c)).toBe('a');
    world.a.command({ kind: 'unpark', name: db });
    world.run(100);
    expect(onDisk(world.c)).toBe('ab');
  });
});

describe('giving up the lease', () => {
  test('lets a standby with the last write take over', () => {
    const world = new CopiesBench();
    world.release([world.b]);
    expect(setOnDisk(world.c)).toMatchObject({ hosts: world.ids.slice(0, 2), isFinal: true });
    world.run(2_000);
    expect(world.holder()).toBe(world.b);
  });

  test('keeps out a standby without the last write', () => {
    const world = new CopiesBench();
    const id = world.release([]);
    expect(world.a.replies.get(id)).toMatchObject({ isOk: true });
    world.a.isAlive = false;
    world.run(30_000);
    expect(world.holder()).toBeNull();
  });

  test('is aborted if the voters do not store the set', () => {
    const world = new CopiesBench();
    world.holdDisks(world.b, world.c);
    const id = world.release([]);
    world.run(copyTimes.storeMsMax + 10);
    expect(world.a.replies.get(id)).toMatchObject({ code: 'HANDOVER_ABORTED' });
    expect(world.holder()).toBe(world.a);
  });

  test('adds the target of a handover before the release', () => {
    const world = new CopiesBench();
    const { a, b, c } = world;
    world.run(lagMsMax + 100);
    const command = a.command({ kind: 'switch', name: db, to: b.self, reason: 'test' });
    world.settle();
    const id = idOf(b, 'prepare');
    b.command({ kind: 'prepared', name: db, id, isReady: true, why: '' });
    world.settle();
    world.stopWorkload([]);
    world.lose = isStore;
    b.command({ kind: 'settled', name: db, id, isSettled: true, why: '' });
    world.run(1_000);
    expect([onDisk(c), a.lease().state]).toEqual(['a', 'handing-over']);
    world.lose = () => false;
    world.run(1_000);
    expect(a.replies.get(command)).toMatchObject({ isOk: true, holder: b.self });
  });

  test.each([
    ['keeps the previous set before the storage was active', false, 'ab'],
    ['keeps out the standbys once the storage was active', true, 'b'],
  ])('after a failed start %s', (_, wasActive, expected) => {
    const world = new CopiesBench();
    const { a, b, c } = world;
    a.isAlive = false;
    world.runUntil(() => b.gate === 'open', 3_000);
    if (wasActive) world.confirm(b, a);
    b.command({ kind: 'start-failed', name: db, epoch: b.lease().epoch, why: 'exit 1' });
    world.run(100);
    expect([world.holder(), onDisk(c)]).toEqual([null, expected]);
  });
});

describe('new voters', () => {
  test('inherit the set of a lease without a holder', () => {
    const world = new CopiesBench(1);
    const { a, b, c } = world;
    world.release([]);
    a.desire({ leases: world.leases.map((lease) => ({ ...lease, mayAcquire: false })) });
    world.changeVoters([a, b, c]);
    a.isAlive = false;
    for (const host of [b, c]) host.restart({ isIntact: false, isFreshBoot: true });
    world.run(30_000);
    expect(world.holder()).toBeNull();
    expect(b.lease().copies).toMatchObject({ hosts: [a.self], isFinal: true });
  });

  test('receive the set from the holder', () => {
    const world = new CopiesBench(2);
    world.run(lagMsMax + 100);
    world.changeVoters(world.hosts);
    world.run(copyTimes.repeatMs);
    expect(onDisk(world.c)).toBe('a');
  });

  test('get as many sets as fit in a frame, the first ones listed', () => {
    const sets = Array.from({ length: 1_000 }, (_, index) => ({
      ...sampleCopies,
      name: `storage/prod/${String(9_999 - index).padStart(16, '0')}`,
    }));
    const copies = newestSets(sets);
    expect(copies.at(-1)).toEqual(sets[0]);
    expect(JSON.stringify(copies).length).toBeLessThan(copySetLimits.listBytesMax);
    const message = {
      ...sampleMessages['chain-accept'],
      config: { ...sampleChosen.config, copies },
    };
    expect(roundTrip(message)).toEqual([message]);
  });
});

function roundTrip(message: Message): unknown[] {
  const decoder = new FrameDecoder();
  return new FrameEncoder().encode([message]).flatMap<unknown>((frame) => decoder.decode(frame));
}

describe('formats', () => {
  const named = { name: 'storage/prod/00ff', ...sampleCopies };
  const config = { ...sampleChosen.config, copies: [named] };
  const chosen = { ...sampleChosen, config };
  const promise = { ...sampleMessages.promise, copies: sampleCopies };
  const accepted = { ballot: promise.ballot, config };

  // That messages and records without sets are encoded as before is checked in `codec.test.ts` and `durable.test.ts`.
  test.each<[string, Message]>([
    ['a promise with unknown unfenced hosts', { ...promise, unfenced: null }],
    ['a promise without unfenced hosts', { ...promise, unfenced: [] }],
    ['a promise with unfenced hosts', { ...promise, unfenced: [hostId(1)] }],
    ['an acceptance', { ...sampleMessages.accepted, copies: sampleCopies }],
    ['a chain promise', { ...sampleMessages['chain-promise'], accepted, copies: [named] }],
    ['a proposed configuration', { ...sampleMessages['chain-accept'], config }],
    ['a chosen configuration', { kind: 'config', chosen }],
  ])('keep the sets in %s', (_, message) => {
    expect(roundTrip(message)).toEqual([message]);
  });

  test('keep the sets in the log, and the last one of each lease in a compacted log', () => {
    const records: DurableRecord[] = [
      { kind: 'copies', name: 'storage/prod/aa', copies: sampleCopies },
      { kind: 'copies', name: 'storage/prod/bb', copies: sampleCopies },
      { kind: 'copies', name: 'storage/prod/aa', copies: null },
      { kind: 'copies', name: 'storage/prod/bb', copies: { ...sampleCopies, counter: 20 } },
      { kind: 'chosen', chosen },
    ];
    expect(decodeLog(encodeBatch(records))).toMatchObject({ records, damage: null });
    expect(compactRecords(records)).toEqual(records.slice(3));
  });

  test('hash a configuration without sets as earlier releases do', () => {
    expect(configHash(sampleChosen.config)).toBe(
      '9994ca1a789d22894f8f14a882abba5106a685409d006343ff1351853382e940',
    );
  });

  test.each<Partial<typeof named>>([
    { name: 'storage/prod/00fe' },
    { epoch: 1 },
    { counter: 1 },
    { generation: 1 },
    { hosts: [] },
    { isFinal: false },
  ])('hash a configuration differently with %j', (change) => {
    const other = { ...config, copies: [{ ...named, ...change }] };
    expect(configHash(other)).not.toBe(configHash(config));
  });
});
