/** A simulated cluster that requires approval, with the operators anna, ben and carl. */
import type { PlanAnswer } from '../../daemon/answers/edit.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { hostile } from './small.ts';
import { PageWorld, type Actor } from './world.ts';

export const ben = { operator: 'ben', host: 1 } as const;

export function siteFile(image: string, env: object = {}): object {
  const site = { role: 'web', image, count: { perRole: 2 }, env };
  const text = JSON.stringify({ apiVersion: 'trellis/v1', roles: { web: {} }, services: { site } });
  return { text, source: 'site.yaml', noPush: true, overwrite: true };
}

/** Calls an operation that must end with APPROVAL_NEEDED, and returns the ID of the plan once all hosts have it. */
export async function request(
  world: PageWorld,
  name: string,
  params: object,
  actor: Actor = {},
): Promise<string> {
  const outcome = await world.call(name, params, actor).catch((error: unknown) => error);
  if (!(outcome instanceof ClusterError) || outcome.code !== 'APPROVAL_NEEDED')
    throw new Error(`${name} did not ask for approval: ${String(outcome)}`);
  world.pass(2_000);
  return String(outcome.details['id']);
}

export async function approve(world: PageWorld, id: string, actor: Actor = ben): Promise<void> {
  await world.call<PlanAnswer>('plan/approve', { id }, actor);
  world.pass(2_000);
}

/** Returns a cluster that runs demo/site:1. Approval is not turned on yet. */
export async function twoOperatorWorld(hostCount = 3): Promise<PageWorld> {
  const startWallMs = Date.now() - 600_000;
  const world = await PageWorld.make('shop', { hostCount, roles: ['web'], startWallMs });
  for (const name of ['ben', 'carl']) world.addOperator(name, [{ right: 'operator', env: 'prod' }]);
  await world.call('desired/apply', siteFile('demo/site:1'));
  world.pass(10_000);
  return world;
}

export async function turnOn(world: PageWorld): Promise<void> {
  await approve(world, await request(world, 'env/set', { key: 'approval', value: 'plans' }));
}

/** Returns a cluster in which a change by ben awaits approval. */
export async function approvingWorld(): Promise<PageWorld> {
  const world = await twoOperatorWorld();
  await turnOn(world);
  await request(world, 'desired/apply', siteFile('demo/site:2', { GREETING: hostile }), ben);
  return world;
}
