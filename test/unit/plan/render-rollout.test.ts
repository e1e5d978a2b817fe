import { expect, test } from 'vitest';
import type { VersionedSpec, Goal } from '../../../daemon/plan/rollout/rollout-goals.ts';
import { renderDuringRollout } from '../../../daemon/plan/render/render-rollout.ts';
import type { InstanceRollout } from '../../../daemon/plan/render/render-input.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';
import { firstStartOf } from '../../../daemon/plan/rollout/slot-states.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';

const createVersion = (image: string, isFormer: boolean): VersionedSpec => ({
  service: serviceOf(0, { image }),
  image: null,
  revision: `r${image}`,
  isFormer,
});
const goal: Goal = {
  wanted: createVersion('2', false),
  other: createVersion('1', true),
  change: null,
};

function rendered(changing: Partial<InstanceRollout>): DesiredInstance {
  return renderDuringRollout(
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

/** Returns the image in the rendered instance spec. */
function imageOf(changing: Partial<InstanceRollout>): string {
  const described = rendered(changing);
  expect(described.isFormer === true).toBe(described.image === '1');
  return described.image;
}

test('does not start the old image on data of the new one if the rollout is to halt', () => {
  const withData = (onFailure: 'halt' | 'rollback'): Goal => {
    const version = (one: VersionedSpec): VersionedSpec => ({
      ...one,
      service: { ...one.service, follows: 'data', update: { onFailure } },
    });
    return { wanted: version(goal.wanted), other: version(goal.other!), change: null };
  };
  const failed = { runs: { spec: 'spec 2', isActive: false }, hasRefused: true };
  expect(imageOf({ ...failed, goal: withData('rollback') })).toBe('1');
  expect(imageOf({ ...failed, goal: withData('halt') })).toBe('2');
  // A standby must not take over with the old image, but a running instance still waits for its step.
  expect(imageOf({ runs: { spec: 'spec 1', isActive: false }, goal: withData('halt') })).toBe('2');
  expect(imageOf({ goal: withData('halt') })).toBe('1');
});

test("keeps the old version until the instance's rollout step, and after the new version has failed there", () => {
  expect(imageOf({})).toBe('1');
  expect(imageOf({ isBusy: true })).toBe('2');
  expect(imageOf({ isBusy: true, hasRefused: true })).toBe('1');
  expect(imageOf({ runs: { spec: 'spec 2', isActive: true } })).toBe('2');
});

test('starts a stopped instance with the new version only once that version is proven', () => {
  const stopped = { spec: 'spec 1', isActive: false };
  expect([null, stopped].map((runs) => imageOf({ runs }))).toEqual(['1', '1']);
  expect([null, stopped].map((runs) => imageOf({ runs, isProven: true }))).toEqual(['2', '2']);
});

test('starts a stopped instance with the previous version during a rollback', () => {
  const back: Goal = { wanted: goal.other!, other: goal.wanted, change: null };
  expect(imageOf({ goal: back, runs: null })).toBe('1');
  expect(imageOf({ goal: back, runs: { spec: 'spec 2', isActive: true } })).toBe('2');
});

test('renders the new spec for an instance that runs neither the old nor the new version', () => {
  expect(imageOf({ runs: { spec: 'spec 0', isActive: true } })).toBe('2');
});

test('marks a new version as unproven until it is ready somewhere, with or without a rollout step', () => {
  const third = { runs: { spec: 'spec 0', isActive: true } };
  const isUnproven = (changing: Partial<InstanceRollout>) =>
    rendered(changing).replacement?.isUnproven;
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

test('runs the pre-rollout command until the new version is proven, and never for a rollback', () => {
  const update = { before: ['migrate'] };
  const numbered = {
    service: goal.wanted.service.id,
    number: 7,
    former: goal.wanted.service,
    formerImage: null,
  };
  const wanted = { ...goal.wanted, service: serviceOf(0, { image: '2', update }) };
  const beforeOf = (changing: Partial<InstanceRollout>, more: Partial<Goal> = {}) =>
    renderDuringRollout(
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

test('pulls the next image while an instance waits for its rollout step, unless that version has failed', () => {
  const nextOf = (changing: Partial<InstanceRollout>) =>
    renderDuringRollout(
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

test('goes on to the new version if the previous one has no container and cannot get one', () => {
  const imageFor = (fields: object, ...others: object[]) => {
    const all = [fields, ...others].map((one) => ({
      instance: { containerId: '', state: 'waiting', spec: 'spec 1', ...one } as InstanceFact,
    }));
    const { instance } = all[0]!;
    const runs = { spec: instance.spec, isActive: false };
    return imageOf({ runs, firstStart: firstStartOf(instance, goal, all) });
  };
  const steps = [
    { state: 'failed' },
    { missingSecrets: ['key'] },
    { spec: 'spec 2', state: 'pulling' },
    { spec: 'spec 2', state: 'created', containerId: 'a', revision: 'r2' },
  ];
  expect(steps.map((one) => imageFor(one))).toEqual(['2', '2', '2', '2']);
  expect(imageFor({ state: 'pulling' })).toBe('1');
  expect(imageFor({ state: 'failed' }, { containerId: 'b', revision: 'r1' })).toBe('1');
});
