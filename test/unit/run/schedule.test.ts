import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../await.ts';
import { killLeftovers } from '../../run/leftovers.ts';
import { runAll } from '../../run/schedule.ts';

test('starts jobs in order: the minimum number at any load, and up to the maximum while the CPU has capacity', async () => {
  const ends: (() => void)[] = [];
  let isIdle = false;
  let samples = 0;
  const hasCapacity = (): Promise<boolean> => {
    samples += 1;
    return new Promise((resolve) => setImmediate(resolve, isIdle));
  };
  const run = (job: object) => new Promise((resolve) => ends.push(() => resolve(job)));
  const jobs = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => ({ name, weight: 1 }));
  const all = runAll(jobs, run, { min: 2, max: 4, hasCapacity });
  const started = (count: number) => eventually(() => ends.length === count, { withinMs: 10_000 });

  await eventually(() => samples > 10, { withinMs: 10_000 });
  expect(ends).toHaveLength(2);
  ends[1]?.();
  await started(3);
  isIdle = true;
  await started(5);
  ends[0]?.();
  await started(6);
  for (const end of ends) end();
  expect(await all).toEqual(jobs);
});

test('a heavy job waits until its weight fits, even while the CPU has capacity', async () => {
  const ends = new Map<string, () => void>();
  const run = ({ name }: { name: string }) =>
    new Promise((resolve) => ends.set(name, () => resolve(name)));
  const jobs = Object.entries({ a: 2, b: 1, c: 2 }).map(([name, weight]) => ({ name, weight }));
  const all = runAll(jobs, run, { min: 3, max: 6, hasCapacity: () => Promise.resolve(true) });

  await new Promise(setImmediate);
  expect([...ends.keys()]).toEqual(['a', 'b']);
  ends.get('a')?.();
  await eventually(() => ends.has('c'), { withinMs: 10_000 });
  for (const end of ends.values()) end();
  expect(await all).toEqual(['a', 'b', 'c']);
});

test('reports and kills only the detached processes that a job left behind', async () => {
  const mark = `/nowhere/${randomUUID()}`;
  const env = { PATH: `${process.env['PATH']}:${mark}` };
  const left = spawn('sleep', ['601'], { env, detached: true, stdio: 'ignore' });
  const other = spawn('sleep', ['602'], { stdio: 'ignore' });
  onTestFinished(() => {
    for (const child of [left, other]) child.kill();
  });
  const ended = once(left, 'exit');
  expect(await killLeftovers(mark, 0)).toEqual(['sleep 601']);
  expect(await ended).toEqual([null, 'SIGKILL']);
  expect(other.signalCode).toBeNull();
});
