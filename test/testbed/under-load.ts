/** Tracks the requests to a service and its running containers during a test action. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { RunningWatch, type RunningCount } from './engine-events.ts';
import { Load, type LoadOptions, type LoadResult } from './load.ts';

export interface UnderLoad {
  readonly load: LoadResult;
  readonly running: RunningCount;
}

/** Runs `act` while the hosts send requests. `part` is a substring of the names of the service's containers. */
export async function underLoad(
  hosts: readonly LocalHost[],
  { part, ...options }: LoadOptions & { readonly part: string },
  act: (load: Load) => Promise<unknown>,
): Promise<UnderLoad> {
  const watch = await RunningWatch.on(hosts, part);
  const load = await Load.on(hosts, options);
  try {
    await act(load);
  } finally {
    await Promise.all([load.stop(), watch.stop()]);
  }
  return { load: load.peek(), running: watch.peek() };
}
