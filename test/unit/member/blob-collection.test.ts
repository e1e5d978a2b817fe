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

test('keeps the last ten versions of a mounted file, unless its service was removed', async () => {
  const clock = new ManualClock();
  const versions = Array.from({ length: 12 }, (_, age) => `file-${age}`);
  const node = {
    envView: () => ({
      images: new Map(),
      services: new Map([['web', { id: 'web' }]]),
      configFiles: new Map(),
    }),
    committedPlan: () => null,
    environments: () => [],
    past: {
      edits: () => ['removed', ...versions],
      writes: (value: string) => [
        { object: value === 'removed' ? 'old' : 'web', pointer: '/carries/~1app.conf', value },
      ],
    },
  };
  let kept: string[] = [];
  const collect = async (isNeeded: (hash: string) => boolean) => {
    kept = ['removed', ...versions].filter(isNeeded);
    return { removed: 0, freedBytes: 0 };
  };
  const timers = new Timers(clock);
  collectBlobs(node as never, { collect } as never, { timers } as never, () => []);
  await clock.advance(3 * 60_000);
  timers.stop();
  expect(kept).toEqual(versions.slice(0, 10));
});
