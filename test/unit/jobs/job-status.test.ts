/** Tests the job status that `status`, alerts and waiting commands use. */
import { expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { runNumber } from '../../../daemon/exclusive/jobs/runs.ts';
import type { RunRecord } from '../../../daemon/exclusive/jobs/runs.ts';
import { jobStatus, withoutPastRuns } from '../../../daemon/health/state/job-status.ts';
import type { ServiceStatus } from '../../../daemon/health/services/service-status.ts';

const host = 'a'.repeat(32) as HostId;
const hosts = new Map<string, string>([[host, 'h1']]);

function serviceStatus(state: 'done' | 'failing', cause: string | null = null): ServiceStatus {
  const row = { name: 'backup', role: 'db', image: 'x', enabled: true, desired: 1, todo: null };
  const judged = { state, cause, todo: null, host: 'h2', isLasting: false };
  return {
    row: { ...row, running: 0, healthy: 0, condition: state, cause },
    judged,
    steadyMs: 0,
    slots: [],
  };
}

function run(tick: number, state: RunRecord['state'], why?: string): RunRecord {
  const number = runNumber(tick, false);
  return { number, host, state, startedMs: 0, ...(why === undefined ? {} : { why }) };
}

const nightly = { name: 'backup', run: '@daily', runSince: 1 };
const once = { name: 'backup', run: 'once', runSince: 5 };

test('a failure is reported until the next success, even after the job moves to another host', () => {
  const failed = [run(9, 'failed', 'exit code 3'), run(8, 'done')];
  const seen = jobStatus(nightly, serviceStatus('done'), { runs: failed, hosts });
  expect(seen.row.condition).toBe('failing');
  expect(seen.row.cause).toBe('backup failed on h1: exit code 3');
  const again = [run(10, 'running'), ...failed];
  expect(jobStatus(nightly, serviceStatus('done'), { runs: again, hosts }).row.condition).toBe(
    'failing',
  );
  const recovered = [run(10, 'done'), ...failed];
  expect(
    jobStatus(nightly, serviceStatus('failing'), { runs: recovered, hosts }).row,
  ).toMatchObject({
    condition: 'done',
    running: 1,
  });
});

test('an earlier failed run blocks the rollout of a one-time job, but not of a scheduled job', () => {
  const runs = [run(5, 'failed', 'exit code 3')];
  const ofSchedule = jobStatus(nightly, serviceStatus('failing'), { runs, hosts });
  expect(withoutPastRuns(ofSchedule).row.condition).toBe('done');
  const ofOnce = jobStatus(once, serviceStatus('failing'), { runs, hosts });
  expect(withoutPastRuns(ofOnce).row.condition).toBe('failing');
});

test('a one-time job counts as starting until its run has finished', () => {
  for (const [runs, condition] of [
    [[], 'starting'],
    [[run(4, 'done')], 'starting'],
    [[run(5, 'running')], 'starting'],
    [[run(5, 'done')], 'done'],
  ] as const)
    expect(jobStatus(once, serviceStatus('done'), { runs, hosts }).row.condition).toBe(condition);
});

test('a container that cannot be created is reported before the next run is due', () => {
  const cause = 'backup-0 on h2 cannot start: there is no such image';
  const failing = serviceStatus('failing', cause);
  const status = { ...failing, judged: { ...failing.judged, cannotStart: true as const } };
  const seen = jobStatus(nightly, status, { runs: [run(9, 'done')], hosts });
  expect(seen.row.cause).toBe(cause);
});

test('a job is shown as running during a run, and reports when it has not run yet', () => {
  const rowOf = (runs: readonly RunRecord[]) =>
    jobStatus(nightly, serviceStatus('done'), { runs, hosts }).row;
  expect(rowOf([run(9, 'running')])).toMatchObject({ condition: 'running', running: 1 });
  expect(rowOf([]).cause).toBe('backup has not run yet');
  expect(rowOf([run(9, 'stopped')])).toMatchObject({ condition: 'done', todo: null });
  expect(rowOf([run(9, 'stopped'), run(8, 'failed')]).condition).toBe('failing');
});

test('a failed job has no healthy instance, even if a standby container exists', () => {
  const idle = serviceStatus('done');
  const ready = { ...idle, row: { ...idle.row, running: 1, healthy: 1 } };
  const { row } = jobStatus(nightly, ready, { runs: [run(9, 'failed')], hosts });
  expect(row).toMatchObject({ condition: 'failing', running: 0, healthy: 0 });
});
