/** Keeps the guard's state in a small file. The real one is large but sparse, which simulated files cannot be. */
import * as real from '../../../../daemon/guard/memory/volatile-store.ts';

export class VolatileStore extends real.VolatileStore {
  constructor(dir: string) {
    super(dir, 64 << 10);
  }
}
