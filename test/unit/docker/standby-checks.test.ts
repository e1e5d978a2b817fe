/** Tests what a standby finds out about its prepared containers before it has to start them. */
import { expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import type { Observed } from '../../../plugins/docker/containers/diff.ts';
import type { ReconcilerParts } from '../../../plugins/docker/containers/reconciler-parts.ts';
import { Gates } from '../../../plugins/docker/exclusive/gates.ts';
import { StandbyChecks } from '../../../plugins/docker/exclusive/standby-checks.ts';
import { label } from '../../../plugins/docker/labels.ts';
import { Timers } from '../../../plugins/timers.ts';

const db = {
  instance: 'db-0',
  containerName: 'db',
  isEnabled: true,
  exclusive: { lease: 'shop' },
} as DesiredInstance;

function standby() {
  const host = { images: ['image'], inspections: 0, takenPort: null as Error | null };
  const gates = new Gates();
  const timers = new Timers(systemClock);
  timers.stop();
  const inspect = (id: string): Promise<object | null> => {
    host.inspections++;
    return Promise.resolve(host.images.includes(id) ? {} : null);
  };
  const checks = new StandbyChecks({
    gates,
    context: { timers },
    network: { name: 'trellis' },
    engine: {
      call: () =>
        Promise.resolve([
          { Id: 'new', Name: 'trellis-shop', Labels: { [label.cluster]: 'cluster' } },
          { Id: 'foreign', Name: 'trellis-wiki', Labels: {} },
        ]),
      setup: () => Promise.resolve({ DockerRootDir: '/nowhere' }),
    },
    images: { local: { inspect } },
    lifecycle: { findTakenPort: () => Promise.resolve(host.takenPort) },
  } as unknown as ReconcilerParts);
  const check = async (changes: Partial<Observed> = {}): Promise<string | null> => {
    const container = { id: 'id', names: ['db'], state: 'exited', imageId: 'image', ...changes };
    const view = { instances: [db] } as unknown as DesiredView;
    await checks.check(view, [container as Observed], () => false);
    return checks.defectOf('id') ?? checks.obstacleOf('db-0')?.code ?? null;
  };
  return { host, gates, checks, check };
}

test.each([
  [{ 'trellis-shop': 'new' }, null],
  [{ 'trellis-shop': '' }, null],
  // Podman reports the name as the ID.
  [{ 'trellis-shop': 'trellis-shop' }, null],
  [{ host: 'other' }, null],
  [{ 'trellis-shop': 'old' }, 'network trellis-shop was removed or replaced'],
  [{ 'trellis-wiki': '' }, 'network trellis-wiki was removed or replaced'],
  [{ 'trellis-blog': '' }, 'network trellis-blog was removed or replaced'],
])('a prepared container on the networks %j has the defect %s', async (networkIds, defect) => {
  expect(await standby().check({ networkIds })).toBe(defect);
});

test('an image is looked up again only after the engine has removed one', async () => {
  const { host, checks, check } = standby();
  expect([await check(), await check(), host.inspections]).toEqual([null, null, 1]);
  host.images = [];
  checks.doubt();
  expect(await check()).toBe('its image was removed');
  expect(await check({ state: 'running' })).toBeNull();
});

test('a used port is an obstacle only for a standby, and only until it is free', async () => {
  const { host, gates, check } = standby();
  host.takenPort = new Error('port 80 is in use by nginx');
  expect(await check()).toBe('port-taken');
  gates.set(new Map([['shop', { epoch: 1, mayStart: true }]]));
  expect(await check()).toBeNull();
  gates.set(new Map());
  host.takenPort = null;
  expect(await check()).toBeNull();
});
