/** Tests what `ps`, `logs`, alerts and `job run` report for a job. */
import { beforeEach, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { AlertTracker } from '../../../daemon/health/alerts/alert-tracker.ts';
import { knownRuns, runsFact, runsTopic } from '../../../daemon/exclusive/jobs/runs.ts';
import type { RunRecord } from '../../../daemon/exclusive/jobs/runs.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { exclusiveServices, instanceRows } from '../../../daemon/health/state/host-rows.ts';
import { jobsOf, waitingMessage } from '../../../daemon/operations/jobs/job-rows.ts';
import { logsOperations } from '../../../daemon/operations/logs/logs.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { datedByRuns } from '../../../daemon/health/alerts/watch.ts';

let node: FakeNode;

beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
  const text = `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  tick: { role: web, image: x, run: '@daily' }\n`;
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  const { lease } = exclusiveServices(node).get('tick')!;
  node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
  for (const host of ['h1', 'h2']) container(host, { state: 'created', isDone: true, run: 0 });
});

function container(host: string, fact: Partial<InstanceFact>): void {
  node.setInstances(host, [{ instance: 'tick-0', ...fact }]);
}

function publishRuns(
  ...runs: readonly (Pick<RunRecord, 'number' | 'state'> & Partial<RunRecord>)[]
): void {
  const { id } = node.envView().services.get('tick')!;
  const all = runs.map((run) => ({ host: node.host('h1').id, startedMs: 1, ...run }));
  node.setFact(runsTopic, 'h1', runsFact(new Map([[id, all]])));
}

const conditions = (): readonly string[] =>
  instanceRows(node, {}).map(({ condition }) => condition);

test('a job container is on standby unless it has run and its host holds the lease', () => {
  expect(conditions()).toEqual(['standby', 'standby']);
  for (const host of ['h1', 'h2']) container(host, { state: 'exited', isDone: true, run: 2 });
  expect(conditions()).toEqual(['done', 'standby']);
});

test('a job that is reconfigured during a run is still reported as running', () => {
  container('h1', { run: 2, isDue: true });
  expect(instanceRows(node, {})[0]).toMatchObject({
    condition: 'running',
    cause: 'tick-0 is still running the previous version; the change applies from the next run',
  });
});

test("logs report that a drained host's output is gone, and return the saved last lines", async () => {
  const line = { at: '2026-12-22T03:00:01.000000000Z', stream: 'stderr', text: 'no' } as const;
  publishRuns({ number: 2, state: 'failed', host: node.host('h3').id, output: [line] });
  const given = { service: 'tick', text: true };
  expect(await runOperation(logsOperations, 'service/logs', given, { node })).toMatchObject({
    messages: [{ instances: ['tick-0'] }, { host: 'h3', text: 'no' }],
    failed: [
      { isGone: true, reason: expect.stringContaining('is no longer available on h3') as string },
    ],
  });
});

test("logs of an earlier run are requested only from its host, using that host's attempt number", async () => {
  const h2 = node.host('h2').id;
  publishRuns({ number: 4, state: 'done' }, { number: 2, state: 'done', host: h2 });
  container('h2', { state: 'exited', run: 2 });
  const asked: unknown[] = [];
  const answer = await runOperation(
    logsOperations,
    'service/logs',
    { service: 'tick', attempt: 1 },
    {
      node,
      remote: (host, { params }) => Promise.resolve(asked.push([host, params])),
    },
  );
  expect(asked).toMatchObject([[h2, { attempt: 0 }]]);
  expect(answer).toMatchObject({ failed: [] });
});

test('a second run reports that it is waiting for the first', () => {
  publishRuns({ number: 3, state: 'running' });
  const [job] = jobsOf(node, 0);
  expect(waitingMessage(job!, 5)).toContain('waits up to an hour for it to finish');
  expect(waitingMessage(job!, 3)).toBe('waiting for a host to start tick');
});

test('an alert is dated from the failure, regardless of which host raises it and when', () => {
  publishRuns(
    { number: 4, state: 'failed', endedMs: 900 },
    { number: 2, state: 'failed', endedMs: 700 },
  );
  const alert = datedByRuns(
    {
      id: 'service-down:tick',
      kind: 'service-down',
      severity: 'alarm',
      subject: 'tick',
      text: '',
      todo: '',
      holdMs: 0,
    },
    node.envView().services,
    () => knownRuns(node),
  );
  const { raised } = new AlertTracker().look([alert], { nowMs: 0, wallMs: 5_000 });
  expect(raised).toMatchObject([{ sinceWallMs: 700 }]);
});
