/** Tests when backups pause because the data does not continue the last backup, and what ends the pause. */
import { beforeEach, describe, expect, test } from 'vitest';
import type { Storage } from '../../../crdt/objects.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { BackupRow } from '../../../plugins/backups/answers.ts';
import hooks from '../../../plugins/backups/hooks.ts';
import { Baselines } from '../../../plugins/backups/tasks/baselines.ts';
import { pauseReasonOf, type Lineage } from '../../../plugins/backups/tasks/lineage.ts';
import {
  backupsTopic,
  taskRecordShape,
  taskStates,
  type TaskRecord,
} from '../../../plugins/backups/tasks/status.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';

const backedUpMs = Date.parse('2030-01-01T03:00Z');
const nothing = { epoch: 0, version: 0 };
const at = (epoch: number, version: number) => ({ epoch, version });
/** A takeover from the primary of `epoch`, with data that is `ageMs` older than the backup. */
const failover = (epoch: number, ageMs: number | null) => ({
  host: null,
  epoch,
  atMs: backedUpMs,
  dataAtMs: ageMs === null ? null : backedUpMs - ageMs,
  missingMs: 0,
});

describe('after a backup of version 100 in epoch 3', () => {
  const storage = { id: 'a' } as Storage;
  const baseline = { storageId: 'a', ...at(3, 100), host: '', atMs: backedUpMs };
  const reason = (current: Partial<Lineage>, of = storage) =>
    pauseReasonOf(of, { ...at(5, 0), host: '', ...current }, baseline);

  test.each<[string, Partial<Lineage>]>([
    ['on the same primary, even if its report is late', at(3, 99)],
    ['after several moves', { from: at(4, 7), past: [at(3, 100), nothing] }],
    ['after a failover with newer data', { from: at(3, 120), failover: failover(3, null) }],
    ['after a failover within the lag', { from: at(3, 98), failover: failover(3, 3_000) }],
  ])('backups continue %s', (_, current) => expect(reason(current)).toBeNull());

  test.each<[string, string, Partial<Lineage>]>([
    ['a start with empty data', 'empty', { from: nothing }],
    ['a recreated directory', 'empty', { ...at(3, 150), since: 140, from: nothing }],
    ['a move of a recreated directory', 'empty', { from: { ...at(3, 150), since: 140 } }],
    [
      'a failover of empty data',
      'empty',
      { from: at(4, 9), past: [nothing], failover: failover(4, 0) },
    ],
    [
      'a takeover of an old replica',
      'outdated',
      { from: at(3, 98), failover: failover(3, 60_000) },
    ],
    [
      'a takeover of a replica of unknown age',
      'outdated',
      { from: at(2, 500), failover: failover(3, null) },
    ],
    [
      'a failover of old data',
      'outdated',
      { from: at(4, 9), past: [at(3, 5)], failover: failover(4, 0) },
    ],
  ])('backups pause after %s', (_, expected, current) => expect(reason(current)).toBe(expected));

  test('a longer replication interval allows a longer lag', () => {
    const current = { from: at(3, 99), failover: failover(3, 60_000) };
    expect(reason(current, { ...storage, intervalMs: 60_000 })).toBeNull();
  });

  test('a new storage of that name pauses', () => {
    expect(reason(at(3, 100), { id: 'b' } as Storage)).toBe('otherStorage');
  });

  test('storage without replicas pauses on another host', () => {
    const local = { ...baseline, ...nothing, host: 'h1' };
    const on = (host: string) => pauseReasonOf(storage, { ...nothing, host }, local);
    expect([on('h1'), on('h2')]).toEqual([null, 'otherHost']);
  });
});

