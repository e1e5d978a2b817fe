/** Tests projects that use paths or devices of one host. */
import { describe, expect, test } from 'vitest';
import { choosePinnedHost, pinToHost, pathsToCheck } from '../../../daemon/compose/pinned-host.ts';

const host = { roles: ['main'], isSelf: false, isAlive: true, leaseFault: null, hasFiles: false };
const hosts = [
  { ...host, name: 'h1', isSelf: true },
  { ...host, name: 'h2' },
  { ...host, name: 'h3', roles: [] },
];
const shop = {
  name: 'shop',
  parts: ['/mnt/photos'],
  role: 'main',
  said: null,
  applied: {},
  missing: [],
};
const pinned = { storage: { shop: { placement: { policy: 'pinned', hosts: ['h2'] } } } };

test('pins a project with host mounts to the local or requested host', () => {
  expect(choosePinnedHost({ hosts }, shop)).toEqual({
    host: 'h1',
    notes: [],
    toMake: [],
  });
  expect(choosePinnedHost({ hosts }, { ...shop, said: 'h2' })?.host).toBe('h2');
  // Applying from another host later does not move the project.
  expect(choosePinnedHost({ hosts }, { ...shop, applied: pinned })).toMatchObject({
    host: 'h2',
    notes: [],
  });
  expect(choosePinnedHost({ hosts }, { ...shop, parts: [] })).toBeNull();
  expect(choosePinnedHost({ hosts }, { ...shop, parts: ['/dev/ttyUSB0'] })?.host).toBe('h1');
  expect(() => choosePinnedHost({ hosts }, { ...shop, said: 'h3' })).toThrow(
    /does not have role main/,
  );
});

describe('a running project with host mounts', () => {
  const mounted = [] as readonly string[];
  const lacks = ['/mnt/photos'];
  const ground = (runsOn: string, of: Readonly<Record<string, readonly string[]>>) => ({
    hosts: hosts.map((one) => {
      const lacked = of[one.name];
      return { ...one, roles: ['main'], ...(lacked === undefined ? {} : { lacks: lacked }) };
    }),
    project: { role: 'main', mayMove: true, source: 'shop', runsOn },
  });
  const on = (host: string) => ({
    storage: { shop: { placement: { policy: 'pinned', hosts: [host] } } },
  });

  test('moves to another host only if that host has the mounted paths', () => {
    const toH3 = { ...shop, applied: on('h2'), said: 'h3' };
    expect(() =>
      choosePinnedHost(ground('h2', { h1: lacks, h2: mounted, h3: lacks }), toH3),
    ).toThrow(
      'h3 does not have /mnt/photos, which project shop uses; omit `--init-on` so that it stays on h2',
    );
    expect(choosePinnedHost(ground('h2', { h3: mounted }), toH3)?.host).toBe('h3');
    const { hosts: all, project } = ground('h2', {});
    const off = all.map((one) => ({ ...one, isAlive: one.name !== 'h3' }));
    expect(() => choosePinnedHost({ hosts: off, project }, toH3)).toThrow('h3 is not responding');
  });

  test('stays on its current host if the pinned host lacks the mounted paths', () => {
    const stranded = { ...shop, applied: on('h3') };
    expect(
      choosePinnedHost(ground('h2', { h1: lacks, h2: mounted, h3: lacks }), stranded),
    ).toMatchObject({
      host: 'h2',
      notes: ['shop stays on h2: h3 does not have /mnt/photos'],
    });
    // The project's disk is missing, and a directory with the same name on another host may hold different data.
    expect(choosePinnedHost(ground('h3', { h1: mounted, h3: lacks }), stranded)).toMatchObject({
      host: 'h3',
      notes: [
        'h3 does not have /mnt/photos, so shop cannot start there yet; run `trellis apply --init-on h1` to use h1, which has all required paths',
      ],
    });
  });

  test('asks hosts about paths only if the choice of host is unclear', () => {
    const asked = (more: Partial<typeof shop> | object) =>
      pathsToCheck({ hosts }, { ...shop, parts: ['/mnt/photos', 'GPU 0'], ...more });
    expect(asked({})).toEqual([]);
    expect(asked({ said: 'h1' })).toEqual([]);
    expect(asked({ applied: on('h1') })).toEqual([]);
    expect(asked({ applied: on('h1'), missing: lacks })).toEqual(['/mnt/photos']);
    expect(asked({ applied: on('h2') })).toEqual(['/mnt/photos']);
    expect(asked({ applied: on('h2'), said: 'h1' })).toEqual(['/mnt/photos']);
  });
});

test('creates a missing directory on the first apply, but never recreates one that existed', () => {
  const missing = ['/mnt/photos'];
  const first = choosePinnedHost({ hosts }, { ...shop, missing });
  expect(first?.toMake).toEqual(missing);
  expect(first?.notes).toContain('`apply` creates /mnt/photos on h1 (currently missing)');
  const services = { 'shop-a': { hostPaths: { '/x': '/mnt/photos:ro' } } };
  const later = choosePinnedHost({ hosts }, { ...shop, missing, applied: { services } });
  expect(later?.toMake).toEqual([]);
  expect(later?.notes).toContain(
    '/mnt/photos no longer exists on h1: check that its disk is mounted',
  );
  expect(choosePinnedHost({ hosts }, { ...shop, missing, said: 'h2' })?.toMake).toEqual([]);
});

test("pins the project's storage to the host only if it could otherwise move", () => {
  const text = (storage: object) => JSON.stringify({ services: {}, storage: { shop: storage } });
  expect(JSON.parse(pinToHost(text({ exclusive: true }), 'shop', 'h1'))).toEqual({
    services: {},
    storage: { shop: { exclusive: true, placement: { policy: 'pinned', hosts: ['h1'] } } },
  });
  expect(pinToHost(text({}), 'shop', 'h1')).toBe(text({}));
});
