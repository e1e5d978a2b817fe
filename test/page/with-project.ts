/** A simulated cluster with a Compose project that a host directory pins to its host. */
import { PageWorld } from './world.ts';

const text = `apiVersion: trellis/v1
storage:
  notes:
    role: web
    path: /srv/trellis/notes
    driver: sync
    exclusive: true
    placement: { policy: pinned, hosts: [h1] }
services:
  notes-web:
    role: web
    image: demo/notes:1
    follows: notes
    imageVolumes: true
    mounts: { /data: volumes/data }
    hostPaths: { /media: /srv/media }`;

export async function projectWorld(): Promise<PageWorld> {
  const world = await PageWorld.make('shop', {
    hostCount: 3,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  await world.call('desired/apply', { text, source: 'notes' });
  world.pass(15_000);
  return world;
}
