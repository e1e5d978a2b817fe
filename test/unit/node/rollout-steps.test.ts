import { expect, test } from 'vitest';
import { TickScheduler } from '../../../daemon/member/node/tick-scheduler.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

function world() {
  const clock = new ManualClock();
  const log: string[] = [];
  const due = { ms: 100 };
  const turns = new TickScheduler({
    batchMs: () => 0,
    clock,
    run: (nowMs) => {
      log.push(`run at ${nowMs}`);
      due.ms = nowMs + 100;
    },
    nextDeadlineMs: () => due.ms,
    settle: () => void log.push('settle'),
  });
  turns.onChange(() => log.push('told'));
  return { clock, log, due, turns };
}

test('components run at the earliest deadline, even if it was moved earlier', async () => {
  const { clock, log, due, turns } = world();
  turns.run();
  await clock.advance(100);
  expect(log).toEqual(['run at 0', 'run at 100']);
  due.ms = 130;
  turns.reschedule();
  await clock.advance(30);
  expect(log.at(-1)).toBe('run at 130');
  expect(clock.pending()).toEqual([100]);
});

test('listeners are notified once for several changes, after derived state has been updated', async () => {
  const { clock, log, turns } = world();
  turns.changed();
  turns.changed();
  expect(log).toEqual([]);
  await clock.advance(0);
  expect(log).toEqual(['settle', 'told']);
});

test('nothing runs after stop is called', async () => {
  const { clock, log, turns } = world();
  turns.run();
  turns.changed();
  turns.stop();
  turns.changed();
  turns.reschedule();
  await clock.advance(1_000);
  expect(log).toEqual(['run at 0']);
});
