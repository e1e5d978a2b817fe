import { beforeEach, describe, expect, test } from 'vitest';
import type { Service } from '../../../crdt/objects.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { describeSharing } from '../../../plugins/adopt/journal.ts';
import { assertDataIsHere, showsFailure } from '../../../plugins/adopt/rollback-rules.ts';
import { FakeCluster } from '../live/fake-cluster.ts';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make();
});

describe('an adoption that times out', () => {
  const error = new ClusterError('TIMED_OUT', {
    what: 'the load balancer of h3',
    todo: 'check it',
  });

  test('keeps a project whose services are healthy', () => {
    expect(showsFailure(world.node, ['shop', 'queue'], error)).toBe(false);
  });

  test('is rolled back if a service does not run', () => {
    world.say('queue', { state: 'exited' });
    expect(showsFailure(world.node, ['shop', 'queue'], error)).toBe(true);
  });
});

describe('`adopt --undo`', () => {
  const undo = (): void =>
    assertDataIsHere(world.node, world.node.envView().storage.get('shopdata')!);

  test('is allowed on the primary', () => {
    world.hold('shopdata', 'h1');
    expect(undo).not.toThrow();
  });

  test('is refused on another host, even while the daemon of the primary is dead', () => {
    world.hold('shopdata', 'h2');
    expect(undo).toThrow('runs on another host now: h2');
    world.node.kill('h2');
    expect(undo).toThrow('the newest data of shopdata is on h2');
  });
});

test.each([
  ['/srv/media', 'both write to /srv/media'],
  ['/srv/media:ro', 'each with its own data'],
  ['/var/run/docker.sock', 'each with its own data'],
])('a project that runs twice and mounts %s is described as: %s', (path, text) => {
  expect(describeSharing([{ hostPaths: { '/x': path } } as unknown as Service])).toContain(text);
});
