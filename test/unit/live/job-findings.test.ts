/** Tests the finding for a job whose last run failed. */
import { expect, test } from 'vitest';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import { runsFact, runsTopic, type RunRecord } from '../../../daemon/exclusive/jobs/runs.ts';
import { FakeCluster } from './fake-cluster.ts';

const file = `apiVersion: trellis/v1
roles: { web: {} }
services:
  tick: { role: web, image: demo/tick:1, run: '@daily' }
`;

test.each([
  ['idle', false],
  ['running again', true],
])('the finding for a failed job that is %s has no instance counts', async (_, isRunning) => {
  const world = await FakeCluster.make(file);
  const { node } = world;
  const home = world.homeOf('tick-0');
  world.hold('tick', home);
  // The job's status comes from its runs, even if the host has not reported the container of the latest one yet.
  world.say('tick', {
    state: 'exited',
    run: 2,
    lastEnd: { atMs: 5, exitCode: 1, text: 'exit code 1' },
  });
  const run = { host: node.host(home).id, startedMs: 1 };
  const failed: RunRecord = { ...run, number: 2, state: 'failed', why: 'exit code 1' };
  const runs: RunRecord[] = isRunning
    ? [{ ...run, number: 4, state: 'running' }, failed]
    : [failed];
  const { id } = node.envView().services.get('tick')!;
  node.setFact(runsTopic, home, runsFact(new Map([[id, runs]])));
  expect(findingsIn(world.look())).toMatchObject([
    { id: 'service-down:tick', text: `tick failed on ${home}: exit code 1` },
  ]);
});
