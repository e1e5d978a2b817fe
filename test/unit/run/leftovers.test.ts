import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { killLeftovers } from '../../run/leftovers.ts';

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
