/** A simulated cluster with a pool on each of three hosts, and the degraded volume pg on h1. */
import { blockKey } from '../../plugins/block/operations/common.ts';
import type { Reservation } from '../../plugins/block/pool-server.ts';
import { blockTopic, blockPut, blockRecords } from '../../plugins/block/records.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

const poolBytes = 10 * 2 ** 30;

export const volumeFile = (fields: string): string =>
  `apiVersion: trellis/v1\nstorage: { pg: { role: web, path: /srv/pg, driver: iscsi, exclusive: true, ${fields} } }`;

export async function blockWorld(): Promise<{ world: PageWorld; reserved: Reservation[] }> {
  const world = await PageWorld.make('shop', {
    hostCount: 3,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  const reserved: Reservation[] = [];
  const pools = { reserve: async (one: Reservation) => void reserved.push(one) };
  world.services.set(blockKey, { load: async () => ({ pools }) });
  const { node } = world.host(0);
  const puts = node
    .hosts()
    .map(({ id, name }) =>
      blockPut('pools', name, { host: id, path: '/srv/pool', sizeBytes: poolBytes }),
    );
  node.edit(world.session({}), 'env/prod', { message: 'add pools', puts }, () => undefined);
  const publish = (volumes: readonly object[]): void => {
    for (const index of [0, 1, 2])
      publishPartial(world.host(index).node, blockTopic, {
        pools: [{ name: `h${index + 1}`, freeBytes: poolBytes - index, error: '' }],
        copies: [],
        volumes: index === 0 ? volumes : [],
      });
    world.pass(3_000);
  };
  publish([]);
  await world.call('desired/apply', { text: volumeFile('size: 1Gi'), source: 'pg.yaml' });
  const { copies, sizeBytes } = blockRecords(node.envView()).volumes.get('pg')!;
  const complete = [copies[0]!.id];
  publish([
    {
      name: 'pg',
      epoch: 1,
      sizeBytes,
      complete,
      rebuilding: [],
      percent: 0,
      isMounted: true,
      problem: '<b>unreachable</b>',
    },
  ]);
  return { world, reserved };
}
