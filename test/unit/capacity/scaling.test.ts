/** Autoscaling on real nodes in virtual time. The tests publish the samples. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { capacityTopic, emptyFact, sampleMs } from '../../../plugins/capacity/fact.ts';
import { Scaler } from '../../../plugins/capacity/scaling/scaler.ts';
import { PageWorld } from '../../page/world.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';

let world: PageWorld;
let scaler: Scaler;
const planOn = (index: number) => world.host(index).node.committedPlan()!;
const apply = (more = '') =>
  world.call('desired/apply', {
    text: `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  shop: { role: web, image: 'shop:1', count: { perRole: { min: 2, max: 12 } }, resources: { cpu: 0.1 }, scale: { cpu: 50%, cooldown: 2m }, ${more} }`,
  });

/** Spreads the load of `need` instances over those that exist, and returns the counts that the other host saw. */
function run(need: number, seconds: number, { silent = 0, isPlanner = true } = {}) {
  const seen: number[] = [];
  for (let ms = 0; ms < seconds * 1_000; ms += sampleMs) {
    const { placements } = planOn(0).plan;
    const cores = Object.fromEntries(
      placements
        .slice(silent)
        .map(({ slot }) => [`shop-${slot}`, (need * 0.05) / placements.length]),
    );
    world.host(0).node.publishFact(capacityTopic, { ...emptyFact, cores, atMs: world.sim.nowMs });
    world.pass(2_000);
    scaler.step(world.sim.nowMs, isPlanner);
    world.pass(sampleMs - 2_000);
    seen.push(planOn(1).plan.placements.length);
  }
  return seen.filter((one, index) => one !== seen[index - 1]);
}

beforeEach(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
  scaler = new Scaler(world.host(0).node);
  await apply();
  run(2, 30);
});

afterEach(() => world.stop());

test('at most doubles, stops at max, survives apply, and shrinks to the highest recent need', async () => {
  expect(run(30, 15)).toEqual([2]);
  expect(run(2.15, 60)).toEqual([2]);
  expect(run(30, 150)).toEqual([2, 4, 8, 12]);
  await apply('stopGrace: 3s');
  expect(run(4.5, 60)).toEqual([12]);
  expect(run(0, 90)).toEqual([12, 5]);
  expect(run(0, 180, { silent: 1 })).toEqual([5]);
  expect(run(0, 150)).toEqual([5, 2]);
});

test('comes to rest under a constant load', () => {
  for (const need of [2.21, 9.99, 3.3]) {
    run(need, 180);
    expect(run(need, 150), `${need}`).toHaveLength(1);
  }
});

test('holds the number during a rollout, without the lease, and with auto-apply off', async () => {
  expect(run(30, 60, { isPlanner: false })).toEqual([2]);
  await world.call('env/set', { key: 'auto-apply', value: 'off' });
  expect(run(5.5, 60)).toEqual([2]);
  expect(JSON.stringify(await world.call('plan/advise'))).toContain(
    'trellis service scale shop 6-12',
  );
  await world.call('env/set', { key: 'auto-apply', value: 'safe' });
  world.behaviors.set('shop', { successor: 'slow' });
  await apply('env: { VERSION: two }');
  expect(run(30, 90)).toEqual([2]);
  expect(JSON.stringify(await world.call('capacity/show'))).toContain('a rollout is in progress');
});

test('other hosts reject more instances than max', () => {
  const { inputs } = planOn(0);
  const shop = inputs.services[0]!;
  const forged = { ...inputs, counts: { [shop.id]: 20 } };
  expect(makePlan(forged).placements).toHaveLength(12);
  const { placements } = makePlan({
    ...forged,
    services: [{ ...shop, count: { perRole: { min: 2, max: 20 } } }],
  });
  world
    .host(0)
    .node.commitPlan(
      null,
      { inputs: forged, plan: { ...makePlan(forged), placements } },
      () => undefined,
    );
  world.pass(1_000);
  expect(planOn(1).plan.placements).toHaveLength(2);
});
