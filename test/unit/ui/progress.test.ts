import { expect, test } from 'vitest';
import type {
  ChangeAnswer,
  ChangedSlot,
} from '../../../daemon/operations/services/change-answers.ts';
import {
  changedWords,
  mayHurry,
  nextStep,
  progressMark,
  progressTitle,
  slotTone,
  slotWords,
} from '../../../daemon/ui/services/progress-words.ts';
import { stateLine } from '../../../daemon/ui/services/state-words.ts';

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
  [slot('there', ':2'), 'ok', 'runs :2'],
  [slot('replacing', ':1'), 'busy', 'runs :1, and is replaced now'],
  [slot('replacing', null, 'fetches its image'), 'busy', 'is replaced now: fetches its image'],
  [slot('waiting', ':1'), 'idle', 'runs :1 until its turn comes'],
  [slot('refused', ':1', '500 for /'), 'bad', 'runs :1; :2 did not serve: 500 for /'],
  [slot('missing', null, 'no disk space'), 'warn', 'does not serve: no disk space'],
] as const)('shows the rollout status of the instance %o', (place, tone, words) => {
  expect([slotTone(place), slotWords(place, going)]).toEqual([tone, words]);
});

test('explains why an instance was rolled back', () => {
  expect(slotWords(slot('waiting', ':1'), { ...going, state: 'halted' })).toBe('runs :1');
  const place = slot('there', ':1', '500 for /');
  expect(slotWords(place, { ...going, state: 'back' })).toBe(
    'runs :1 again; :2 did not serve: 500 for /',
  );
});

test('summarizes a rollout in progress, and gives the full reason for a stalled one', () => {
  const service = { condition: 'starting', desired: 3, running: 3, healthy: 3 } as const;
  const line = (change: ChangeAnswer, cause = change.cause): string =>
    stateLine({ ...service, cause, change });
  expect(line(going)).toBe('3 of 3 run · :1 → :2, 1 of 3 there');
  expect(progressMark({ ...going, state: 'waiting' })).toBe(':1 → :2, 1 of 3 there, waits');
  const cause = 'site stands still between :1 and :2: :2 did not serve on h1';
  expect(line({ ...going, state: 'halted', cause })).toBe(`3 of 3 run · ${cause}`);
  expect(line(going, 'site-1 on h2 has ended')).toBe('3 of 3 run · site-1 on h2 has ended');
});

test('offers a choice after an automatic rollback, and allows skipping a maintenance window', () => {
  const back = { ...going, state: 'back', slots: [slot('there', ':1')] } as const;
  expect([progressTitle(back), nextStep(going)]).toEqual(['Back on :1 by itself', null]);
  expect(nextStep(back)).toContain('keep :1');
  expect(progressTitle({ ...back, slots: going.slots })).toBe('Goes back to :1 by itself');
  const cause = 'it may happen in Sun 02:00; `trellis service update site --now` is at once';
  const waiting = { ...going, state: 'waiting', cause } as const;
  expect([mayHurry(waiting), mayHurry(going)]).toEqual([true, false]);
});

test('names a rollout after the changed settings if the image is the same', () => {
  const change = { ...going, what: 'env A', from: 'the former version', to: 'the new version' };
  expect(progressTitle({ ...change, state: 'waiting' })).toBe('The change of env A waits');
  expect(progressMark(change)).toBe('env A, 1 of 3 there');
  expect(changedWords(change, 'demo/site:2')).toBe('All 3 instances run demo/site:2, as wanted.');
});
