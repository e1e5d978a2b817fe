import { expect, test } from 'vitest';
import type { ChangeAnswer, ChangedSlot } from '../../../daemon/answers/rollout.ts';
import {
  describeCompletedRollout,
  canSkipWait,
  nextStep,
  rolloutSummary,
  progressTitle,
  slotDetails,
  slotLabel,
  slotTone,
} from '../../../daemon/ui/services/rollout-format.ts';
import { causeOf } from '../../../daemon/ui/services/status-format.ts';

const slot = (state: ChangedSlot['state'], version: string | null, why: string | null = null) => ({
  instance: 'site-0',
  host: 'h1',
  state,
  version,
  why,
});
const going: ChangeAnswer = {
  service: 'site',
  what: 'image demo/site:1 → :2',
  from: ':1',
  to: ':2',
  state: 'going',
  since: '2026-12-22T03:00:00Z',
  turnsFrom: 'h2',
  slots: [slot('there', ':2'), slot('replacing', ':1'), slot('waiting', ':1')],
  cause: 'site goes from :1 to :2: 1 of 3 is there, site-1 on h2 is next',
  todo: null,
  back: 'trellis service rollback site',
};

test.each([
  [slot('there', ':2'), 'ok', 'Updated', ''],
  [slot('replacing', ':1'), 'busy', 'Updating', ''],
  [slot('replacing', null, 'pulling the image'), 'busy', 'Updating', 'pulling the image'],
  [slot('waiting', ':1'), 'idle', 'Pending', ''],
  [slot('refused', ':1', '500 for /'), 'bad', 'Failed', ':2 did not become ready: 500 for /'],
  [slot('missing', null, 'no disk space'), 'warn', 'Not ready', 'no disk space'],
] as const)('shows the rollout status of the instance %o', (one, ...status) => {
  expect([slotTone(one), slotLabel(one, going), slotDetails(one, going)]).toEqual(status);
});

test('explains why an instance was rolled back', () => {
  const reverted = slot('there', ':1', '500 for /');
  const back = { ...going, state: 'back' } as const;
  expect(slotLabel(reverted, back)).toBe('Rolled back');
  expect(slotDetails(reverted, back)).toBe(':2 did not become ready: 500 for /');
});

test('summarizes a rollout in progress, and gives the full reason for a stalled one', () => {
  const service = { condition: 'starting' } as const;
  const line = (change: ChangeAnswer, cause = change.cause): string | null =>
    causeOf({ ...service, cause, change });
  expect(line(going)).toBe(':1 → :2, 1 of 3 updated');
  expect(rolloutSummary({ ...going, state: 'waiting' })).toBe(':1 → :2, 1 of 3 updated, waiting');
  const cause = 'site stands still between :1 and :2: :2 did not serve on h1';
  expect(line({ ...going, state: 'halted', cause })).toBe(cause);
  expect(line(going, 'site-1 on h2 has ended')).toBe('site-1 on h2 has ended');
});

test('offers a choice after an automatic rollback, and allows skipping a maintenance window', () => {
  const back = { ...going, state: 'back', slots: [slot('there', ':1')] } as const;
  expect([progressTitle(back), nextStep(going)]).toEqual(['Automatically rolled back to :1', null]);
  expect(nextStep(back)).toContain('keep :1');
  expect(progressTitle({ ...back, slots: going.slots })).toBe('Automatically rolling back to :1');
  const waiting = { ...going, state: 'waiting', canSkip: true } as const;
  expect([canSkipWait(waiting), canSkipWait(going)]).toEqual([true, false]);
});

test('names a rollout after the changed settings if the image is the same', () => {
  const change = { ...going, what: 'env A', from: 'the former version', to: 'the new version' };
  expect(progressTitle({ ...change, state: 'waiting' })).toBe('Rollout of env A is waiting');
  expect(rolloutSummary(change)).toBe('env A, 1 of 3 updated');
  expect(describeCompletedRollout(change, 'demo/site:2')).toBe(
    'All 3 instances are running demo/site:2 with the latest settings.',
  );
});