describe("a host's baselines", () => {
  const text = `apiVersion: trellis/v1
roles: { db: {} }
secrets: { password: {} }
repositories: { nas: { url: /srv/nas, passwordSecret: password } }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop, backup: { repository: nas } } }`;
  let node: FakeNode;
  let leases: FakeLeases;
  let storage: Storage;
  let baselines: Baselines;
  let tasks: Record<string, Partial<TaskRecord>>;

  const state = () => taskStates(node, backedUpMs)[0]!;
  const findings = () => hooks.checks!.flatMap((check) => check.find(node, backedUpMs));
  const records = {
    get: (key: string) => taskRecordShape.optional().parse(tasks[key]),
    update: (key: string, changes: Partial<TaskRecord>): void => {
      tasks = { ...tasks, [key]: { sinceMs: backedUpMs, ...tasks[key], ...changes } };
      node.setFact(backupsTopic, 'h1', { v: 1, tasks });
    },
  };

  function primaryHas(lineage: Partial<Lineage> & { readonly epoch: number }): void {
    const lease = `storage/prod/${storage.id}`;
    leases.hold(lease, lineage.epoch, { title: 'storage shop' });
    node.holders.set(lease, { host: node.host('h1').id, epoch: lineage.epoch });
    const row = { id: storage.id, state: 'active', version: 0, ...lineage };
    node.setFact('storage', 'h1', { v: 1, storage: [row] });
    baselines.follow(state());
  }

  const admit = (epoch: number) =>
    baselines.admit(storage, { version: at(epoch, 100), asOfMs: backedUpMs });

  beforeEach(async () => {
    node = new FakeNode(['h1', 'h2']);
    for (const host of node.hostList) host.roles = ['db'];
    node.edit(session, 'env/prod', { message: 'level', puts: [levelPut(knownLevel)] }, () => {});
    leases = new FakeLeases(node, ['h1', 'h2']);
    await runOperation(applyOperations, 'desired/apply', { text }, { node, leases });
    storage = node.envView().storage.get('shop')!;
    tasks = {};
    baselines = new Baselines(node, records);
    records.update(state().task.key, {});
    primaryHas({ ...at(3, 100), from: nothing });
  });

  test('pause the schedule and the retention with one finding, until the data is confirmed', () => {
    baselines.replace(storage, admit(3));
    primaryHas({ epoch: 4, from: nothing });
    const states = taskStates(node, backedUpMs).filter(({ task }) => task.kind !== 'check');
    expect(states).toMatchObject([
      { dueMs: null, pause: 'empty' },
      { dueMs: null, pause: 'empty' },
    ]);
    expect(findings()).toMatchObject([
      { todo: expect.stringContaining('`trellis backup resume shop`') },
    ]);
    expect(() => admit(4)).toThrow('it was started with empty data');

    baselines.confirm(storage, backedUpMs - 5_000);
    expect([findings(), state().dueMs, admit(4).epoch]).toEqual([[], expect.any(Number), 4]);
    primaryHas({ epoch: 5, from: nothing });
    expect(state().pause).toBe('empty');
  });

  test('pause the backups of a restored copy, also after a move, until the data is confirmed', () => {
    baselines.confirm(storage, backedUpMs, { isCopy: true });
    primaryHas({ epoch: 4, from: at(3, 100) });
    expect(state()).toMatchObject({ dueMs: null, pause: 'copy' });
    expect(findings()).toMatchObject([{ todo: expect.stringContaining('remove `backup`') }]);
    baselines.confirm(storage, backedUpMs);
    expect(state().pause).toBeNull();
  });

  test('outlast the history that primaries report', () => {
    baselines.replace(storage, admit(3));
    primaryHas({ epoch: 4, from: at(3, 99), failover: failover(3, 1_000) });
    for (let epoch = 5; epoch < 30; epoch++) primaryHas({ epoch, from: at(epoch - 1, 0) });
    expect(state().pause).toBeNull();
  });

  test('protect the backups that an earlier release made', () => {
    records.update(state().task.key, { goodMs: backedUpMs });
    baselines.follow(state());
    primaryHas({ epoch: 4, from: nothing });
    expect(state().pause).toBe('empty');
  });

  test('come from the repository if the hosts have none, or an older one', () => {
    const backup = (atMs: number, more: object = {}) =>
      ({ at: new Date(atMs).toISOString(), ...more }) as BackupRow;
    baselines.learn(storage, backup(backedUpMs + 1), backedUpMs);
    expect(state().pause).toBeNull();
    baselines.learn(storage, backup(backedUpMs - 1), backedUpMs);
    expect(state().pause).toBe('otherStorage');
    const data = backup(backedUpMs, { storageId: storage.id, ...at(2, 5), host: '' });
    baselines.learn(storage, backup(backedUpMs, { data }), backedUpMs);
    expect(state().pause).toBe('empty');
  });
});
