import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardCommand, GuardStatus, LeaseStatus } from '../../../daemon/lease/guard-api.ts';
import { AutoPark } from '../../../daemon/guard/auto-park.ts';
import { eventually } from '../../await.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';

const [h1, h2, h3] = ['1', '2', '3'].map((digit) => digit.repeat(32)) as [HostId, HostId, HostId];
const db = 'service/prod/db';
/** Waits until pending replies have been delivered. */
const nextTurn = (): Promise<void> => new Promise((done) => setImmediate(done));

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-stopped-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Simulates the guard on h1, which holds db. Its lease core completes commands immediately. */
class Holder {
  nowMs = 0;
  state = 'active';
  /** If set, the core waits for this promise before it runs a command. */
  answering: Promise<void> | null = null;
  readonly asked: string[] = [];
  said = 0;
  isReplicated = false;
  /** The holder of another lease, as seen by this host's voter. */
  other: LeaseStatus['holder'] = null;
  readonly heardMs = new Map<HostId, number>();
  readonly work: AutoPark;

  constructor(voters: readonly HostId[], hasPeers = true) {
    for (const host of voters) this.heardMs.set(host, 0);
    this.work = new AutoPark({
      runDir: dir,
      log: quietLog,
      nowMs: () => this.nowMs,
      ask: (command) =>
        this.answering === null
          ? Promise.resolve(this.#do(command))
          : this.answering.then(() => this.#do(command)),
      status: () => this.#status(),
      isReplicated: () => this.isReplicated,
      say: () => {
        this.said += 1;
        return hasPeers;
      },
    });
  }

  hear(...hosts: readonly HostId[]): void {
    for (const host of hosts) this.heardMs.set(host, this.nowMs);
  }

  /** Resumes parked leases after all pending replies have been delivered. */
  async takeUp(): Promise<void> {
    await nextTurn();
    await this.work.takeUp();
  }

  #do(command: GuardCommand) {
    const { kind, name } = command as { kind: string; name: string };
    this.asked.push(`${kind} ${name}`);
    this.state = { park: 'parked', release: 'idle' }[kind] ?? 'active';
    return { isOk: true } as const;
  }

  #status(): GuardStatus {
    const voters = [...this.heardMs].map(([host, atMs]) => {
      const lastHeardMs = host === h1 ? 0 : this.nowMs - atMs;
      return { host, isReachable: lastHeardMs < 8_000, isSilent: false, lastHeardMs };
    });
    const leases = [
      { name: db, state: this.state, gate: 'open' },
      { name: 'lock/x', state: 'active', gate: 'open' },
      { name: 'planner/prod', state: 'active', gate: 'none' },
      { name: 'service/prod/web', state: 'waiting', holder: this.other },
    ].map((lease) => ({ holder: null, ...lease }));
    const chosen = { config: { ttlMsMax: 5_000 } };
    return { self: h1, voters, leases, chosen } as unknown as GuardStatus;
  }
}

