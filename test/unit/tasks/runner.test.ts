/** Runs real commands through the task runner. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { TaskCommand } from '../../../plugins/tasks/answers.ts';
import { TaskRunner } from '../../../plugins/tasks/runner.ts';
import { eventually } from '../../await.ts';
import { damages } from './damages.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const dir = mkdtempSync(join(tmpdir(), "trellis task's-"));
const runners: TaskRunner[] = [];
const reported: string[] = [];
const running = new Timers(systemClock);
const forever = { cmd: ['tail', '-f', '/dev/null'], timeoutMs: 60_000 };

function makeRunner(name: string, timers = running): TaskRunner {
  const [stateDir, runDir] = [join(dir, name, 'state'), join(dir, `${name}-run`)];
  const runner = new TaskRunner({
    stateDir,
    runDir,
    reportDamage: (path) => void reported.push(path),
    log: silentLog,
    timers,
    hostName: () => 'h1',
    logs: () => null,
    refusal: () => null,
  });
  runner.load();
  runners.push(runner);
  return runner;
}

const shared = makeRunner('shared');

async function run(command: Partial<TaskCommand>, runner = shared, given?: string) {
  const { id } = await runner.start({ cmd: [], timeoutMs: 60_000, ...command }, 'anna', given);
  await eventually(() => runner.list(id)[0]?.state !== 'running', {
    withinMs: 30_000,
    what: 'the task ends',
  });
  const lines: string[] = [];
  for (
    let chunk = runner.get(id).read(0);
    chunk.lines.length > 0;
    chunk = runner.get(id).read(chunk.offset)
  )
    lines.push(...chunk.lines);
  return { ...runner.get(id).status(), lines };
}

afterAll(() => {
  running.stop();
  for (const runner of runners) runner.purge();
  rmSync(dir, { recursive: true, force: true });
});

test('arguments reach the program unchanged', async () => {
  const words = ["it's", '$HOME', '%n', '`id`', '', '*', 'a=b', '~', 'é "x"'];
  expect(await run({ cmd: ['printf', '%s\n', ...words] })).toMatchObject({
    exitCode: 0,
    lines: words,
  });
  expect(await run({ cmd: ['no-such-program'] })).toMatchObject({ exitCode: 127 });
});

test('a script saved on Windows runs with its interpreter, arguments and variables', async () => {
  const text =
    '\uFEFF#!/usr/bin/env bash\r\ncat\r\necho ${1^^} $TRELLIS_HOST $TRELLIS_TASK\r\nprintf end >&2\r\nexit 124\r\n';
  const task = await run({ text, cmd: ['x'] });
  expect(task).toMatchObject({ state: 'exited', exitCode: 124, lines: [`X h1 ${task.id}`, 'end'] });
});

test('a carriage return ends a line only in a script without line feeds', async () => {
  expect(await run({ text: '#!/bin/sh\recho a\recho b\r', cmd: [] })).toMatchObject({
    lines: ['a', 'b'],
  });
  expect(await run({ text: 'echo "a\rb"\n', cmd: [] })).toMatchObject({ lines: ['a\rb'] });
});

test.each(damages)('a task whose record is %s does not run again', async (name, damage) => {
  damage(join(dir, name, 'state/00000002/task.json'));
  const runner = makeRunner(name);
  expect(reported).toContain(join(dir, name, 'state/00000002'));
  await expect(run({ cmd: ['true'] }, runner, '00000002')).rejects.toMatchObject({
    code: 'STATE_DAMAGED',
  });
  expect(await run({ cmd: ['true'] }, runner)).toMatchObject({ exitCode: 0 });
});

test('an ID runs once, also in concurrent calls and after a restart', async () => {
  const command = { text: 'echo ran >>"$1"', cmd: [join(dir, 'count')] };
  const timers = new Timers(systemClock);
  const first = makeRunner('once', timers);
  await Promise.all([1, 2].map(() => run(command, first, '00000001')));
  timers.stop();
  const second = makeRunner('once');
  expect(await run(command, second, '00000001')).toMatchObject({ exitCode: 0 });
  expect(readFileSync(join(dir, 'count'), 'utf8')).toBe('ran\n');
  await expect(run({ cmd: ['true'] }, second, '00000001')).rejects.toThrow('a different command');
});

test('excess output is dropped without stopping the command', async () => {
  const { lines, ...task } = await run({ cmd: ['seq', '1000000', '1200000'] });
  expect(task).toMatchObject({ exitCode: 0, isTruncated: true });
  expect([lines.length, lines.at(-1)]).toEqual([131_072, '1131071']);
});

test('a task times out, and does not wait for its background processes', async () => {
  expect(await run({ ...forever, timeoutMs: 200 })).toMatchObject({ state: 'timed-out' });
  expect(await run({ text: 'tail -f /dev/null &' })).toMatchObject({ exitCode: 0 });
});

test('a ninth task is refused, and running ones can be stopped', async () => {
  const tasks = await Promise.all(Array.from({ length: 8 }, () => shared.start(forever, 'anna')));
  await expect(shared.start(forever, 'anna')).rejects.toMatchObject({ code: 'BUSY' });
  for (const { id } of tasks) expect(await shared.stop(id)).toMatchObject({ state: 'stopped' });
});

test('a task runs although the state directory cannot be written', async () => {
  writeFileSync(join(dir, 'broken'), '');
  const runner = makeRunner('broken');
  expect(await run({ cmd: ['echo', 'up'] }, runner)).toMatchObject({ lines: ['up'] });
  rmSync(join(dir, 'broken'));
});
