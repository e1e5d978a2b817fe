/** A simulated cluster with several environments. */
import { onTestFinished } from 'vitest';
import { PageWorld } from '../../page/world.ts';

/** Starts one host with the role `web` per entry of `envs`, named h1, h2 and so on. The first host sets the chain. */
export async function worldWith(
  envs: readonly string[],
  chain: readonly string[] = [],
): Promise<PageWorld> {
  const options = { hostCount: envs.length, envs, roles: ['web'], startWallMs: Date.now() };
  const world = await PageWorld.make('shop', options);
  onTestFinished(() => world.stop());
  if (chain.length > 0) await world.call('env/chain', { names: chain });
  world.pass(2_000);
  return world;
}