describe('a holder whose voters are stopped', () => {
  test.each([0, 4_000, 6_000, 8_100, 60_000])(
    'parks when a second voter stops %i ms after the first and the quorum is lost, and resumes later',
    async (laterMs) => {
      const holder = new Holder([h1, h2, h3]);
      holder.work.onStopping(h2);
      expect(holder.asked).toEqual([]);
      // Host h2 stays up briefly for holders that need its vote.
      holder.nowMs = 1_300;
      holder.hear(h2, h3);
      holder.nowMs = Math.max(laterMs, 1_300);
      holder.hear(h3);
      holder.work.onStopping(h3);
      expect(holder.asked).toEqual([`park ${db}`]);
      holder.nowMs += 30_000;
      await holder.takeUp();
      expect(holder.asked.length).toBe(1);
      holder.hear(h3);
      await holder.takeUp();
      expect(holder.asked).toEqual([`park ${db}`, `unpark ${db}`]);
      await holder.takeUp();
      expect(holder.asked.length).toBe(2);
      expect(readFileSync(join(dir, 'stopped-work'), 'utf8')).toBe('');
    },
  );

  test('refuses to unpark with the votes of hosts that are stopping', () => {
    const holder = new Holder([h1, h2]);
    holder.work.onStopping(h2);
    expect(holder.work.onCommand({ kind: 'unpark', name: db })).toMatchObject({
      code: 'NO_QUORUM',
    });
  });

  test('counts a voter again after it has restarted', () => {
    const holder = new Holder([h1, h2, h3]);
    holder.work.onStopping(h2);
    holder.nowMs = 6_000;
    holder.hear(h2, h3);
    holder.work.onStopping(h3);
    expect(holder.asked).toEqual([]);
  });

  test('counts a voter again as soon as it votes, but not one that is still stopping', () => {
    const holder = new Holder([h1, h2, h3]);
    holder.work.onStopping(h2);
    holder.work.onDisconnected(h2);
    holder.work.onAccepted(h2);
    holder.work.onStopping(h3);
    expect(holder.asked).toEqual([]);
    // Host h3 still grants a renewal before it exits.
    holder.work.onAccepted(h3);
    holder.work.onStopping(h2);
    expect(holder.asked).toEqual([`park ${db}`]);
  });

  test('resumes the lease even if the quorum returns while it is being parked', async () => {
    const holder = new Holder([h1, h2, h3]);
    const voters = Promise.withResolvers<void>();
    holder.answering = voters.promise;
    holder.work.onStopping(h2);
    holder.work.onDisconnected(h2);
    holder.work.onStopping(h3);
    holder.work.onAccepted(h2);
    await holder.takeUp();
    voters.resolve();
    const isTakenUp = async () => {
      await holder.takeUp();
      return holder.asked.length === 2;
    };
    await eventually(isTakenUp, { withinMs: 5_000 });
    expect(holder.asked).toEqual([`park ${db}`, `unpark ${db}`]);
  });

  test('parks again if the quorum is lost while the lease is being resumed', async () => {
    const holder = new Holder([h1, h2, h3]);
    holder.work.onStopping(h2);
    holder.work.onStopping(h3);
    expect(holder.asked).toEqual([`park ${db}`]);
    holder.nowMs = 6_000;
    holder.hear(h2, h3);
    await nextTurn();
    const voters = Promise.withResolvers<void>();
    holder.answering = voters.promise;
    const takingUp = holder.work.takeUp();
    holder.work.onStopping(h2);
    holder.work.onStopping(h3);
    voters.resolve();
    await takingUp;
    await eventually(() => holder.asked.length === 3, { withinMs: 5_000 });
    expect(holder.asked).toEqual([`park ${db}`, `unpark ${db}`, `park ${db}`]);
  });

  test('parks when the only voter stops, and ignores non-voters', () => {
    const holder = new Holder([h2]);
    holder.work.onStopping(h3);
    expect(holder.asked).toEqual([]);
    holder.work.onStopping(h2);
    expect(holder.asked).toEqual([`park ${db}`]);
  });

  test('does not resume a lease that an operator has parked in the meantime', async () => {
    const holder = new Holder([h1, h2]);
    holder.work.onStopping(h2);
    expect(holder.work.onCommand({ kind: 'park', name: db })).toBeNull();
    holder.nowMs = 60_000;
    holder.hear(h2);
    await holder.takeUp();
    expect(holder.asked).toEqual([`park ${db}`]);
  });
});

