import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { storageMax } from '../../../crdt/kinds/storage.ts';
import { StorageEpochs } from '../../../daemon/exclusive/storage-epochs.ts';
import type { StorageEpochsOptions } from '../../../daemon/exclusive/storage-epochs.ts';
import { eventually } from '../../await.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';
import { storageEpochsTopic } from '../../../crdt/facts/storage-fact.ts';
import { readFact, type Topic } from '../../../crdt/facts/topic.ts';

const idOf = (number: number): string => number.toString(16).padStart(16, '0');
const db = idOf(1);

let dir: string;
/** The facts that hosts currently publish, by topic. */
let reported: Map<string, unknown[]>;
let published: unknown[];
/** The voters' latest grants, by lease. */
let granted: Map<string, { epoch: number; host: null }>;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-epochs-'));
  reported = new Map();
  published = [];
  granted = new Map();
});
// Retry the removal, because a write may still be in progress.
afterEach(() => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));

function begin(): StorageEpochs {
  const node = {
    env: 'prod',
    self: { node: 'self' },
    leaseGrants: () => granted,
    facts: (topic: Topic) =>
      (reported.get(topic) ?? [])
        .map((body, index) => ({ owner: index === 0 ? 'self' : '', value: readFact(topic, body) }))
        .filter(({ value }) => value !== null),
    publishFact: (_topic: string, value: unknown) => published.push(value),
  } as unknown as StorageEpochsOptions['node'];
  return new StorageEpochs({ node, dir, log: quietLog, reportDamage: () => undefined });
}

function storage(epochs: Readonly<Record<string, number>>): unknown {
  const rows = Object.entries(epochs).map(([id, epoch]) => ({
    id,
    epoch,
    state: 'active',
    version: 1,
  }));
  return { v: 1, storage: rows };
}

test("a storage's last epoch survives a shutdown of all hosts, even on hosts without a replica", async () => {
  const before = begin();
  expect([...before.look()]).toEqual([]);
  reported.set('storage', [storage({ [db]: 5 }), storage({ [db]: 6 })]);
  expect([...before.look()]).toEqual([[db, 6]]);
  before.look();
  expect(published).toEqual([{ v: 1, epochs: { [db]: 6 } }]);
  const file = join(dir, 'storage-epochs.json');
  await eventually(() => existsSync(file), { withinMs: 5_000 });
  // Only the previous primary has returned.
  reported.set('storage', [storage({ [db]: 5 })]);
  expect([...begin().look()]).toEqual([[db, 6]]);
});

test('accepts and republishes the epochs that other hosts remember, unless they are invalid', () => {
  const epochs = { [db]: 7, x: 9, [idOf(2)]: 1.5, [idOf(3)]: '4' };
  reported.set(storageEpochsTopic, [
    { v: 1, epochs },
    { v: 2, epochs: { [db]: 8 } },
    null,
    { v: 1 },
  ]);
  writeFileSync(join(dir, 'storage-epochs.json'), '{"v":1,"ep');
  expect([...begin().look()]).toEqual([[db, 7]]);
  expect(published).toEqual([{ v: 1, epochs: { [db]: 7 } }]);
});

test('neither stores nor republishes an epoch that no voter granted', () => {
  granted.set(`storage/prod/${db}`, { epoch: 6, host: null });
  reported.set('storage', [storage({}), storage({ [db]: 6 }), storage({ [db]: 9_000 })]);
  reported.set(storageEpochsTopic, [{ v: 1, epochs: { [db]: 8_000 } }]);
  const memory = begin();
  expect([...memory.look()]).toEqual([[db, 6]]);
  expect(published.at(-1)).toEqual({ v: 1, epochs: { [db]: 6 } });
  // A newly granted epoch appears in the host's own facts before the voters report it.
  reported.set('storage', [storage({ [db]: 7 })]);
  expect([...memory.look()]).toEqual([[db, 7]]);
});

test('evicts deleted storages to fit new ones, and publishes the change only once', () => {
  const all = Object.fromEntries(Array.from({ length: storageMax }, (_, i) => [idOf(i + 1), 1]));
  reported.set(storageEpochsTopic, [{ v: 1, epochs: all }]);
  const memory = begin();
  expect(memory.look().size).toBe(storageMax);
  reported.set('storage', [storage({ [idOf(5_000)]: 1 })]);
  expect(memory.look().has(idOf(5_000))).toBe(true);
  for (let round = 0; round < 3; round += 1) expect(memory.look().size).toBe(storageMax);
  expect(published.length).toBe(2);
});
