/**
 * Tests jobs on three hosts. Each scheduled run happens exactly once on some host, and the history survives the loss of
 * that host.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { JobHistory, RunRow } from '../../daemon/answers/job.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const minuteMs = 60_000;
const names = ['h1', 'h2', 'h3'];
let cluster: TestCluster;

/** Each run appends the current time to a file on a disk that all hosts share. */
const file = (command = 'tally'): string => `
apiVersion: trellis/v1
roles: { web: {} }
services:
  tick:
    role: web
    image: demo/tick:1
    command: [${command}]
    run: '* * * * *'
    hostPaths: { /shared: /srv/shared }
`;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['web'], ['web'], ['web']],
    hasSharedDisk: true,
  });
  await makeImage(cluster.bed.host(0), 'demo/tick:1', {
    files: {
      '/bin/tally': '#!/bin/sh\necho "one more"\ndate +%s >> /shared/runs\n',
      '/bin/gated':
        '#!/bin/sh\ntrap "exit 0" TERM\necho begin\nuntil [ -e /shared/go ]; do sleep 0.2; done\necho end\n',
      '/bin/fail': '#!/bin/sh\necho "no more"\nexit 3\n',
    },
  });
  await cluster.waitVoters(3);
  await cluster.mustApply(0, file());
}, 900_000);

afterAll(async () => {
  await cluster?.destroy();
});

const historyOn = (index: number): Promise<JobHistory> =>
  cluster.json<JobHistory>(index, ['job', 'history', 'tick']);

/** Returns the minutes in which the job ran, on any host. */
function written(): number[] {
  const lines = readFileSync(join(cluster.bed.dir, 'shared', 'runs'), 'utf8')
    .trim()
    .split('\n');
  return lines.map((line) => Math.floor((Number(line) * 1_000) / minuteMs));
}

/** Waits until at least `count` runs have finished, and returns them newest first. */
async function over(index: number, count: number): Promise<readonly RunRow[]> {
  return await eventually(
    async () => {
      const { runs } = await historyOn(index);
      const ended = runs.filter(({ state }) => state !== 'running');
      return ended.length >= count ? ended : null;
    },
    { withinMs: (count + 2) * minuteMs, everyMs: 1_000, what: `${count} runs have finished` },
  );
}

describe('a job that runs every minute on three hosts', { timeout: 1_200_000 }, () => {
  it('runs exactly once per minute, even after its host loses power, and every host has its history', async () => {
    const before = await over(0, 2);
    expect(before.map(({ state, exitCode }) => [state, exitCode])).toEqual([
      ['done', 0],
      ['done', 0],
    ]);
    const holder = names.indexOf(before[0]?.host ?? '');
    const other = (holder + 1) % names.length;
    await cluster.login(other);
    await cluster.bed.host(holder).powerCut();
    const after = await over(other, 4);
    expect(after[0]?.host).not.toBe(names[holder]);
    expect(after.slice(-2)).toEqual(before);
    const minutes = written();
    expect(new Set(minutes).size).toBe(minutes.length);
    expect((await cluster.trellis(other, ['logs', 'tick'])).stdout).toContain('one more');
  });

  it('runs on request, and a failure raises an alert that clears after the next success', async () => {
    const index = [0, 1, 2].find((one) => cluster.bed.host(one).isOn) ?? 0;
    const alerts = async (): Promise<readonly string[]> =>
      (await cluster.json<AlertRow[]>(index, ['alert', 'ls'])).map(({ id }) => id);
    await cluster.login(index);
    await cluster.mustApply(index, file('fail'));
    const { code, stdout } = await cluster.trellis(index, ['job', 'run', 'tick', '--follow']);
    expect([code, stdout]).toEqual([3, 'no more\n']);
    const { job } = await cluster.json<ServiceDetails>(index, ['service', 'show', 'tick']);
    expect(job?.last).toMatchObject({ state: 'failed', exitCode: 3 });
    await eventually(async () => (await alerts()).includes('service-down:tick'), {
      withinMs: minuteMs,
      everyMs: 500,
      what: 'the failure is an alert',
    });
    await cluster.mustApply(index, file());
    await cluster.json(index, ['job', 'run', 'tick']);
    await eventually(async () => !(await alerts()).includes('service-down:tick'), {
      withinMs: minuteMs,
      everyMs: 500,
      what: 'the alert has cleared',
    });
  });
});

