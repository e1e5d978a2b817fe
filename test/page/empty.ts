/** A simulated cluster with one host and no services, as it is right after installation. */
import { PageWorld } from './world.ts';

export async function emptyWorld(): Promise<PageWorld> {
  const world = await PageWorld.make('shop', { hostCount: 1, startWallMs: Date.now() - 60_000 });
  // Restart the host to clear the warning that it raised on first boot, before it had received the roster.
  world.sim.restart(0);
  world.pass(2_000);
  return world;
}
