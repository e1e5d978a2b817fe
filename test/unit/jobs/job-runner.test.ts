/** Tests that hosts that share voters start each run of a job only once, regardless of what they know about each other. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostId, NodeId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { WithLease } from '../../../daemon/exclusive/hold.ts';
import { JobRunner } from '../../../daemon/exclusive/jobs/job-runner.ts';
import { knownRuns, runsTopic, type RunRecord } from '../../../daemon/exclusive/jobs/runs.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { CommittedPlan, FactEntry } from '../../../daemon/node-api.ts';
import { leaseNameOfService } from '../../../daemon/plan/leases/leases.ts';
import { readText } from '../../../daemon/store/latest-file.ts';
import { hostOf, inputsOf, serviceOf } from '../../property/plan/plan-arbitraries.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const startMs = Date.parse('2026-12-22T02:59:50Z');
let dir = '';
let wallMs = startMs;
/** The highest epoch that the voters have granted for each lease. */
let granted = new Map<string, number>();
let job: Service;
const lastLine = {
  at: '2026-12-22T03:00:01.000000000Z',
  stream: 'stderr',
  text: 'disk full',
} as const;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-jobs-'));
  wallMs = startMs;
  granted = new Map();
  job = serviceOf(0, { run: '* * * * *', isExclusive: true, runSince: startMs / 1_000 });
});
// A runner may still be writing its state.
afterEach(() => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));

class Host {
  readonly node: NodeId;
  readonly id: HostId;
  readonly heard = new Map<string, FactEntry>();
  readonly events: string[] = [];
  isHolder = false;
  hasMajority = true;
  isLeaving = false;
  runner: JobRunner;

  constructor(letter: string) {
    this.id = letter.repeat(32) as HostId;
    this.node = letter.repeat(64) as NodeId;
    this.runner = this.restart();
  }

  restart(): JobRunner {
    mkdirSync(join(dir, this.id), { recursive: true });
    this.runner = new JobRunner({
      node: {
        env: 'prod',
        self: { node: this.node, host: this.id },
        committedPlan: () =>
          ({ inputs: inputsOf([job], [hostOf(0)], { env: 'prod' }) }) as unknown as CommittedPlan,
        facts: (topic) => this.facts(topic),
        fact: (topic, owner) => this.facts(topic).find((one) => one.owner === owner) ?? null,
        publishFact: (topic, value) => this.hear(this, topic, value),
        emit: ({ text }) => void this.events.push(text),
        leasesChanged: () => {},
      },
      withLease: this.#withLease,
      held: () => {
        const lease = leaseNameOfService(job.id, inputsOf([job], [hostOf(0)], { env: 'prod' }));
        return new Map(this.isHolder ? [[lease ?? '', 1]] : []);
      },
      isLeaving: () => this.isLeaving,
      runtime: () => ({ pastLines: () => Promise.resolve([lastLine]) }),
      reportDamage: (copy) => expect.fail(copy),
      stateDir: join(dir, this.id),
      clock: { monotonicMs: () => wallMs, wallMs: () => wallMs, setTimer: () => ({ cancel() {} }) },
      log: silentLog,
    });
    return this.runner;
  }

  hear({ node }: Host, topic: string, value: unknown): void {
    this.heard.set(`${topic} ${node}`, { owner: node, topic, value, ageMs: 0 });
  }

  hearRunsOf(other: Host): void {
    this.hear(other, runsTopic, other.heard.get(`${runsTopic} ${other.node}`)?.value);
  }

  /** Sets what this host's container engine reports about the job's container. */
  container(fact: Partial<InstanceFact>): void {
    const instance = { service: job.name, serviceId: job.id, slot: '0', instance: `${job.name}-0` };
    const rest = { health: 'none', restarts: 0, ports: [], spec: '', image: '', sinceMs: wallMs };
    const value = { engine: { state: 'ok' }, instances: [{ ...instance, ...rest, ...fact }] };
    this.hear(this, 'docker', value);
  }

  #withLease: WithLease = async (name, { epochMin = 0 }, work) => {
    await Promise.resolve();
    if (!this.hasMajority) throw new ClusterError('NO_QUORUM', { env: 'prod', reason: '' });
    const epoch = Math.max((granted.get(name) ?? 0) + 1, epochMin);
    granted.set(name, epoch);
    const { signal } = new AbortController();
    return await work({ name, epoch, signal, assertHeld: () => {} });
  };

  async look(): Promise<void> {
    this.runner.look();
    for (let turn = 0; turn < 20; turn += 1) await Promise.resolve();
  }

  facts<Fact>(topic: Topic<Fact>): FactEntry<Fact>[] {
    return [...this.heard.values()].filter((fact) => fact.topic === topic) as FactEntry<Fact>[];
  }

  runs(): readonly RunRecord[] {
    return knownRuns(this).get(job.id) ?? [];
  }
}

test('a run starts on time on the lease holder, and finishes when its container exits', async () => {
  const host = new Host('a');
  host.isHolder = true;
  await host.look();
  expect(host.runs()).toEqual([]);
  wallMs += 10_000;
  await host.look();
  const [run] = host.runs();
  expect(run).toMatchObject({ state: 'running', number: (wallMs / 1_000) * 2 });
  expect(host.runner.turns().get(job.id)).toEqual({ number: run!.number, mayStart: true });
  wallMs += 60_000;
  host.container({ run: run!.number, state: 'running' });
  await host.look();
  expect(host.runs()).toHaveLength(1);
  const lastEnd = { atMs: wallMs, exitCode: 7, text: 'exit code 7' };
  host.container({ run: run!.number, state: 'exited', lastEnd });
  await host.look();
  expect(host.runs()[0]).toMatchObject({ state: 'failed', exitCode: 7, why: 'exit code 7' });
  expect(host.runner.turns().get(job.id)?.mayStart).toBe(false);
  expect(host.events).toEqual([`job ${job.name} failed: exit code 7`]);
});