describe('a long-running job', { timeout: 600_000 }, () => {
  const long = (name: string, run: string): string => `
apiVersion: trellis/v1
services:
  ${name}: { role: web, image: 'demo/tick:1', command: [gated], run: '${run}', hostPaths: { /shared: /srv/shared } }
`;
  const gate = (): string => join(cluster.bed.dir, 'shared', 'go');
  const on = (): number => [0, 1, 2].find((one) => cluster.bed.host(one).isOn) ?? 0;
  const soon = { withinMs: 2 * minuteMs, everyMs: 500 };
  const last = (job: string, state: RunRow['state']): Promise<RunRow> =>
    eventually(
      async () => {
        const { last: run } = await cluster.json<JobHistory>(on(), ['job', 'history', job]);
        return run?.state === state ? run : null;
      },
      { ...soon, what: `the last run of ${job} is ${state}` },
    );
  const alerted = (job: string): Promise<unknown> =>
    eventually(
      async () =>
        (await cluster.json<AlertRow[]>(on(), ['alert', 'ls'])).some(
          ({ subject }) => subject === job,
        ),
      { ...soon, what: `an alert about ${job}` },
    );
  const speaking = async (job: string): Promise<RunRow> => {
    const run = await last(job, 'running');
    await eventually(
      async () => {
        const { instances } = await cluster.json<ServiceDetails>(on(), ['service', 'show', job]);
        return instances.some(({ state }) => state === 'running');
      },
      { ...soon, what: `${job} runs` },
    );
    return run;
  };
  const drain = (host: string, now: boolean): Promise<unknown> =>
    cluster.trellis(on(), ['host', 'drain', host, '--timeout', '5s', ...(now ? ['--now'] : [])]);

  beforeAll(async () => {
    for (const index of [0, 1, 2]) {
      if (!cluster.bed.host(index).isOn) await cluster.powerOn(index);
      await cluster.login(index);
    }
    await cluster.mustApply(0, long('slow', '@yearly'));
  }, 300_000);

  it('streams its output while it runs', async () => {
    for (let round = 0; round < 3; round += 1) {
      // The job only finishes after its first line of output has been received.
      const stdout = await cluster.bed
        .host(0)
        .mustExec(
          'trellis job run slow --follow | while read line; do echo $line; touch /srv/shared/go; done',
        );
      expect(stdout.trim()).toBe('begin\nend');
      rmSync(gate());
    }
  });

  it('delays a drain until it finishes', async () => {
    await cluster.json(0, ['job', 'run', 'slow']);
    const { host, number } = await speaking('slow');
    await drain(host, false);
    writeFileSync(gate(), '');
    expect(await last('slow', 'done')).toMatchObject({ number, exitCode: 0 });
    rmSync(gate());
    await cluster.json(0, ['host', 'drain', host, '--wait']);
    await cluster.json(0, ['host', 'undrain', host]);
  });

  it('is stopped by a drain with --now, and counts as failed even though it exits with 0', async () => {
    await cluster.json(0, ['job', 'run', 'slow']);
    const { host } = await speaking('slow');
    await drain(host, true);
    expect((await last('slow', 'failed')).why).toBe(
      'Trellis stopped the run: its host was drained with --now',
    );
    await alerted('slow');
    const { stdout } = await eventually(
      async () => {
        const output = await cluster.trellis(0, ['logs', 'slow']);
        return output.stderr.includes(`is no longer available on ${host}`) ? output : null;
      },
      { ...soon, what: 'the output is reported as unavailable' },
    );
    expect(stdout).toBe('begin\n');
    await cluster.json(0, ['host', 'undrain', host]);
  });

  it('is marked as lost and raises an alert when its host loses power', async () => {
    await cluster.mustApply(0, long('single', 'once'), []);
    const { host } = await speaking('single');
    await cluster.bed.host(names.indexOf(host)).powerCut();
    expect(await last('single', 'lost')).toMatchObject({ host });
    await alerted('single');
  });
});
