/** The available simulated clusters, by name. */
import { changingWorld } from './changing.ts';
import { emptyWorld } from './empty.ts';
import { largeWorld } from './large.ts';
import { smallWorld } from './small.ts';

export const scenes = {
  small: smallWorld,
  changing: changingWorld,
  large: () => largeWorld(),
  empty: emptyWorld,
};
