import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { expect, test } from 'vitest';
import { backoff, Timers } from '../../../plugins/timers.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { PluginErrors } from '../../../daemon/member/problems/plugin-errors.ts';
import { getEventListeners } from 'node:events';

function setUpPlugin() {
  const { clock, calls } = setUp();
  const logged: unknown[] = [];
  const errors = new PluginErrors(clock, {
    error: (event, values) => logged.push([event, values]),
  });
  return { clock, calls, logged, errors, timers: errors.timersOf('teams') };
}

function setUp() {
  const clock = new ManualClock();
  return { clock, timers: new Timers(clock), calls: [] as number[] };
}

test('scheduled work ends when its owner stops', async () => {
  const { clock, timers, calls } = setUp();
  timers.every(10, () => calls.push(clock.nowMs));
  timers.after(30, () => calls.push(-1));
  await clock.advance(25);
  timers.stop();
  timers.after(1, () => calls.push(-2));
  await clock.advance(100);
  expect(calls).toEqual([10, 20]);
  expect(clock.pending()).toEqual([]);
});

test.each(['stop', 'cancel'])(
  'the steps of a loop do not overlap, and end after a %s during a step',
  async (how) => {
    const { clock, timers, calls } = setUp();
    const cancel = timers.loop(10, async () => {
      calls.push(clock.nowMs);
      await timers.pause(50);
    });
    await clock.advance(80);
    if (how === 'stop') timers.stop();
    else cancel();
    await clock.advance(500);
    expect(calls).toEqual([10, 70]);
  },
);

test('timeouts still work during cleanup', async () => {
  const { clock, timers } = setUp();
  timers.stop();
  const signal = timers.timeout(10);
  const late = timers.within(10, new Promise(() => {}), () => 'late');
  await clock.advance(9);
  expect(signal.aborted).toBe(false);
  await clock.advance(1);
  expect(signal.reason.name).toBe('TimeoutError');
  expect(await late).toBe('late');
});

test('an abort ends a pause, rejects a poll, and leaves no timer', async () => {
  const { clock, timers } = setUp();
  const waits = Promise.allSettled([
    timers.pause(10, timers.stopped),
    timers.poll({ everyMs: 10, signal: timers.stopped }, () => false),
  ]);
  timers.stop();
  expect((await waits).map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  expect(clock.pending()).toEqual([]);
});

test('poll returns the first result, even 0, or null after the timeout', async () => {
  const { clock, timers } = setUp();
  const results = Promise.all(
    [20, 40].map((atMs) =>
      timers.poll({ everyMs: 10, timeoutMs: 30 }, () => clock.nowMs >= atMs && 0),
    ),
  );
  await clock.advance(100);
  expect(await results).toEqual([0, null]);
});

test('backoff doubles up to its limit', () => {
  expect([1, 2, 3, 5_000].map((failures) => backoff(failures, 5, 30))).toEqual([5, 10, 20, 30]);
});

test.each(['every', 'loop'] as const)(
  'a task of `%s` reports a refused state file until it is repaired',
  async (kind) => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-timers-'));
    const state = defineState({
      name: 'n.json',
      shape: z.int(),
      empty: 0,
      ifDamaged: { refuse: 'restore it' },
    });
    const file = new StateFile(state, { stateDir: dir.path });
    writeFileSync(file.path, '');
    const { clock, calls, errors, timers } = setUpPlugin();
    if (kind === 'every') timers.every(10, () => calls.push(file.now));
    else timers.loop(10, async () => calls.push(file.now));
    await clock.advance(10);
    expect(errors.blockedFiles()).toMatchObject([{ subject: file.path, todo: 'restore it' }]);
    expect(errors.problems()).toEqual([]);
    writeFileSync(file.path, '7');
    await clock.advance(10);
    expect([calls, errors.blockedFiles()]).toEqual([[7], []]);
  },
);

const starts: Readonly<Record<string, (timers: Timers, act: () => unknown) => unknown>> = {
  after: (timers, act) => timers.after(0, act),
  every: (timers, act) => timers.every(1_000, act, 0),
  loop: (timers, act) => timers.loop(1_000, async () => await act(), 0),
  run: (timers, act) => timers.run(act),
  listener: (timers, act) => timers.listener(act)(),
};

test.each(Object.keys(starts).flatMap((kind) => ['throws', 'rejects'].map((how) => [kind, how])))(
  "a plugin's task of `%s` that %s is logged once, retried with backoff, and reported until it works",
  async (kind, how) => {
    const { clock, calls, logged, errors, timers } = setUpPlugin();
    let isBroken = true;
    const act = (): void => {
      calls.push(clock.nowMs);
      if (isBroken) throw new TypeError('no team');
    };
    starts[kind]!(timers, how === 'throws' ? act : async () => act());
    await clock.advance(100_000);
    expect(calls).toEqual([0, 1_000, 3_000, 7_000, 15_000, 31_000, 61_000, 91_000]);
    expect(logged).toMatchObject([['plugin.error', { plugin: 'teams', reason: 'no team' }]]);
    expect(errors.problems()).toMatchObject([{ code: 'plugin-error', subject: 'teams' }]);
    isBroken = false;
    await clock.advance(23_000);
    expect(errors.problems()).toEqual([]);
    expect(calls.slice(8)).toEqual(
      kind === 'every' || kind === 'loop' ? [121_000, 122_000, 123_000] : [121_000],
    );
  },
);

function bug(): never {
  throw new TypeError('no team');
}

test("the error of a core's task is not contained", () => {
  const { timers } = setUp();
  expect(() => timers.run(bug)).toThrow('no team');
  expect(timers.listener(bug)).toThrow('no team');
});

test('an error ends with its task, and that of work that is not repeated ends after a while', async () => {
  const { clock, calls, errors, timers } = setUpPlugin();
  const cancel = timers.every(1_000, bug);
  await clock.advance(1_000);
  cancel();
  expect(errors.problems()).toEqual([]);
  timers.once(() => calls.push(clock.nowMs) && bug());
  await clock.advance(29_000);
  expect(errors.problems()).toHaveLength(1);
  await clock.advance(1_000);
  expect([calls, errors.problems()]).toEqual([[1_000], []]);
  timers.run(bug);
  timers.stop();
  expect([errors.problems(), clock.pending()]).toEqual([[], []]);
});

test('periodic tasks that start at different times become due together', async () => {
  const { clock, timers, calls } = setUp();
  timers.every(1_000, () => calls.push(clock.nowMs), 130);
  timers.loop(2_000, async () => calls.push(clock.nowMs), 770);
  await clock.advance(3_500);
  expect(calls).toEqual([130, 770, 1_000, 2_000, 3_000, 3_000]);
});

test('a deadline tells its expiry from a cancellation, and leaves nothing behind once it has ended', async () => {
  const { clock, timers } = setUp();
  const caller = new AbortController();
  const [ended, expired, canceled] = [10, 10, 50].map((ms) => timers.deadline(ms, [caller.signal]));
  ended!.end();
  await clock.advance(20);
  caller.abort('canceled');
  canceled!.end();
  expect(ended!.signal.aborted).toBe(false);
  expect([expired!.isExpired, expired!.signal.reason.name]).toEqual([true, 'TimeoutError']);
  expect([canceled!.isExpired, canceled!.signal.reason]).toEqual([false, 'canceled']);
  expect(clock.pending()).toEqual([]);
  expect(getEventListeners(caller.signal, 'abort')).toEqual([]);
});
