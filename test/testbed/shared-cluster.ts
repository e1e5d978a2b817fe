/**
 * The three-host cluster that the quick end-to-end tests share. It is created for the first test file and reset for
 * each later one. The files run sequentially in one process (see vitest.config.ts), which keeps the cluster alive. The
 * hosts exit with that process, and the next cleanup removes their files.
 */
import { eventually } from '../await.ts';
import { TestCluster } from './cluster.ts';
import { webImage } from './image.ts';

/** Every host has both roles. */
const roles = ['web', 'data'];
const base = 'apiVersion: trellis/v1\nroles: { web: {}, data: {} }\n';
const count = 3;
const indexes = [0, 1, 2];
/** Tests apply everything under this source name, so that it can all be pruned before the next test file. */
const source = ['--source', 'journey'];

let shared: TestCluster | null = null;

/**
 * Returns a cluster of three hosts with container engines, an operator logged in on each, and no running services. h1
 * has the image `demo/site:1`, a web server that responds with "site". Throws if the cluster cannot be reset, because
 * it then failed to recover from the previous file. The next file gets a new cluster.
 */
export async function sharedCluster(): Promise<TestCluster> {
  if (shared !== null) {
    const before = shared;
    shared = null;
    try {
      await resetCluster(before);
      return (shared = before);
    } catch (error) {
      await before.destroy();
      const reason = (error as Error).message;
      throw new Error(`the shared cluster did not recover from the previous file: ${reason}`, {
        cause: error,
      });
    }
  }
  const created = await TestCluster.create({ hosts: count, roles: indexes.map(() => roles) });
  for (const index of indexes.slice(1)) await created.login(index);
  await webImage(created.bed.host(0), 'demo/site:1', 'site');
  await created.mustApply(0, base, ['--source', 'base']);
  shared = created;
  return created;
}

/** Applies the objects and waits until they are all running. */
export async function applyAndWait(
  cluster: TestCluster,
  index: number,
  objects: string,
): Promise<void> {
  await cluster.mustApply(index, `apiVersion: trellis/v1\n${objects}`, [...source, '--wait']);
}

async function resetCluster(cluster: TestCluster): Promise<void> {
  await cluster.bed.switch.healAll();
  await cluster.bed.switch.partition([]);
  for (const index of indexes) {
    if (!cluster.bed.host(index).isOn) await cluster.powerOn(index);
    else if ((await cluster.trellis(index, ['whoami'])).code !== 0) await cluster.login(index);
  }
  await cluster.waitReady(count);
  await cluster.mustApply(0, 'apiVersion: trellis/v1\n', [
    ...source,
    '--prune',
    '--overwrite',
    '--yes',
  ]);
  const isIdle = async (index: number): Promise<boolean> =>
    (await cluster.containers(index)).every((name) => !name.startsWith('trellis-'));
  for (const index of indexes)
    await eventually(() => isIdle(index), {
      withinMs: 30_000,
      everyMs: 100,
      what: `nothing runs on h${index + 1}`,
    });
}
