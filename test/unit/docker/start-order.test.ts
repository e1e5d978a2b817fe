/** Tests the start order of containers within a project, and containers that have exited permanently. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredStorage, PluginContext } from '../../../plugins/api.ts';
import { StartOrder } from '../../../plugins/docker/containers/start-order.ts';
import { eventually } from '../../await.ts';

let dir: string;
const facts = new Map<string, Partial<InstanceFact>>();

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-turns-'));
  facts.clear();
});
afterEach(async () => {
  for (const order of made.splice(0)) await order.written();
  rmSync(dir, { recursive: true, force: true });
});

const made: StartOrder[] = [];

function startOrder(host = 'h1'): StartOrder {
  const order = new StartOrder({
    context: {
      stateDir: join(dir, host),
      clock: { wallMs: () => Date.now() },
      log: { warn: () => undefined },
    } as unknown as PluginContext,
    factOf: (instance) => {
      const fact = facts.get(instance);
      return fact === undefined ? null : ({ spec: 's', ...fact } as InstanceFact);
    },
  });
  made.push(order);
  return order;
}

const one = (service: string, more: Partial<DesiredInstance> = {}): DesiredInstance =>
  ({ service, instance: `${service}-0`, spec: 's', isEnabled: true, ...more }) as DesiredInstance;
const ended = (exitCode: number, atMs = 1): Partial<InstanceFact> => ({
  state: 'exited',
  lastEnd: { atMs, exitCode, text: '' },
});

describe('a container with dependencies', () => {
  const web = one('web', { waitFor: { db: 'healthy', setup: 'done' } });
  const view = { instances: [web, one('db'), one('setup')] };

  test('starts once their conditions are met, and treats a running one without a health check as healthy', () => {
    const order = startOrder();
    expect(order.waitsFor(web, null, view)?.text).toBe('is waiting for db to be healthy');
    facts.set('db-0', { state: 'running', health: 'starting' });
    expect(order.whyWaiting(web, { state: 'created' }, view)?.details).toEqual({ service: 'db' });
    expect(order.waitsFor(web, { state: 'created' }, view)?.text).toBe(
      'is waiting for db to be healthy',
    );
    facts.set('db-0', { state: 'running', health: 'healthy' });
    facts.set('setup-0', ended(1));
    expect(order.waitsFor(web, null, view)?.text).toBe('is waiting for setup to be done');
    facts.set('setup-0', ended(0));
    expect(order.waitsFor(web, null, view)).toBeNull();
    facts.set('db-0', { state: 'running', health: 'none' });
    expect(order.waitsFor(web, null, view)).toBeNull();
  });

  test('waits for a dependency on another host, unless it has run before', () => {
    const replica = one('web', { awaited: { service: 'db', condition: 'healthy' } });
    expect(startOrder().waitsFor(replica, null, view)?.text).toBe(
      'is waiting for db to be healthy',
    );
    expect(startOrder().waitsFor(replica, { state: 'exited' }, view)).toBeNull();
  });

  test('counts a process that has failed as started, as Docker Compose does', () => {
    facts.set('setup-0', ended(3));
    const after = one('web', { waitFor: { setup: 'started' } });
    expect(startOrder().waitsFor(after, null, view)).toBeNull();
  });

  test('ignores a job run from before the job was changed', () => {
    facts.set('db-0', { state: 'running', health: 'healthy' });
    facts.set('setup-0', { ...ended(0), spec: 'before' });
    expect(startOrder().waitsFor(web, null, view)?.text).toBe('is waiting for setup to be done');
  });

  test('does not wait if it has run before, or for services that are stopped or on other hosts', () => {
    expect(startOrder().waitsFor(web, { state: 'exited' }, view)).toBeNull();
    const stopped = { instances: [web, one('db', { isEnabled: false })] };
    expect(startOrder().waitsFor(web, null, stopped)).toBeNull();
  });

  test('accepts a completed job as a healthy dependency', () => {
    facts.set('db-0', ended(0));
    facts.set('setup-0', ended(0));
    expect(startOrder().waitsFor(web, null, view)).toBeNull();
  });
});

describe('an exited container', () => {
  test('is done after exit code 0 until its spec or lease changes', async () => {
    const job = one('job', { whenEnded: 'on-error' });
    const alone = { instances: [job] };
    const first = startOrder();
    expect(first.isOver(job, '1', alone)).toBeUndefined();
    facts.set('job-0', ended(0));
    expect(first.isOver(job, '1', alone)).toBe(true);
    // A restarted daemon has not seen the job run, but does not run it again.
    await eventually(
      () => startOrder().isOver(job, '1', alone) === true && startOrder().hasEnded(job, alone),
      {
        withinMs: 5_000,
      },
    );
    facts.clear();
    expect(startOrder().isOver({ ...job, spec: 'another' }, null, alone)).toBe(false);
    expect(startOrder().isOver(job, null, alone)).toBe(false);
  });

  test('is restarted after an error as often as its restart policy allows', () => {
    const order = startOrder();
    const ends = (whenEnded: string | undefined, atMs: number) => {
      facts.set('job-0', ended(1, atMs));
      const job = one('job', whenEnded === undefined ? {} : { whenEnded });
      return order.isOver(job, '1', { instances: [job] });
    };
    expect(ends(undefined, 1)).toBe(false);
    expect(ends('on-error', 1)).toBe(false);
    expect([1, 1, 2, 3].map((atMs) => ends('on-error:2', atMs))).toEqual([
      false,
      false,
      false,
      true,
    ]);
    expect(ends('never', 9)).toBe(true);
  });
});

describe('a one-time job', () => {
  const lease = 'storage/prod/1';
  const exclusive = { lease } as DesiredInstance['exclusive'] & object;
  const job = one('job', { whenEnded: 'on-error', work: 'w', isAwaited: true, exclusive });
  const web = one('web', { waitFor: { job: 'done' }, exclusive });
  const project = (changes: Partial<DesiredStorage> = {}) => ({
    instances: [job, web],
    storage: [{ lease, driver: 'sync', path: join(dir, 'shop'), ...changes } as DesiredStorage],
  });
  const newer = { ...job, work: 'changed' };

  test('does not run again when its project moves, unless it was changed or the data is older', async () => {
    mkdirSync(join(dir, 'shop'));
    const view = project();
    const [here, there] = [startOrder('h1'), startOrder('h2')];
    expect([here.endOf(job, view), here.isBeforeItsJobs(web, view)]).toEqual([null, true]);
    facts.set('job-0', ended(0));
    expect(here.isOver(job, '1', view)).toBe(true);
    facts.clear();
    await eventually(() => there.endOf(job, view) !== null, { withinMs: 5_000 });
    expect(there.endOf(job, view)).toMatchObject({ exitCode: 0 });
    expect([there.isOver(job, null, view), there.hasEnded(job, view)]).toEqual([true, true]);
    expect(there.isBeforeItsJobs(web, view)).toBe(false);
    expect([there.endOf(newer, view), there.isOver(newer, null, view)]).toEqual([null, false]);
    // With data from before the job finished, it must run again, even on the host that already ran it.
    rmSync(join(dir, 'shop'), { recursive: true });
    for (const host of [here, there]) expect(host.endOf(job, view)).toBeNull();
  });

  test('is recorded on each host if a container mounts the whole storage or there is no replicated storage', async () => {
    mkdirSync(join(dir, 'shop'));
    const view = project();
    const mounts = [{ source: join(dir, 'shop'), target: '/data', isReadOnly: false }];
    const whole = { ...view, instances: [job, { ...web, mounts }] };
    for (const known of [whole, project({ driver: 'local' }), { instances: [job, web] }]) {
      const here = startOrder('h1');
      facts.set('job-0', ended(0));
      expect(here.isOver(job, '1', known)).toBe(true);
      facts.clear();
      // The job stays done under the next lease, after a reboot and after a daemon restart.
      expect([here.isOver(job, null, known), here.isOverHere(job, null, known)]).toEqual([
        true,
        true,
      ]);
      await eventually(() => startOrder('h1').endOf(job, known) !== null, { withinMs: 5_000 });
      expect(here.endOf(newer, known)).toBeNull();
      const end = { atMs: 1, exitCode: 0, text: '' };
      expect(startOrder('h2').endOf(job, known)).toBeNull();
      const there = startOrder(`after-${job.whenEnded}-${known.instances.length}`);
      expect(there.endOf({ ...job, endedElsewhere: end }, known)).toEqual(end);
      // The result is remembered after the host that ran the job is drained and stops reporting it.
      expect(there.endOf(job, known)).toEqual(end);
      await there.written();
    }
    expect(readdirSync(join(dir, 'shop'))).toEqual([]);
  });

  test('runs again after a reboot if nothing depends on it and its restart policy allows', () => {
    const unawaited = one('job', { whenEnded: 'on-error', work: 'w', exclusive });
    const alone = { instances: [unawaited] };
    const here = startOrder();
    facts.set('job-0', ended(0));
    expect(here.isOver(unawaited, '1', alone)).toBe(true);
    expect([here.hasEndedIn('1', unawaited), here.hasEndedIn('2', unawaited)]).toEqual([
      true,
      false,
    ]);
    expect(here.isOver(unawaited, null, alone)).toBe(false);
  });
});
