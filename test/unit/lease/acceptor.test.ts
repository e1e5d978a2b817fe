import { describe, expect, test } from 'vitest';
import { Acceptor, reservationMs } from '../../../daemon/lease/voter/acceptor.ts';
import type { AcceptorState } from '../../../daemon/lease/voter/acceptor.ts';
import type { DurableRecord } from '../../../daemon/lease/core-api.ts';
import { compactRecords } from '../../../daemon/lease/wire/durable.ts';
import type {
  Accept,
  Accepted,
  Message,
  Prepare,
  PromiseReply,
  Reject,
  Release,
} from '../../../daemon/lease/wire/messages.ts';
import { leaseLimits } from '../../../daemon/lease/model.ts';
import type { Ballot } from '../../../daemon/lease/model.ts';
import { EventContext } from '../../../daemon/lease/event-context.ts';
import { chosenOf, db, env, hostId } from './bench-world.ts';

const a = hostId(0);
const b = hostId(1);
const c = hostId(2);

class VoterFixture {
  nowMs = 1_000;
  lockDelayMs = 0;
  eligible: readonly string[] = [a, b, c];
  ttlMsMax = 5_000;
  isFull = false;
  acceptor = this.make();
  /** The disk writes that have not completed yet, with their tokens. */
  readonly writes: { readonly token: number; readonly records: readonly DurableRecord[] }[] = [];
  readonly durable: DurableRecord[] = [];
  isDiskHeld = false;

  make(): Acceptor {
    return new Acceptor({
      isEligible: (_name, host) => this.eligible.includes(host),
      lockDelayMs: () => this.lockDelayMs,
      isListed: (name) => name === db,
      isAbandonedBy: () => false,
      isFull: () => this.isFull,
      ttlMsMax: () => this.ttlMsMax,
      env: () => env,
      hasForgotten: () => false,
      voters: () => [a, b, c, hostId(3)],
    });
  }

  turn(act: (turn: EventContext) => void): readonly Message[] {
    const turn = new EventContext(
      'd'.repeat(32) as typeof a,
      this.writes.length + this.durable.length,
    );
    turn.begin({ monoMs: this.nowMs, authorityMs: this.nowMs });
    act(turn);
    const sent: Message[] = [];
    for (const effect of turn.effects) {
      if (effect.kind === 'send') sent.push(effect.message);
      if (effect.kind !== 'persist') continue;
      this.writes.push(effect);
    }
    if (!this.isDiskHeld) sent.push(...this.sync());
    return sent;
  }

  sync(): readonly Message[] {
    const sent: Message[] = [];
    while (this.writes.length > 0) {
      const { token, records } = this.writes.shift()!;
      this.durable.push(...records);
      const turn = new EventContext('d'.repeat(32) as typeof a, 1_000_000);
      turn.begin({ monoMs: this.nowMs, authorityMs: this.nowMs });
      this.acceptor.onPersisted(token, turn);
      for (const effect of turn.effects) if (effect.kind === 'send') sent.push(effect.message);
    }
    return sent;
  }

  prepare(ballot: Ballot, changes: Partial<Prepare> = {}): PromiseReply | Reject {
    const message: Prepare = { ...header(ballot), kind: 'prepare', isForced: false, ...changes };
    const sent = this.turn((turn) => this.acceptor.onPrepare(ballot.host, message, turn));
    return sent.find(({ kind }) => kind === 'promise' || kind === 'reject') as PromiseReply;
  }

  accept(ballot: Ballot, epoch: number, changes: Partial<Accept> = {}): Accepted | Reject {
    const message: Accept = {
      ...header(ballot),
      kind: 'accept',
      purpose: 'acquire',
      epoch,
      exclusionMs: 1_600,
      isForced: false,
      unfenced: [],
      ...changes,
    };
    const sent = this.turn((turn) => this.acceptor.onAccept(ballot.host, message, turn));
    return sent.find(({ kind }) => kind === 'accepted' || kind === 'reject') as Accepted;
  }

  release(ballot: Ballot, changes: Partial<Release> = {}): readonly Message[] {
    const message: Release = { ...header(ballot), kind: 'release', successor: null, ...changes };
    return this.turn((turn) => this.acceptor.onRelease(ballot.host, message, turn));
  }

  hasPark(): boolean {
    let hasPark = false;
    this.turn((turn) => (hasPark = this.acceptor.hintParks(turn)));
    return hasPark;
  }

  reboot(): void {
    this.acceptor = this.make();
    this.acceptor.leases.restore(this.durable);
  }
}

function header(ballot: Ballot) {
  return { env, generation: 0, n: 0, name: db, ballot };
}

