/** Tests that the web UI applies only the plan that the user reviewed. */
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { FakeStorage } from './fake-storage.ts';

// Stub the browser globals before importing, because the modules read the session when they load.
const real = { fetch };
for (const name of ['sessionStorage', 'localStorage'])
  Object.defineProperty(globalThis, name, { value: new FakeStorage(), configurable: true });
Object.defineProperty(globalThis, 'location', { value: { pathname: '/ui/' }, configurable: true });
const { executeAction } = await import('../../../daemon/ui/actions/execute.ts');
const { FilePlan } = await import('../../../daemon/ui/add/file-plan.ts');

interface Asked {
  readonly dryRun?: true;
  readonly seenPlan?: string;
}

/** The ID of the plan that the fake host would currently compute. */
let planNow = 'aaaaaaaaaaaa';
let asked: Asked[] = [];
/** Whether another operator has changed the fields that the file sets. */
let isChangedElsewhere = false;
/** Whether the fake host runs an older release that does not support `seenPlan`. */
let isEarlier = false;

const host = async (_address: unknown, { body }: { body: string }): Promise<Response> => {
  const { dryRun, seenPlan } = JSON.parse(body) as Asked;
  asked.push({ ...(dryRun && { dryRun }), ...(seenPlan !== undefined && { seenPlan }) });
  if (isEarlier && seenPlan !== undefined) {
    const error = { code: 'USAGE', message: 'unknown', details: { fields: ['seenPlan'] } };
    return Response.json({ error }, { status: 400 });
  }
  const isOther = dryRun !== true && seenPlan !== undefined && seenPlan !== planNow;
  if (isOther || isChangedElsewhere) {
    const error = { code: 'STALE', message: 'it has changed', details: {} };
    return Response.json({ error }, { status: 409 });
  }
  const plan = { id: planNow, steps: [] };
  return Response.json({ hash: dryRun === true ? null : 'made', planned: plan, plan });
};

beforeEach(() => {
  Object.assign(globalThis, { fetch: host });
  planNow = 'aaaaaaaaaaaa';
  asked = [];
  isChangedElsewhere = false;
  isEarlier = false;
});
afterAll(() => {
  Object.assign(globalThis, real);
  for (const name of ['sessionStorage', 'localStorage', 'location'])
    Reflect.deleteProperty(globalThis, name);
});

const ignoreProgress = (): void => undefined;

describe('executing an action', () => {
  const stop = { call: 'service/stop', params: { service: 'mail' } } as const;
  const shown = async () => {
    const outcome = await executeAction(stop, null, ignoreProgress);
    return 'now' in outcome ? outcome.now : null;
  };

  test('sends the ID of the reviewed plan, without repeating the dry run', async () => {
    const seen = await shown();
    expect(await executeAction(stop, seen, ignoreProgress)).toMatchObject({
      done: { hash: 'made' },
    });
    expect(asked).toEqual([{ dryRun: true }, { seenPlan: 'aaaaaaaaaaaa' }]);
  });

  test('returns the new plan instead if the plan has changed', async () => {
    const seen = await shown();
    planNow = 'bbbbbbbbbbbb';
    const outcome = await executeAction(stop, seen, ignoreProgress);
    expect(outcome).toMatchObject({ now: { hash: null, planned: { id: 'bbbbbbbbbbbb' } } });
  });

  test('works with a host that runs an older release', async () => {
    const seen = await shown();
    isEarlier = true;
    expect(await executeAction(stop, seen, ignoreProgress)).toMatchObject({
      done: { hash: 'made' },
    });
  });

  test('compares the text lines if the action has no plan ID', async () => {
    const seen = { plan: ['db goes from h1 to h2'] };
    expect(await executeAction(stop, seen, ignoreProgress)).toMatchObject({ now: { hash: null } });
    expect(asked).toEqual([{ dryRun: true }]);
  });
});

describe('applying a file', () => {
  const previewed = async (): Promise<InstanceType<typeof FilePlan>> => {
    const plan = new FilePlan();
    await plan.look('a', async () => ({ params: { text: 'a' }, notes: [] }));
    return plan;
  };

  test('sends the ID of the reviewed plan', async () => {
    const plan = await previewed();
    expect(await plan.apply()).toMatchObject({ hash: 'made' });
    expect(asked.at(-1)).toEqual({ seenPlan: 'aaaaaaaaaaaa' });
  });

  test('shows the new plan if it has changed, and applies it after another confirmation', async () => {
    const plan = await previewed();
    planNow = 'bbbbbbbbbbbb';
    expect(await plan.apply()).toBeNull();
    expect(plan.looked.value).toMatchObject({ isOther: true, answer: { plan: { id: planNow } } });
    expect(plan.refusal.value).toBeNull();
    expect(await plan.apply()).toMatchObject({ hash: 'made' });
  });

  test('offers to overwrite fields that another operator has changed', async () => {
    const plan = await previewed();
    isChangedElsewhere = true;
    expect(await plan.apply()).toBeNull();
    expect(plan.refusal.value).toMatchObject({ isStale: true });
  });
});
