/** Tests which job runs are due, late or missed. */
import { expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { dueRun } from '../../../daemon/exclusive/jobs/due-run.ts';
import { merged, runNumber, runsMax } from '../../../daemon/exclusive/jobs/runs.ts';
import type { RunRecord } from '../../../daemon/exclusive/jobs/runs.ts';

const host = 'a'.repeat(32) as HostId;
const msOf = (text: string): number => Date.parse(`2026-12-22T${text}Z`);
const numberAt = (text: string): number => runNumber(msOf(text) / 1_000, false);
const nightly = { run: '0 3 * * *', runSince: msOf('00:00') / 1_000 };

function run(number: number, state: RunRecord['state'] = 'done'): RunRecord {
  return { number, host, state, startedMs: 0 };
}

function dueAt(job: Parameters<typeof dueRun>[0], at: string, runs: RunRecord[] = []): unknown {
  return dueRun(job, runs, msOf(at), () => 0).number;
}

test('a run starts once, at its scheduled time or up to an hour late', () => {
  expect(dueAt(nightly, '02:59:59')).toBeNull();
  expect(dueAt(nightly, '03:00')).toBe(numberAt('03:00'));
  expect(dueAt(nightly, '04:00')).toBe(numberAt('03:00'));
  expect(dueAt(nightly, '04:00:01')).toBeNull();
  expect(dueAt(nightly, '03:30', [run(numberAt('03:00'), 'lost')])).toBeNull();
});

test('only the latest missed run is made up, and at most half an interval late', () => {
  const often = { run: '*/10 * * * *', runSince: 0 };
  expect(dueAt(often, '05:24', [run(numberAt('04:40'))])).toBe(numberAt('05:20'));
  expect(dueAt(often, '05:26', [run(numberAt('04:40'))])).toBeNull();
});

test('a new schedule does not make up runs from before it was set', () => {
  expect(dueAt({ ...nightly, runSince: msOf('03:01') / 1_000 }, '03:02')).toBeNull();
});

test('a one-time job runs once per configuration change, however late', () => {
  const once = { run: 'once', runSince: 1_000 };
  expect(dueAt(once, '03:00')).toBe(runNumber(1_000, false));
  expect(dueAt(once, '03:00', [run(runNumber(1_000, false))])).toBeNull();
  expect(dueAt({ ...once, runSince: 1_001 }, '03:00', [run(runNumber(1_000, false))])).toBe(
    runNumber(1_001, false),
  );
});

test('a manual run does not replace the scheduled run', () => {
  const asked = { ...nightly, runAsked: msOf('02:59') / 1_000 };
  const number = runNumber(asked.runAsked, true);
  expect(dueAt(asked, '03:00')).toBe(number);
  expect(dueAt(asked, '03:00', [run(number)])).toBe(numberAt('03:00'));
  expect(dueAt(asked, '05:00')).toBeNull();
});

test('a record from a host whose clock is far ahead does not block the schedule', () => {
  expect(dueAt(nightly, '03:00', [run(numberAt('03:00') + 10_000_000)])).toBe(numberAt('03:00'));
});

test('the result from the host that ran the job takes precedence, and ten results are kept', () => {
  const many = Array.from({ length: 15 }, (_, index) => run(index + 1));
  expect(merged(many)).toHaveLength(runsMax);
  expect(merged([run(7, 'lost')], [run(7, 'done')], [run(7, 'running')])).toEqual([run(7, 'done')]);
});