function ballotOf(host: string, session: string, counter: number): Ballot {
  return { host: host as Ballot['host'], session, counter };
}

describe('a voter', () => {
  test("never replaces another host's live grant, regardless of the ballot", () => {
    const voter = new VoterFixture();
    expect(voter.accept(ballotOf(a, 's1', 1), 1).kind).toBe('accepted');
    voter.nowMs += 1_599;
    expect(voter.accept(ballotOf(b, 's2', 99), 2)).toMatchObject({ kind: 'reject', why: 'busy' });
    voter.nowMs += 1;
    expect(voter.accept(ballotOf(b, 's2', 99), 2).kind).toBe('accepted');
  });

  test('treats another session of the same host as a different owner', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 1);
    expect(voter.accept(ballotOf(a, 's2', 9), 2)).toMatchObject({ kind: 'reject', why: 'busy' });
    expect(voter.prepare(ballotOf(a, 's2', 9))).toMatchObject({ kind: 'promise', isOpen: false });
    voter.nowMs += 1_600;
    // The new session cannot reuse the epoch either.
    expect(voter.accept(ballotOf(a, 's2', 9), 1)).toMatchObject({ kind: 'reject', why: 'epoch' });
  });

  test("promises nothing while another host's grant is live, so that renewals are not disturbed", () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 1);
    expect(voter.prepare(ballotOf(b, 's2', 50))).toMatchObject({
      isOpen: false,
      promisedCounter: 1,
      live: { remainMs: 1_600 },
    });
    expect(voter.accept(ballotOf(a, 's1', 2), 1, { purpose: 'renew' }).kind).toBe('accepted');
  });

  test('rejects ballots below its promise and reports the promised counter', () => {
    const voter = new VoterFixture();
    expect(voter.prepare(ballotOf(b, 's2', 7))).toMatchObject({ isOpen: true });
    expect(voter.prepare(ballotOf(a, 's1', 6))).toMatchObject({
      why: 'ballot',
      promisedCounter: 7,
    });
    expect(voter.accept(ballotOf(a, 's1', 6), 1)).toMatchObject({ why: 'ballot' });
    expect(voter.accept(ballotOf(b, 's2', 7), 1).kind).toBe('accepted');
  });

  test('requires a higher epoch for each new owner and never lowers it, even across a reboot', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 5);
    voter.reboot();
    voter.nowMs += 10_000;
    expect(voter.accept(ballotOf(b, 's2', 1), 5)).toMatchObject({ why: 'epoch', maxEpoch: 5 });
    expect(voter.accept(ballotOf(a, 's1', 2), 5, { purpose: 'renew' }).kind).toBe('accepted');
    voter.nowMs += 10_000;
    expect(voter.accept(ballotOf(b, 's2', 3), 6).kind).toBe('accepted');
  });

  test('stores a new epoch before granting it, and holds back all later responses until then', () => {
    const voter = new VoterFixture();
    voter.isDiskHeld = true;
    expect(voter.accept(ballotOf(a, 's1', 1), 1)).toBeUndefined();
    // A duplicate request and a renewal would both be granted immediately if the epoch were on disk.
    expect(voter.accept(ballotOf(a, 's1', 1), 1)).toBeUndefined();
    expect(voter.accept(ballotOf(a, 's1', 2), 1, { purpose: 'renew' })).toBeUndefined();
    expect(voter.writes).toHaveLength(1);
    expect(voter.sync().map(({ kind }) => kind)).toEqual(['accepted', 'accepted', 'accepted']);
    // Renewals need no disk write.
    voter.accept(ballotOf(a, 's1', 3), 1, { purpose: 'renew' });
    expect(voter.writes).toHaveLength(0);
  });

  test('writes an epoch that was only in volatile state to disk before its next grant', () => {
    const voter = new VoterFixture();
    voter.isDiskHeld = true;
    voter.accept(ballotOf(a, 's1', 1), 1);
    const kept = JSON.parse(JSON.stringify(voter.acceptor.volatile())) as AcceptorState;
    voter.writes.length = 0;
    voter.reboot();
    voter.acceptor.resume(kept);
    expect(voter.accept(ballotOf(a, 's1', 1), 1)).toBeUndefined();
    expect(voter.writes[0]?.records[0]).toMatchObject({ kind: 'epoch', epoch: 1 });
  });

  test('rejects an exclusion period outside the range that the configuration allows', () => {
    const voter = new VoterFixture();
    expect(voter.accept(ballotOf(a, 's1', 1), 1, { exclusionMs: 5_001 })).toMatchObject({
      why: 'ttl',
    });
    expect(voter.accept(ballotOf(a, 's1', 1), 1, { exclusionMs: NaN })).toMatchObject({
      why: 'ttl',
    });
    expect(voter.accept(ballotOf(a, 's1', 1), 1, { exclusionMs: 0 })).toMatchObject({ why: 'ttl' });
  });

  test('does not shorten an exclusion period for a shorter renewal', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 1, { exclusionMs: 5_000 });
    voter.accept(ballotOf(a, 's1', 2), 1, { purpose: 'renew', exclusionMs: 1_600 });
    voter.nowMs += 4_999;
    expect(voter.accept(ballotOf(b, 's2', 9), 2)).toMatchObject({ why: 'busy' });
  });

  test('grants only to candidates, but lets the holder renew even if it is no longer one', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 1);
    voter.eligible = [b];
    expect(voter.accept(ballotOf(a, 's1', 2), 1, { purpose: 'renew' }).kind).toBe('accepted');
    voter.nowMs += 10_000;
    expect(voter.prepare(ballotOf(a, 's1', 3))).toMatchObject({ why: 'denied' });
    expect(voter.accept(ballotOf(a, 's1', 3), 2)).toMatchObject({ why: 'denied' });
    expect(voter.accept(ballotOf(c, 's3', 3), 2)).toMatchObject({ why: 'denied' });
  });

  test('applies the lock delay after an expiry, but not after a release', () => {
    const voter = new VoterFixture();
    voter.lockDelayMs = 1_000;
    voter.accept(ballotOf(a, 's1', 1), 1);
    voter.nowMs += 2_599;
    expect(voter.prepare(ballotOf(b, 's2', 9))).toMatchObject({ isOpen: false });
    expect(voter.accept(ballotOf(b, 's2', 9), 2)).toMatchObject({ why: 'busy', remainMs: 1 });
    voter.nowMs += 1;
    expect(voter.accept(ballotOf(b, 's2', 9), 2).kind).toBe('accepted');
    voter.release(ballotOf(b, 's2', 9));
    expect(voter.accept(ballotOf(a, 's1', 10), 3).kind).toBe('accepted');
  });

  test('reports that it intends to leave a two-voter configuration', () => {
    const voter = new VoterFixture();
    voter.isFull = true;
    expect(voter.accept(ballotOf(a, 's1', 1), 1)).toMatchObject({ isFull: true });
  });

  test('rejects new leases at the limit, and evicts unused ones by raising the epoch floor', () => {
    const voter = new VoterFixture();
    for (let index = 0; index < 4_096; index++)
      voter.accept(ballotOf(a, 's1', 1), 3, { name: `lock/${index}` });
    expect(voter.accept(ballotOf(a, 's1', 1), 1, { name: 'lock/x' })).toMatchObject({
      why: 'limit',
    });
    voter.nowMs += 2_000;
    expect(voter.accept(ballotOf(a, 's1', 1), 1, { name: 'lock/x' })).toMatchObject({
      why: 'epoch',
      maxEpoch: 3,
    });
    expect(voter.durable.slice(-2)).toMatchObject([
      { kind: 'floor-rest', epoch: 3 },
      { kind: 'dropped' },
    ]);
  });

  test('removes evicted leases from disk and never reuses their epochs', () => {
    const voter = new VoterFixture();
    const { leasesMax } = leaseLimits;
    const nameOf = (index: number): string => `lock/${index}`;
    for (let index = 0; index < leasesMax + 1_000; index++) {
      // The first evictions raise the epoch floor for later leases.
      const epoch = index < leasesMax ? 7 : 8;
      const answer = voter.accept(ballotOf(a, 's1', 1), epoch, { name: nameOf(index) });
      expect(answer.kind).toBe('accepted');
      voter.nowMs += 2_000;
    }
    const kept = compactRecords(voter.durable);
    expect(kept.length).toBeLessThanOrEqual(leasesMax + 1);
    voter.durable.splice(0, Infinity, ...kept);
    voter.reboot();
    voter.nowMs += 10_000;
    for (const index of [0, 1, 999, leasesMax, leasesMax + 999]) {
      const answer = voter.accept(ballotOf(b, 's2', 9), 7, { name: nameOf(index) });
      expect(answer).toMatchObject({ why: 'epoch' });
    }
  });

  test("does not restore an evicted lease's old epoch from a configuration that still lists it", () => {
    const voter = new VoterFixture();
    const floors = [{ name: db, epoch: 2, owner: { host: a, session: 's0' } }];
    const chosen = chosenOf([a, b, c], { floors });
    voter.durable.push(
      { kind: 'epoch', name: db, epoch: 5, owner: { host: a, session: 's1' } },
      { kind: 'chosen', chosen },
      { kind: 'floor-rest', epoch: 5 },
      { kind: 'dropped', name: db },
    );
    voter.durable.splice(0, Infinity, ...compactRecords(voter.durable));
    voter.reboot();
    expect(voter.accept(ballotOf(b, 's2', 9), 5)).toMatchObject({ why: 'epoch', maxEpoch: 5 });
    expect(voter.accept(ballotOf(b, 's2', 10), 6).kind).toBe('accepted');
  });
});