test('a new lease holder without the run history does not start the same run again', async () => {
  const [first, second] = [new Host('a'), new Host('b')];
  first.isHolder = true;
  wallMs += 10_000;
  await first.look();
  first.isHolder = false;
  second.isHolder = true;
  await second.look();
  expect(second.runs()).toMatchObject([{ state: 'lost' }]);
  expect(second.runner.turns().size).toBe(0);
  wallMs += 60_000;
  await second.look();
  expect(second.runs()[0]).toMatchObject({ state: 'running', host: second.id });
});

test('the history moves with the job, and a run on a failed host is marked as lost', async () => {
  const [first, second] = [new Host('a'), new Host('b')];
  first.isHolder = true;
  wallMs += 10_000;
  await first.look();
  second.hearRunsOf(first);
  second.isHolder = true;
  wallMs += 60_000;
  await second.look();
  second.heard.delete(`${runsTopic} ${first.node}`);
  expect(second.runs()).toMatchObject([
    { state: 'running', host: second.id },
    { state: 'lost', host: first.id },
  ]);
});

test('no run starts without a quorum, and the missed run is made up afterward', async () => {
  const host = new Host('a');
  host.isHolder = true;
  host.hasMajority = false;
  wallMs += 10_000;
  await host.look();
  expect(host.runs()).toEqual([]);
  host.hasMajority = true;
  wallMs += 6_000;
  await host.look();
  expect(host.runs()).toMatchObject([{ number: ((startMs + 10_000) / 1_000) * 2 }]);
});

const leaseOfJob = (): string =>
  leaseNameOfService(job.id, inputsOf([job], [hostOf(0)], { env: 'prod' })) ?? '';

/** Creates a lease holder that is executing the only run of a one-time job. */
async function running(): Promise<{ readonly host: Host; readonly run: number }> {
  job = { ...job, run: 'once' };
  const host = new Host('a');
  host.isHolder = true;
  await host.look();
  const run = host.runs()[0]!.number;
  host.container({ run, state: 'running' });
  return { host, run };
}

test('a run that Trellis stops fails immediately and keeps its last lines, even if it exits with code 0', async () => {
  const { host, run } = await running();
  expect(host.runner.isBusy(leaseOfJob())).toBe(true);
  host.runner.endRuns(leaseOfJob(), 'its host was drained with --now');
  const why = 'Trellis stopped the run: its host was drained with --now';
  expect(host.events).toEqual([`job ${job.name} failed: ${why}`]);
  host.container({ run, state: 'exited', lastEnd: { atMs: wallMs, exitCode: 0, text: '' } });
  await host.look();
  expect(host.runs()).toMatchObject([{ state: 'failed', why, output: [lastLine] }]);
  expect(host.runner.isBusy(leaseOfJob())).toBe(false);
});

test('no run starts while the lease is being handed over', async () => {
  const host = new Host('a');
  [host.isHolder, host.isLeaving] = [true, true];
  wallMs += 10_000;
  await host.look();
  expect(host.runs()).toEqual([]);
});

test('a new holder marks an unfinished run as lost even if none is due, and the old host does not restart it', async () => {
  const { host: first } = await running();
  const second = new Host('b');
  second.hearRunsOf(first);
  second.isHolder = true;
  await second.look();
  expect(second.runs()).toMatchObject([{ state: 'running' }]);
  wallMs += 3_000;
  await second.look();
  expect(second.runs()).toMatchObject([{ state: 'lost', host: first.id }]);
  expect(second.events).toHaveLength(1);
  first.heard.delete(`docker ${first.node}`);
  first.hearRunsOf(second);
  await first.look();
  expect(first.runner.turns().get(job.id)?.mayStart).not.toBe(true);
});

test('a run that an operator stops does not count as a failure', async () => {
  const { host } = await running();
  job = { ...job, isEnabled: false };
  await host.look();
  expect([host.runs()[0]?.state, host.events]).toEqual(['stopped', []]);
});

test('runs skipped because of a hung run are counted, and the count survives a daemon restart and the end of the run', async () => {
  const host = new Host('a');
  host.isHolder = true;
  wallMs += 10_000;
  await host.look();
  const { number } = host.runs()[0]!;
  host.container({ state: 'running', run: number });
  wallMs += 90_000;
  await host.look();
  expect(host.runs()[0]?.skipped).toBeUndefined();
  wallMs += 1_000;
  await host.look();
  expect(host.runs()).toMatchObject([{ state: 'running', skipped: 1 }]);
  const file = join(dir, host.id, 'job-runs.json');
  await expect.poll(() => readText(file)).toContain('"skipped":1');
  host.restart();
  wallMs += 17 * 60_000;
  await host.look();
  expect(host.runs()).toMatchObject([{ state: 'running', skipped: 18 }]);
  host.container({
    state: 'exited',
    run: number,
    lastEnd: { atMs: wallMs, exitCode: 0, text: '' },
  });
  await host.look();
  wallMs += 29_000;
  await host.look();
  expect(host.runs().map(({ state, skipped }) => [state, skipped])).toEqual([
    ['running', undefined],
    ['done', 18],
  ]);
});
