/** Simulates only rollouts, which covers many more changes and faults than simulating complete nodes. */
import type { Target } from '../target.ts';
import { RolloutWorld } from './rollout-world.ts';

export const rolloutTarget: Target = {
  name: 'turns',
  nodesMin: 1,
  nodesMax: 5,
  forMsMax: 180_000,
  make(options) {
    const world = new RolloutWorld(options);
    return {
      world,
      convergeWithinMs: 400_000,
      begin: (forMs) => world.begin(forMs),
    };
  },
};