describe('a release', () => {
  test('applies only to the same session, and not to a later grant', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    voter.release(ballotOf(a, 's0', 9));
    voter.release(ballotOf(b, 's1', 9));
    voter.release(ballotOf(a, 's1', 4));
    expect(voter.accept(ballotOf(b, 's2', 9), 2)).toMatchObject({ why: 'busy' });
    voter.release(ballotOf(a, 's1', 5));
    expect(voter.accept(ballotOf(b, 's2', 9), 2).kind).toBe('accepted');
  });

  test('clears a grant at a voter that missed the last renewal', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    voter.release(ballotOf(a, 's1', 6));
    expect(voter.prepare(ballotOf(b, 's2', 9))).toMatchObject({ isOpen: true, isReleased: true });
  });

  test('is not undone by a delayed duplicate of the accept request', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    voter.release(ballotOf(a, 's1', 5));
    expect(voter.accept(ballotOf(a, 's1', 5), 1)).toMatchObject({ why: 'ballot' });
  });

  test('briefly reserves the lease for the successor', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    voter.release(ballotOf(a, 's1', 5), { successor: b });
    expect(voter.prepare(ballotOf(c, 's3', 9))).toMatchObject({ isOpen: false });
    expect(voter.prepare(ballotOf(b, 's2', 9))).toMatchObject({ isOpen: true });
    voter.nowMs += reservationMs;
    expect(voter.prepare(ballotOf(c, 's3', 10))).toMatchObject({ isOpen: true });
  });

  test('is reported to watchers, as is an expiry', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    const watch = { kind: 'watch', env, names: [db] } as const;
    expect(voter.turn((turn) => voter.acceptor.onWatch(b, watch, turn))).toMatchObject([
      { kind: 'learn', state: 'active', remainMs: 1_600 },
    ]);
    expect(voter.release(ballotOf(a, 's1', 5))).toMatchObject([{ kind: 'expired', epoch: 1 }]);
    voter.accept(ballotOf(a, 's1', 6), 1, { purpose: 'renew' });
    voter.nowMs += 1_600;
    expect(voter.turn((turn) => voter.acceptor.tick(turn))).toMatchObject([{ kind: 'expired' }]);
    expect(voter.turn((turn) => voter.acceptor.tick(turn))).toEqual([]);
  });

  test('is not reported to watchers beyond the limit, although they get the current state', () => {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 5), 1);
    const watch = { kind: 'watch', env, names: [db] } as const;
    const ids = Array.from(
      { length: leaseLimits.candidatesMax + 1 },
      (_, index) => index.toString(16).padStart(32, '0') as typeof a,
    );
    for (const id of ids)
      expect(voter.turn((turn) => voter.acceptor.onWatch(id, watch, turn))).toMatchObject([
        { kind: 'learn', state: 'active' },
      ]);
    expect(voter.release(ballotOf(a, 's1', 5))).toHaveLength(leaseLimits.candidatesMax);
  });
});

