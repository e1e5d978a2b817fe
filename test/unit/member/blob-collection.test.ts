import { expect, test } from 'vitest';
import { collectBlobs } from '../../../daemon/member/blob-collection.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { Timers } from '../../../plugins/timers.ts';

test('collects garbage two minutes after the start, and then every ten minutes', async () => {
  const clock = new ManualClock();
  const minutes: number[] = [];
  const node = {
    envView: () => ({ images: new Map(), services: new Map(), configFiles: new Map() }),
    committedPlan: () => null,
  };
  const collect = async () => {
    minutes.push(clock.nowMs / 60_000);
    return { removed: 0, freedBytes: 0 };
  };
  const timers = new Timers(clock);
  collectBlobs(node as never, { collect } as never, { timers } as never, () => []);
  await clock.advance(25 * 60_000);
  timers.stop();
  expect(minutes).toEqual([2, 12, 22]);
});
