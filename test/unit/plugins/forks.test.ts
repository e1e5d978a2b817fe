import { describe, expect, test } from 'vitest';
import { forkInstances, omissions } from '../../../plugins/forks/runner/render.ts';
import { memoryShortage } from '../../../plugins/forks/runner/resources.ts';
import { matchesBranch, subdomainsOf } from '../../../plugins/forks/preview-names.ts';
import { createSnapshot, retain } from '../../../plugins/storage/host/btrfs/snapshots.ts';
import { judge } from '../../../plugins/forks/runner/state-of.ts';

describe('the container of a fork', () => {
  const settings = {
    user: 'app',
    hostPaths: { '/run/docker.sock': '/run/docker.sock' },
    networkVolumes: { '/share': 'nfs' },
    devices: ['/dev/sda'],
    privileged: true,
    networkMode: 'host',
    pidMode: 'host',
    ipcMode: 'with:other-db',
    labels: { 'traefik.enable': 'true' },
    networks: { proxy: ['web'] },
  };
  const service = { id: '1', name: 'shop-web', ...settings };
  const rendered = {
    serviceId: '1',
    service: 'shop-web',
    instance: 'shop-web-0',
    env: {},
    dependsOn: [{ service: 'other-db' }],
    ports: [{ name: 'http', container: 80, host: 8080 }],
    mounts: ['/srv/trellis/shop/volumes/a', '/srv/trellis/shop2'].map((source) => ({ source })),
    exclusive: { lease: 'storage/prod/1' },
    settings,
  };
  const place = {
    name: 'shop-fork',
    env: 'prod',
    path: '/srv/trellis/shop',
    directory: '/pool/fork-1',
    marker: '/run/m',
  };

  test('has nothing that leads outside the fork', () => {
    const [copy] = forkInstances([rendered] as never, [service] as never, place as never);
    expect(copy!.settings).toEqual({ user: 'app', dns: ['127.0.0.1'] });
    expect(copy!.mounts!.map(({ source }) => source)).toEqual(['/pool/fork-1/volumes/a', '/run/m']);
    expect(copy).toMatchObject({ dependsOn: [], env: { TRELLIS_FORK: 'shop-fork' } });
    expect(copy!.ports).toEqual([{ name: 'http', container: 80 }]);
    expect(copy).not.toHaveProperty('exclusive');
  });

  test('is described with what it lacks', () => {
    expect(omissions([service] as never).join()).toMatch(
      /docker.sock.*share.*devices.*privileged.*network/,
    );
  });
});

test('a fork needs free memory', () => {
  expect(memoryShortage(0, 0)).toBeNull();
  expect(memoryShortage(2 ** 50, 1)).toContain('is needed');
});

test.each([
  ['feature/*', 'feature/a/b', true],
  ['feature/*', 'features/a', false],
  ['*-preview', 'a-preview', true],
  ['a*a', 'a', false],
  ['pr-*-*x', 'pr-1-x', true],
  ['v1.0', 'v1x0', false],
])('the pattern %s and the branch %s match: %s', (pattern, branch, expected) => {
  expect(matchesBranch(pattern, branch)).toBe(expected);
});

test('every branch gets its own valid subdomain', () => {
  const branches = [
    'feature/x',
    'feature-x',
    'Fix_Ü',
    '日本',
    `${'a'.repeat(13)}/${'b'.repeat(200)}`,
  ];
  const subdomains = subdomainsOf(branches);
  expect(subdomains.get('feature-x')).toBe('feature-x');
  expect(new Set(subdomains.values()).size).toBe(branches.length);
  for (const one of subdomains.values())
    expect(one).toMatch(/^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$/);
});

test('a snapshot is kept for each of the last ten minutes, and for every five of the last hour', () => {
  let all: ReturnType<typeof createSnapshot>[] = [];
  let nowMs = 0;
  for (let version = 1; version <= 1_000; version++) {
    nowMs = Date.UTC(2027, 0, 1) + version * 7_000;
    const fields = {
      atMs: nowMs,
      storage: 'aaaaaaaa',
      epoch: 1,
      version,
      kind: 'auto',
      label: '',
    } as const;
    all.push(createSnapshot(fields));
    const kept = retain(all, {}, []);
    all = all.filter(({ name }) => kept.has(name));
  }
  for (let minutes = 1; minutes <= 55; minutes++) {
    const wantedMs = nowMs - minutes * 60_000;
    const found = all.findLast(({ atMs }) => atMs <= wantedMs)!;
    expect(wantedMs - found.atMs).toBeLessThanOrEqual(minutes < 10 ? 67_000 : 307_000);
  }
  expect(all.length).toBeLessThanOrEqual(26);
  expect([...retain(all, { hourly: 0 }, []).values()]).not.toContain('recent');
});

describe('the state of a job in a fork', () => {
  test.each([
    ['running', 0, 'ready'],
    ['exited', 0, 'ready'],
    ['running', 1, 'failed'],
    ['exited', 1, 'failed'],
  ])('a container that is listed as %s with exit code %i is %s', (state, exitCode, expected) => {
    const job = { service: 'migrate', instance: 'migrate-0', spec: 'a', whenEnded: 'never' };
    const fact = { ...job, state, lastEnd: { exitCode, text: `exit code ${exitCode}` } };
    expect(judge(job as never, [fact as never]).state).toBe(expected);
  });
});
