/** Gives each process its own objects for btrfs pools, which the real module keeps in a variable. */
import { dirname } from 'node:path';
import * as real from '../../../../plugins/storage/host/btrfs/pool.ts';
import { current, type SimProcess } from '../kernel.ts';

const pools = new WeakMap<SimProcess, Map<string, real.Pool>>();

function own({ mountPoint }: real.Pool): real.Pool {
  const known = pools.get(current()) ?? new Map<string, real.Pool>();
  pools.set(current(), known);
  if (!known.has(mountPoint))
    known.set(mountPoint, Reflect.construct(real.Pool, [dirname(mountPoint)]) as real.Pool);
  return known.get(mountPoint)!;
}

export const Pool: Omit<typeof real.Pool, 'prototype'> = {
  on: async (point) => own(await real.Pool.on(point)),
  holding: (directory) => {
    const shared = real.Pool.holding(directory);
    return shared === null ? null : own(shared);
  },
  known: () => [...(pools.get(current())?.values() ?? [])],
};
