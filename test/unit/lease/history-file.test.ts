/** Tests that lease history survives a guard restart. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { HistoryFile } from '../../../daemon/guard/history-file.ts';
import type { HistorySource } from '../../../daemon/guard/history-file.ts';
import type { LeaseHistory } from '../../../daemon/lease/guard-api.ts';
import { GuardCore } from '../../../daemon/lease/core.ts';
import type { HistoryEntry } from '../../../daemon/lease/history.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';
import { BenchWorld, db, env, hostId } from './bench-world.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-history-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const life = { clusterId: 'c'.repeat(32), env, self: hostId(0) };
const wallMs = 1_800_000_000_000;
const now = { monoMs: 5_000, authorityMs: 5_000 };
const path = (): string => join(dir, 'history.json');

const entries = (count: number): LeaseHistory[] =>
  Array.from({ length: count }, (_, at) => ({
    epoch: at + 1,
    host: hostId(at % 2),
    what: 'acquired' as const,
    why: '',
    atWallMs: wallMs - (count - at) * 1_000,
  }));

function sourceOf(changes: number, histories: Record<string, LeaseHistory[]>): HistorySource {
  const leases = Object.entries(histories).map(([name, history]) => ({ name, history }));
  return { changes, leases: () => leases };
}

describe('the lease history', () => {
  test('is restored after a restart, with its timestamps', async () => {
    const file = new HistoryFile(dir, quietLog);
    await file.keep(life, sourceOf(2, { [db]: entries(2) }), 0);
    const again = new HistoryFile(dir, quietLog).read(life, now, wallMs + 500);
    expect([...again.keys()]).toEqual([db]);
    expect(again.get(db)).toEqual([
      { epoch: 1, host: hostId(0), what: 'acquired', why: '', atMs: 2_500 },
      { epoch: 2, host: hostId(1), what: 'acquired', why: '', atMs: 3_500 },
    ]);
  });

  test('is written when the guard exits, but only if it has changed', async () => {
    const file = new HistoryFile(dir, quietLog);
    await file.keep(life, sourceOf(1, { [db]: entries(1) }), 0);
    writeFileSync(path(), 'untouched');
    await file.keep(life, sourceOf(1, { [db]: entries(1) }), 1_000);
    await file.settle(life, sourceOf(1, { [db]: entries(1) }), 2_000);
    expect(readFileSync(path(), 'utf8')).toBe('untouched');
    // The final write also succeeds while a previous one is in progress.
    const before = file.keep(life, sourceOf(2, { [db]: entries(2) }), 3_000);
    await file.settle(life, sourceOf(3, { [db]: entries(3) }), 3_000);
    await before;
    expect(new HistoryFile(dir, quietLog).read(life, now, wallMs).get(db)).toHaveLength(3);
  });

  test.each([
    ['environment', { ...life, env: 'stage' }],
    ['cluster', { ...life, clusterId: 'd'.repeat(32) }],
    ['host', { ...life, self: hostId(1) }],
  ])('from another %s is ignored', async (_what, other) => {
    await new HistoryFile(dir, quietLog).keep(life, sourceOf(1, { [db]: entries(1) }), 0);
    expect(new HistoryFile(dir, quietLog).read(other, now, wallMs).size).toBe(0);
  });

  test('is bounded in size regardless of the number of leases and entries', async () => {
    const file = new HistoryFile(dir, quietLog);
    const many = Object.fromEntries(
      Array.from({ length: 4_000 }, (_, at) => [`service/prod/s${at}`, entries(32)] as const),
    );
    await file.keep(life, sourceOf(1, many), 0);
    expect(readFileSync(path()).length).toBeLessThan(2 << 20);
    const read = new HistoryFile(dir, quietLog).read(life, now, wallMs);
    expect(read.size).toBe(4_000);
    expect(read.get('service/prod/s7')?.map(({ epoch }) => epoch)).toEqual([31, 32]);
    await file.keep(life, sourceOf(2, { [db]: entries(32) }), 0);
    const one = new HistoryFile(dir, quietLog).read(life, now, wallMs).get(db);
    expect(one?.map(({ epoch }) => epoch)).toEqual(Array.from({ length: 16 }, (_, at) => 17 + at));
  });

  test.each([
    ['truncated', '{"v":1,"clusterId":'],
    ['not an object', '[]'],
    ['from a newer version', '{"v":2}'],
    [
      'with an invalid entry',
      JSON.stringify({ v: 1, ...life, leases: [{ name: db, history: [{ epoch: -1 }] }] }),
    ],
  ])('is ignored and replaced if its file is invalid: %s', async (_what, text) => {
    writeFileSync(path(), text);
    const file = new HistoryFile(dir, quietLog);
    expect(file.read(life, now, wallMs).size).toBe(0);
    await file.keep(life, sourceOf(1, { [db]: entries(1) }), 0);
    expect(new HistoryFile(dir, quietLog).read(life, now, wallMs).get(db)).toHaveLength(1);
  });

  test('retries a failed write after a minute, without other effects', async () => {
    const missing = join(dir, 'missing');
    const file = new HistoryFile(missing, quietLog);
    const source = sourceOf(1, { [db]: entries(1) });
    await file.keep(life, source, 0);
    await file.settle(life, source, 0);
    mkdirSync(missing);
    await file.keep(life, source, 59_000);
    expect(existsSync(join(missing, 'history.json'))).toBe(false);
    await file.keep(life, source, 60_000);
    expect(new HistoryFile(missing, quietLog).read(life, now, wallMs).get(db)).toHaveLength(1);
  });
});

describe('a guard with a saved history', () => {
  test('continues the history without duplicating known entries', () => {
    const world = new BenchWorld({ hosts: 3 }).begin();
    world.runUntil(() => world.holder() !== null, 2_000);
    world.run(10_000);
    const candidate = world.hosts[1]!;
    const before = candidate.lease().history;
    expect(before).toMatchObject([{ what: 'acquired', epoch: 1, host: hostId(0) }]);
    const remembered: HistoryEntry[] = before.map(({ epoch, host, what, why }) => ({
      epoch,
      host,
      what,
      why,
      atMs: world.nowMs - 60_000,
    }));
    const start = {
      self: candidate.self,
      env,
      durable: candidate.durable,
      volatile: null,
      bootMonoMs: 0,
      isFreshBoot: true,
      remembered: new Map([[db, remembered]]),
    };
    candidate.core = new GuardCore(start, world.random, candidate.now());
    candidate.desire({});
    expect(candidate.core.historyChanges()).toBe(0);
    world.run(10_000);
    expect(candidate.lease().history).toHaveLength(1);
    expect(candidate.core.historyChanges()).toBe(0);
    world.hosts[0]!.isAlive = false;
    world.run(10_000);
    const taken = world.holder()!.self;
    expect(candidate.lease().history).toMatchObject([
      { what: 'acquired', epoch: 1, host: hostId(0) },
      { what: 'acquired', epoch: 2, host: taken },
    ]);
    expect(candidate.core.historyChanges()).toBe(1);
  });
});
