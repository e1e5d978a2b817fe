import { expect, test } from 'vitest';
import type { Description, Goal } from '../../../daemon/plan/goals.ts';
import { renderChanging } from '../../../daemon/plan/render-changing.ts';
import type { Changing } from '../../../daemon/plan/render-input.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';

const describe = (image: string, isFormer: boolean): Description => ({
  service: serviceOf(0, { image }),
  image: null,
  revision: `r${image}`,
  isFormer,
});
const goal: Goal = { wanted: describe('2', false), other: describe('1', true), change: null };

function rendered(changing: Partial<Changing>): DesiredInstance {
  return renderChanging(
    {
      goal,
      runs: { spec: 'spec 1', isActive: true },
      isBusy: false,
      mayBegin: false,
      hasRefused: false,
      isProven: false,
      lease: 'rollout/prod/1',
      isNewFirst: () => true,
      ...changing,
    },
    ({ service: { image } }) => ({ image, spec: `spec ${image}` }) as DesiredInstance,
  );
}

/** Image that the instance is described with. */
function imageOf(changing: Partial<Changing>): string {
  const described = rendered(changing);
  expect(described.isFormer === true).toBe(described.image === '1');
  return described.image;
}

test('an instance stays as it runs until its turn comes, and after it has refused the new version', () => {
  expect(imageOf({})).toBe('1');
  expect(imageOf({ isBusy: true })).toBe('2');
  expect(imageOf({ isBusy: true, hasRefused: true })).toBe('1');
  expect(imageOf({ runs: { spec: 'spec 2', isActive: true } })).toBe('2');
});

test('an instance that does not run begins with the new version only where that serves', () => {
  const stopped = { spec: 'spec 1', isActive: false };
  expect([null, stopped].map((runs) => imageOf({ runs }))).toEqual(['1', '1']);
  expect([null, stopped].map((runs) => imageOf({ runs, isProven: true }))).toEqual(['2', '2']);
});

test('on the way back, what does not run begins with the former version', () => {
  const back: Goal = { wanted: goal.other!, other: goal.wanted, change: null };
  expect(imageOf({ goal: back, runs: null })).toBe('1');
  expect(imageOf({ goal: back, runs: { spec: 'spec 2', isActive: true } })).toBe('2');
});

test('a version that is neither of the two waits for its turn under the new description', () => {
  expect(imageOf({ runs: { spec: 'spec 0', isActive: true } })).toBe('2');
});

test('a new version is unproven until it serves somewhere, with a turn or without', () => {
  const third = { runs: { spec: 'spec 0', isActive: true } };
  const isUnproven = (changing: Partial<Changing>) => rendered(changing).replacement?.isUnproven;
  expect([third, { isBusy: true }].map(isUnproven)).toEqual([true, true]);
  const back: Goal = { wanted: goal.other!, other: goal.wanted, change: null };
  const others = [
    {},
    { ...third, isProven: true },
    { goal: back },
    { goal: { ...goal, other: null } },
  ];
  expect(others.map(isUnproven)).toEqual(others.map(() => undefined));
});

test('a command runs before a change until the new version serves, and never for the way back', () => {
  const update = { before: ['migrate'] };
  const numbered = {
    service: goal.wanted.service.id,
    number: 7,
    former: goal.wanted.service,
    formerImage: null,
  };
  const wanted = { ...goal.wanted, service: serviceOf(0, { image: '2', update }) };
  const beforeOf = (changing: Partial<Changing>, more: Partial<Goal> = {}) =>
    renderChanging(
      {
        goal: { ...goal, wanted, change: numbered, ...more },
        runs: null,
        isBusy: true,
        mayBegin: true,
        hasRefused: false,
        isProven: false,
        lease: 'rollout/prod/1',
        isNewFirst: () => true,
        ...changing,
      },
      ({ service: { command } }) => ({ command }) as DesiredInstance,
    ).replacement?.before;
  expect(beforeOf({})).toEqual({ command: ['migrate'], lease: 'rollout/prod/1', number: 7 });
  expect(beforeOf({ isProven: true })).toBeUndefined();
  expect(beforeOf({}, { change: { ...numbered, isDone: true } })).toBeUndefined();
  expect(beforeOf({}, { wanted: { ...wanted, isFormer: true } })).toBeUndefined();
});

test('the next image is fetched while an instance waits for its turn, unless it was refused', () => {
  const nextOf = (changing: Partial<Changing>) =>
    renderChanging(
      {
        goal,
        runs: { spec: 'spec 1', isActive: true },
        isBusy: false,
        mayBegin: false,
        hasRefused: false,
        isProven: false,
        lease: 'rollout/prod/1',
        isNewFirst: () => true,
        ...changing,
      },
      ({ service: { image } }) =>
        ({ image, clusterImage: null, spec: `spec ${image}` }) as DesiredInstance,
    ).replacement?.nextImage;
  expect(nextOf({})).toEqual({ image: '2', clusterImage: null });
  expect([nextOf({ isBusy: true }), nextOf({ hasRefused: true })]).toEqual([undefined, undefined]);
});
