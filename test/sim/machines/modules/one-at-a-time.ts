/** Gives each process a queue of its own, because a queue in a module's variable would be shared by all machines. */
import * as real from '../../../../daemon/base/one-at-a-time.ts';
import { current, type SimProcess } from '../kernel.ts';

type Queue = ReturnType<typeof real.oneAtATime>;

export function oneAtATime(): Queue {
  const queues = new WeakMap<SimProcess, Queue>();
  return (work) => {
    if (!queues.has(current())) queues.set(current(), real.oneAtATime());
    return queues.get(current())!(work);
  };
}