describe('a holder that is being stopped', () => {
  test('announces it and parks, and the next guard knows which leases to resume', async () => {
    const holder = new Holder([h1, h2, h3]);
    await holder.work.end(() => Promise.resolve(false));
    expect([holder.said, holder.asked]).toEqual([1, [`park ${db}`]]);
    expect(readFileSync(join(dir, 'stopped-work'), 'utf8')).toBe(`${db}\n`);
    const next = new Holder([h1, h2, h3]);
    next.state = 'parked';
    // A command to move the lease is refused for now. A later retry finds the lease resumed.
    const move = { kind: 'switch', name: db, to: null, reason: '' } as const;
    expect(next.work.onCommand(move)).toMatchObject({ code: 'GUARD_UNREACHABLE' });
    const lease = { name: db, state: 'parked' } as LeaseStatus;
    expect(next.work.mark([lease])).toEqual([{ ...lease, isForMoment: true }]);
    next.nowMs = 10_000;
    expect(next.work.onCommand(move)).toBeNull();
    next.hear(h2, h3);
    await next.takeUp();
    expect(next.asked).toEqual([`unpark ${db}`]);
    expect(next.work.onCommand(move)).toBeNull();
  });

  test('refuses to move leases, both before and after parking', async () => {
    const holder = new Holder([h1, h2, h3]);
    holder.nowMs = 60_000;
    holder.hear(h2, h3);
    const move = { kind: 'switch', name: db, to: null, reason: '' } as const;
    expect(holder.work.onCommand(move)).toBeNull();
    const hostStops = Promise.withResolvers<boolean>();
    const ending = holder.work.end(() => hostStops.promise);
    expect(holder.work.onCommand(move)).toMatchObject({ code: 'GUARD_UNREACHABLE' });
    hostStops.resolve(false);
    await ending;
    expect(holder.state).toBe('parked');
    expect(holder.work.onCommand(move)).toMatchObject({ code: 'GUARD_UNREACHABLE' });
  });

  test('releases its leases if the machine is shutting down', async () => {
    const holder = new Holder([h1, h2, h3]);
    await holder.work.end(() => Promise.resolve(true));
    expect(holder.asked).toEqual([`release ${db}`]);
  });

  test('parks replicated storage if the machine is shutting down, because only it has the last writes', async () => {
    const holder = new Holder([h1, h2, h3]);
    holder.isReplicated = true;
    await holder.work.end(() => Promise.resolve(true));
    expect(holder.asked).toEqual([`park ${db}`]);
  });

  test('does not resume leases that it did not park automatically', async () => {
    writeFileSync(join(dir, 'stopped-work'), 'service/prod/other\n');
    const holder = new Holder([h1, h2, h3]);
    holder.state = 'parked';
    await holder.takeUp();
    expect(holder.asked).toEqual([]);
  });
});

describe('a voter whose machine shuts down', () => {
  const renewing = { owner: { host: h2, session: 's' }, state: 'active', remainMs: 900 } as const;

  test('stays up while a holder needs its vote', async () => {
    const voter = new Holder([h1, h2, h3]);
    voter.other = renewing;
    voter.work.onStopping(h3);
    const ending = voter.work.end(() => Promise.resolve(true));
    await eventually(() => voter.said >= 3, { withinMs: 10_000 });
    voter.other = { ...renewing, state: 'parked' };
    await ending;
  });

  test('stays up until a voter that has rebooted may vote again', async () => {
    const voter = new Holder([h1, h2, h3]);
    voter.other = renewing;
    voter.work.onStopping(h3);
    voter.nowMs = 4_000;
    const ending = voter.work.end(() => Promise.resolve(true));
    await eventually(() => voter.said >= 2, { withinMs: 10_000 });
    voter.nowMs = 8_000;
    voter.hear(h2, h3);
    const { said } = voter;
    await eventually(() => voter.said > said, { withinMs: 10_000 });
    voter.nowMs = 10_000;
    await ending;
  });

  test('also stays up if that voter returned just before the shutdown began', async () => {
    const voter = new Holder([h1, h2, h3]);
    voter.other = renewing;
    voter.work.onConnected();
    const ending = voter.work.end(() => Promise.resolve(true));
    await eventually(() => voter.said >= 2, { withinMs: 10_000 });
    voter.nowMs = 7_000;
    voter.hear(h2, h3);
    await ending;
  });

  test('exits immediately if the other voters form a quorum', async () => {
    const voter = new Holder([h1, h2, h3]);
    voter.other = renewing;
    await voter.work.end(() => Promise.resolve(true));
    expect(voter.said).toBe(1);
  });
});
