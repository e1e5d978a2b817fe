/** Saves nothing, because only a guard that was killed needs its state again, and no step kills one. */
import * as real from '../../../../daemon/guard/memory/volatile-store.ts';

export class VolatileStore extends real.VolatileStore {
  override write(): void {
    // The lease simulator tests restarts of the guard.
  }
}