describe('a parked lease', () => {
  function parked(): VoterFixture {
    const voter = new VoterFixture();
    voter.accept(ballotOf(a, 's1', 1), 1);
    voter.accept(ballotOf(a, 's1', 2), 2, { purpose: 'park' });
    return voter;
  }

  test('neither expires nor is lost when the voter reboots', () => {
    const voter = parked();
    voter.nowMs += 1e9;
    expect(voter.prepare(ballotOf(b, 's2', 9))).toMatchObject({
      isOpen: false,
      parkedBy: { host: a },
    });
    expect(voter.accept(ballotOf(b, 's2', 9), 9)).toMatchObject({ why: 'parked' });
    voter.reboot();
    expect(voter.accept(ballotOf(b, 's2', 9), 9)).toMatchObject({ why: 'parked' });
    expect(voter.hasPark()).toBe(true);
  });

  test('is ended permanently by the host that parked it, even in a later session', () => {
    const voter = parked();
    voter.nowMs += 10_000;
    expect(voter.prepare(ballotOf(a, 's9', 9))).toMatchObject({ isOpen: true });
    expect(voter.accept(ballotOf(a, 's9', 9), 3).kind).toBe('accepted');
    // An acquisition may still fail, whereas a renewal shows that the holder has a deadline again.
    expect(voter.hasPark()).toBe(true);
    expect(voter.accept(ballotOf(a, 's9', 10), 3, { purpose: 'renew' }).kind).toBe('accepted');
    voter.reboot();
    expect(voter.hasPark()).toBe(false);
  });

  test('can be overridden by force, unlike a live grant', () => {
    const voter = parked();
    expect(voter.prepare(ballotOf(b, 's2', 9), { isForced: true })).toMatchObject({
      isOpen: false,
    });
    expect(voter.accept(ballotOf(b, 's2', 9), 3, { isForced: true })).toMatchObject({
      why: 'busy',
    });
    voter.nowMs += 1_600;
    expect(voter.prepare(ballotOf(b, 's2', 9), { isForced: true })).toMatchObject({ isOpen: true });
    expect(voter.accept(ballotOf(b, 's2', 9), 3, { isForced: true }).kind).toBe('accepted');
    expect(voter.hasPark()).toBe(false);
  });

  test('is not ended by a delayed unpark or renewal from before it was parked', () => {
    const voter = parked();
    voter.reboot();
    voter.nowMs += 10_000;
    const late = { purpose: 'unpark', exclusionMs: 0 } as const;
    expect(voter.accept(ballotOf(a, 's1', 9), 1, late)).toMatchObject({ why: 'epoch' });
    expect(voter.accept(ballotOf(a, 's1', 9), 1, { purpose: 'renew' })).toMatchObject({
      why: 'epoch',
    });
    expect(voter.hasPark()).toBe(true);
  });

  test('is reported to the other voters when its host returns, and they admit that host temporarily', () => {
    const voter = parked();
    const asked = { ...header(ballotOf(a, 's9', 9)), kind: 'prepare', isForced: false } as const;
    const ask = () => voter.turn((turn) => voter.acceptor.onPrepare(a, asked, turn));
    expect(ask().filter(({ kind }) => kind === 'learn')).toMatchObject([
      { state: 'parked', owner: { host: a } },
      { state: 'parked', owner: { host: a } },
    ]);
    expect(ask().filter(({ kind }) => kind === 'learn')).toEqual([]);
    const learn = { kind: 'learn', env, name: db, epoch: 2, remainMs: 0, state: 'parked' } as const;
    const other = new VoterFixture();
    other.eligible = [b];
    const hear = (from: typeof a) =>
      other.turn((turn) =>
        other.acceptor.onParkElsewhere(from, { ...learn, owner: ballotOf(a, 's1', 2) }, turn),
      );
    hear(hostId(4));
    expect(other.prepare(ballotOf(a, 's9', 9))).toMatchObject({ why: 'denied' });
    hear(hostId(3));
    expect(other.prepare(ballotOf(a, 's9', 9))).toMatchObject({ isOpen: true });
    other.nowMs += 10_000;
    expect(other.prepare(ballotOf(a, 's9', 9))).toMatchObject({ why: 'denied' });
  });

  test('can be ended by its host without a new grant', () => {
    const voter = parked();
    voter.nowMs += 10_000;
    const sent = voter.turn((turn) =>
      voter.acceptor.onPrepare(
        b,
        { ...header(ballotOf(b, 's2', 9)), kind: 'prepare', isForced: false },
        turn,
      ),
    );
    expect(sent).toMatchObject([{ kind: 'learn', state: 'parked', epoch: 2 }, { kind: 'promise' }]);
    const disown = { purpose: 'unpark', exclusionMs: 0 } as const;
    expect(voter.accept(ballotOf(a, 's9', 9), 2, disown).kind).toBe('accepted');
    expect(voter.prepare(ballotOf(b, 's2', 10))).toMatchObject({ isOpen: true, live: null });
  });

  test('is dropped when a later holder names its epoch, but not by a renewal or an older request', () => {
    const voter = parked();
    voter.nowMs += 10_000;
    const renewal = voter.accept(ballotOf(b, 's2', 9), 9, { purpose: 'renew' });
    expect(renewal).toMatchObject({ why: 'parked', maxEpoch: 2 });
    const disown = { purpose: 'unpark', exclusionMs: 0 } as const;
    expect(voter.accept(ballotOf(b, 's2', 10), 1, disown)).toMatchObject({ why: 'epoch' });
    expect(voter.hasPark()).toBe(true);
    expect(voter.accept(ballotOf(b, 's2', 11), 2, disown).kind).toBe('accepted');
    voter.reboot();
    expect(voter.hasPark()).toBe(false);
  });
});
