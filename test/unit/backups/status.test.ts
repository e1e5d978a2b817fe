/** Tests when a backup is due, failed or overdue, and what the finding says. */
import { expect, test } from 'vitest';
import type { HostView } from '../../../crdt/model.ts';
import { symptomOf } from '../../../plugins/backups/hooks.ts';
import {
  taskRecordShape,
  stateOf,
  type Task,
  type TaskRecord,
} from '../../../plugins/backups/tasks/status.ts';

const storage = { name: 'shop', backup: { schedule: '0 3 * * *', timeZone: 'Asia/Tokyo' } };
const backup = { kind: 'backup', key: '', repository: { name: 'nas' }, storage } as Task;
/** Hours after midnight in Tokyo. */
const at = (hours: number): number => Date.parse('2030-01-01T00:00+09:00') + hours * 3_600_000;

function record(fields: Partial<TaskRecord>, liveness = 'alive') {
  const read = taskRecordShape.parse({ sinceMs: at(0), ...fields });
  return { ...read, host: { name: 'h2', liveness } as HostView };
}

test('the first backup is due at the first scheduled time, and overdue an hour later', () => {
  expect(stateOf(backup, [record({})], at(3.9))).toMatchObject({ state: 'new', dueMs: at(3) });
  expect(symptomOf(stateOf(backup, [record({})], at(4.1)), at(4.1))?.text).toBe(
    'the backup of shop is overdue (no good backup yet)',
  );
});

test('a missed backup stays due, until any host makes one', () => {
  const missed = stateOf(backup, [record({ goodMs: at(3) })], at(100));
  expect(missed.dueMs).toBe(at(27));
  expect(symptomOf(missed, at(100))?.text).toContain('(last good backup: 4 days ago)');
  const records = [record({ goodMs: at(3), failedMs: at(27) }), record({ goodMs: at(100) })];
  expect(stateOf(backup, records, at(101))).toMatchObject({ state: 'ok', dueMs: at(123) });
});

test('a failure is retried after a minute, and at least every hour', () => {
  const delays = [1, 2, 3, 4, 900].map(
    (failures) => stateOf(backup, [record({ failedMs: at(5), failures })], at(5)).dueMs! - at(5),
  );
  expect(delays.map((ms) => ms / 60_000)).toEqual([1, 4, 16, 60, 60]);
});

test('a running backup is overdue only after a day, and does not count on an offline host', () => {
  const states = (liveness: string) =>
    [20, 28].map((h) => stateOf(backup, [record({ progress: 'read' }, liveness)], at(h)).state);
  expect([states('alive'), states('dead')]).toEqual([
    ['running', 'overdue'],
    ['overdue', 'overdue'],
  ]);
});

test('a backup from a host whose clock is far ahead does not hold up the schedule', () => {
  const records = [record({ goodMs: at(9_000) }), record({ goodMs: at(3) })];
  expect(stateOf(backup, records, at(27)).dueMs).toBe(at(27));
});

test('a repository is checked every week', () => {
  const check = { ...backup, kind: 'check', storage: undefined } as Task;
  const state = stateOf(check, [record({ goodMs: at(0) })], at(170));
  expect([state.dueMs, symptomOf(state, at(170))?.text]).toEqual([
    at(168),
    'the check of repository nas is overdue (last good check: 7 days ago)',
  ]);
});

test('a retention that has to wait is reported only after several attempts', () => {
  const textAfter = (failures: number) => {
    const records = [record({ failedMs: at(3), failures, error: 'it is locked; wait' })];
    return symptomOf(stateOf({ ...backup, kind: 'expire' } as Task, records, at(4)), at(4))?.text;
  };
  expect([textAfter(5), textAfter(6)]).toEqual([
    undefined,
    'the removal of old backups of shop failed on h2: it is locked; wait',
  ]);
});
