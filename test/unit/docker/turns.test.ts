/** Containers that wait for others of their project, and programs that have ended for good. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredStorage, PluginContext } from '../../../plugins/api.ts';
import { Turns } from '../../../plugins/docker/turns.ts';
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

const made: Turns[] = [];

function turns(host = 'h1'): Turns {
  const order = new Turns({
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

describe('a container that waits for others', () => {
  const web = one('web', { waitFor: { db: 'healthy', setup: 'done' } });
  const view = { instances: [web, one('db'), one('setup')] };

  test('runs once they are as far as it asks, and needs no check where they have none', () => {
    const order = turns();
    expect(order.waitsFor(web, null, view)).toBe('db to be healthy');
    facts.set('db-0', { state: 'running', health: 'starting' });
    expect(order.waitsFor(web, { state: 'created' }, view)).toBe('db to be healthy');
    facts.set('db-0', { state: 'running', health: 'healthy' });
    facts.set('setup-0', ended(1));
    expect(order.waitsFor(web, null, view)).toBe('setup to be done');
    facts.set('setup-0', ended(0));
    expect(order.waitsFor(web, null, view)).toBeNull();
    facts.set('db-0', { state: 'running', health: 'none' });
    expect(order.waitsFor(web, null, view)).toBeNull();
  });

  test('is not satisfied by a job that ran before a change', () => {
    facts.set('db-0', { state: 'running', health: 'healthy' });
    facts.set('setup-0', { ...ended(0), spec: 'before' });
    expect(turns().waitsFor(web, null, view)).toBe('setup to be done');
  });

  test('does not wait when it has run before, nor for services that are stopped or not here', () => {
    expect(turns().waitsFor(web, { state: 'exited' }, view)).toBeNull();
    const stopped = { instances: [web, one('db', { isEnabled: false })] };
    expect(turns().waitsFor(web, null, stopped)).toBeNull();
  });

  test('accepts a job that it wants to be healthy and that is over already', () => {
    facts.set('db-0', ended(0));
    facts.set('setup-0', ended(0));
    expect(turns().waitsFor(web, null, view)).toBeNull();
  });
});

describe('a container that has ended', () => {
  test('well is done until its description or its lease changes', async () => {
    const job = one('job', { whenEnded: 'on-error' });
    const alone = { instances: [job] };
    const first = turns();
    expect(first.isOver(job, '1', alone)).toBeUndefined();
    facts.set('job-0', ended(0));
    expect(first.isOver(job, '1', alone)).toBe(true);
    // A daemon that was started anew has not seen it run, and does not run it again.
    await eventually(
      () => turns().isOver(job, '1', alone) === true && turns().hasEnded(job, alone),
      {
        withinMs: 5_000,
      },
    );
    facts.clear();
    expect(turns().isOver({ ...job, spec: 'another' }, null, alone)).toBe(false);
    expect(turns().isOver(job, null, alone)).toBe(false);
  });

  test('with an error is started again as often as its file says', () => {
    const order = turns();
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

describe('a job that runs once', () => {
  const lease = 'storage/prod/1';
  const exclusive = { lease } as DesiredInstance['exclusive'] & object;
  const job = one('job', { whenEnded: 'on-error', work: 'w', exclusive });
  const web = one('web', { waitFor: { job: 'done' }, exclusive });
  const project = (changes: Partial<DesiredStorage> = {}) => ({
    instances: [job, web],
    storage: [{ lease, driver: 'sync', path: join(dir, 'shop'), ...changes } as DesiredStorage],
  });
  const newer = { ...job, work: 'changed' };

  test('does not run again where its project goes on, unless its service was changed or the data are older', async () => {
    mkdirSync(join(dir, 'shop'));
    const view = project();
    const [here, there] = [turns('h1'), turns('h2')];
    expect([here.endOf(job, view), here.isBeforeItsJobs(web, view)]).toEqual([null, true]);
    facts.set('job-0', ended(0));
    expect(here.isOver(job, '1', view)).toBe(true);
    facts.clear();
    await eventually(() => there.endOf(job, view) !== null, { withinMs: 5_000 });
    expect(there.endOf(job, view)).toMatchObject({ exitCode: 0 });
    expect([there.isOver(job, null, view), there.hasEnded(job, view)]).toEqual([true, true]);
    expect(there.isBeforeItsJobs(web, view)).toBe(false);
    expect([there.endOf(newer, view), there.isOver(newer, null, view)]).toEqual([null, false]);
    // A copy of before it ended has to be worked on again, also on the host that has done so once.
    rmSync(join(dir, 'shop'), { recursive: true });
    for (const host of [here, there]) expect(host.endOf(job, view)).toBeNull();
  });

  test('is remembered by each host where a program has the whole storage for itself, or where there is none', async () => {
    mkdirSync(join(dir, 'shop'));
    const view = project();
    const mounts = [{ source: join(dir, 'shop'), target: '/data', isReadOnly: false }];
    const whole = { ...view, instances: [job, { ...web, mounts }] };
    for (const known of [whole, project({ driver: 'local' }), { instances: [job, web] }]) {
      const here = turns('h1');
      facts.set('job-0', ended(0));
      expect(here.isOver(job, '1', known)).toBe(true);
      facts.clear();
      // Under the next lease, after a boot, and by a daemon that was started anew.
      expect([here.isOver(job, null, known), here.isOverHere(job, null, known)]).toEqual([
        true,
        true,
      ]);
      await eventually(() => turns('h1').endOf(job, known) !== null, { withinMs: 5_000 });
      expect(here.endOf(newer, known)).toBeNull();
      const end = { atMs: 1, exitCode: 0, text: '' };
      expect(turns('h2').endOf(job, known)).toBeNull();
      const there = turns(`after-${job.whenEnded}-${known.instances.length}`);
      expect(there.endOf({ ...job, endedElsewhere: end }, known)).toEqual(end);
      // The host that ran it was drained, and says nothing of it any more.
      expect(there.endOf(job, known)).toEqual(end);
      await there.written();
    }
    expect(readdirSync(join(dir, 'shop'))).toEqual([]);
  });

  test('runs again after a boot when nobody waits for it, unless its file says never', () => {
    const alone = { instances: [job] };
    const here = turns();
    facts.set('job-0', ended(0));
    expect(here.isOver(job, '1', alone)).toBe(true);
    expect([here.hasEndedIn('1', job), here.hasEndedIn('2', job)]).toEqual([true, false]);
    expect(here.isOver(job, null, alone)).toBe(false);
  });
});
