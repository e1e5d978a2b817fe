import { beforeEach, describe, expect, test } from 'vitest';
import { statusReport } from '../../../daemon/commands/views/monitoring.ts';
import { AlertWatch } from '../../../daemon/health/alerts/watch.ts';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import type { Finding } from '../../../daemon/answers/finding.ts';
import { statusIn } from '../../../daemon/health/status.ts';
import { FakeCluster } from './fake-cluster.ts';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';

const file = `apiVersion: trellis/v1
roles: { db: {} }
services: { pg: { role: db, image: demo/pg:1, follows: shop } }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop } }
`;

let world: FakeCluster;
let primary: string;
let standbys: string[];

function reportStorage(host: string, row: object, ...asides: string[]): void {
  const id = world.node.envView().storage.get('shop')?.id;
  const usual = { id, name: 'shop', state: 'replica', epoch: 4, version: 9, bytes: 7, lagMs: 0 };
  world.node.setFact('storage', host, {
    v: 1,
    storage: [{ ...usual, isInSync: true, reason: null, ...row }],
    asides: asides.map((name) => ({ storage: id, path: '/srv/shop', name, atMs: 5, bytes: 9 })),
  });
}

const findings = (): readonly Finding[] => findingsIn(world.look());
const storageFindings = (): readonly Finding[] =>
  findings().filter(({ subject }) => subject === 'shop');

beforeEach(async () => {
  world = await FakeCluster.make(file);
  primary = world.homeOf('pg-0');
  standbys = ['h2', 'h3', 'h4', 'h5'].filter((name) => name !== primary);
  reportStorage(primary, { state: 'active' });
  for (const host of standbys) reportStorage(host, {});
});

test('a new storage is preparing while its standbys have not heard of its first version', () => {
  const verdicts = () => world.look().protection.map(({ state }) => state);
  expect(verdicts()).toEqual(['protected']);
  for (const host of standbys) reportStorage(host, { state: 'absent', epoch: 0, version: 0 });
  expect(verdicts()).toEqual(['preparing']);
});

describe('when no replica can take over', () => {
  const absent = { state: 'absent', epoch: 0, lagMs: null, isInSync: false };
  const behind = { lagMs: 10_100, isInSync: false };
  /** Makes all standbys report `row` for `seconds`. Returns whether `status` showed no missing replica during that time. */
  let isOkFor: (seconds: number, row: object, first?: object) => boolean;

  beforeEach(() => {
    const { node, leases } = world;
    node.publishFact = (topic?: string, value?: unknown) => node.setFact(topic ?? '', 'h1', value);
    const now = (): number => node.wallMs;
    const clock = { monotonicMs: now, wallMs: now, setTimer: () => ({ cancel: () => undefined }) };
    const watch = new AlertWatch({ node, leases, clock, version: '', faults: () => [] });
    isOkFor = (seconds, row, first = row) => {
      for (const host of standbys) reportStorage(host, host === standbys[0] ? first : row);
      let isOk = true;
      for (let second = 0; second < seconds; second++) {
        watch.look();
        isOk &&= !statusIn(world.look()).differences.some((line) => line.includes('no-copy'));
        node.pass(1_000);
      }
      return isOk;
    };
  });

  test('raises an alert 2 s after the last replica has fallen 10 s behind', () => {
    expect([isOkFor(2, behind), isOkFor(1, behind)]).toEqual([true, false]);
    expect(storageFindings()).toMatchObject([{ id: 'no-copy:shop' }]);
    expect(isOkFor(1, {})).toBe(true);
  });

  test.each([
    ['follows a new primary', { epoch: 3, lagMs: null }],
    ['has restarted', { lagMs: null }],
    ['has caught up', { lagMs: 0 }],
    ['has just finished its initial copy', { lagMs: 25_000, isNew: true }],
  ])('waits 40 s for a replica that %s, even while another one is offline', (_, row) => {
    world.node.kill(standbys[0]!);
    const rejoining = { ...row, isInSync: false };
    expect([isOkFor(40, rejoining), isOkFor(1, rejoining)]).toEqual([true, false]);
  });

  test('waits 40 s for a replica that falls behind during the initial copy of another', () => {
    const copying = { ...absent, progress: 'initial copy: 1 GB of about 9 GB' };
    expect([isOkFor(40, copying, behind), isOkFor(1, copying, behind)]).toEqual([true, false]);
  });

  test('raises an alert within 15 s if the initial copy fails', () => {
    expect(isOkFor(14, { ...absent, state: 'failed', reason: 'DISK_FULL' })).toBe(false);
  });

  test('shows progress instead of an alert for the whole duration of an initial copy', () => {
    const copying = { ...absent, progress: 'initial copy: 1 GB of about 9 GB' };
    expect([isOkFor(30, absent), isOkFor(200, copying)]).toEqual([true, true]);
    expect(statusIn(world.look()).replication?.join()).toContain(copying.progress);
    expect(findings().filter(({ text }) => text.includes('shop'))).toMatchObject([
      { kind: 'under-way' },
    ]);
    expect([isOkFor(30, absent), isOkFor(2, behind), isOkFor(1, {})]).toEqual([true, true, true]);
    expect(statusIn(world.look()).replication).toBeUndefined();
  });
});

test('an unreachable host with the only current data gets 20 s before the alert', () => {
  for (const host of standbys) reportStorage(host, { isInSync: false, lagMs: null });
  world.node.kill(primary);
  world.node.holders.clear();
  expect(watchedServices(world.node, world.leases)).toMatchObject([
    { text: expect.stringContaining('has its data'), deadlineMs: 20_000 },
  ]);
});

describe('after a failover', () => {
  let next: string;

  beforeEach(() => {
    [next = ''] = standbys;
    const host = world.node.host(primary).id;
    const failover = { host, epoch: 4, atMs: 70_000, dataAtMs: 61_000, missingMs: 3_200 };
    reportStorage(next, { state: 'active', epoch: 5, failover });
    world.node.kill(primary);
  });

  test('reports the lost writes in one finding until their quarantined data is deleted', () => {
    expect(storageFindings()).toMatchObject([
      {
        id: 'lost-writes:shop',
        since: '1970-01-01T00:01:10.000Z',
        text: `failed over to ${next} with data from 1970-01-01 00:01:01 UTC; about 3 s of writes may be missing and exist only on ${primary}`,
      },
    ]);
    expect(statusIn(world.look()).replication).toHaveLength(1);
    world.node.host(primary).liveness = 'alive';
    reportStorage(primary, { epoch: 5 }, 'aside-4');
    expect(storageFindings()).toMatchObject([{ id: 'lost-writes:shop' }]);
    expect(storageFindings()[0]?.todo).toContain(`storage restore shop aside-4 --host ${primary}`);
    expect(statusIn(world.look()).setAside).toHaveLength(1);
    reportStorage(primary, { epoch: 5 });
    expect(storageFindings()).toEqual([]);
  });

  test('clears the finding when the previous primary is removed', () => {
    world.node.host(primary).liveness = 'left';
    expect(storageFindings()).toEqual([]);
  });
});

test('status has one short line for all quarantined data, unless everything is requested', () => {
  reportStorage(primary, { state: 'active' }, 'aside-before-convert', 'aside-1');
  for (const host of standbys) reportStorage(host, {}, 'aside-2', 'aside-3');
  const style = { good: String, bad: String, warn: String, dim: String, bold: String };
  const lines = (params: Record<string, boolean>): string[] =>
    statusReport(statusIn(world.look()), { style, params })
      .split('\n')
      .filter((line) => /quarantined|aside-/.test(line));
  expect(lines({})).toEqual(['shop: some data is quarantined; see `trellis storage quarantined`']);
  expect(lines({ all: true }).join()).toContain('trellis storage discard shop aside-');
});

test('status shortens the notes on a failover of many projects, unless everything is requested', () => {
  const style = { good: String, bad: String, warn: String, dim: String, bold: String };
  const replication = Array.from({ length: 30 }, (_, index) => `storage s${index}: failed over`);
  const report = (params: Record<string, boolean>): string =>
    statusReport({ ...statusIn(world.look()), replication }, { style, params });
  expect(report({}).match(/failed over/g)).toHaveLength(2);
  expect(report({})).toContain('28 more notes on replication; `trellis status --all` lists them');
  expect(report({ all: true }).match(/failed over/g)).toHaveLength(30);
});

test("reports only the primary's old files after a storage conversion", () => {
  reportStorage(primary, { state: 'active' }, 'aside-before-convert');
  for (const host of standbys) reportStorage(host, {}, 'aside-converted-4-8');
  expect(findings()).toMatchObject([
    {
      id: 'converted:shop',
      text: `the files from before the conversion are still kept: aside-before-convert (${primary}, 9 B)`,
    },
  ]);
});

test('stops suggesting force-active once it has been run', () => {
  const [next = ''] = standbys;
  const advice = (): string => JSON.stringify([findings(), statusIn(world.look()).differences]);
  for (const host of standbys) reportStorage(host, { version: 2, lagMs: 60_000, isInSync: false });
  world.node.kill(primary);
  world.hold('shop', null);
  expect(advice()).toContain('force-active');
  const todo = `give up later writes, and continue from the replica on ${next}: \`trellis lease force-active shop --host ${next}\``;
  const alert = { id: 'service-down:pg', kind: 'service-down', severity: 'alarm', subject: 'pg' };
  const alerts = [{ ...alert, text: 'pg-0 waits', todo, sinceWallMs: 1 }];
  world.node.setFact('alerts', 'h1', { v: 1, alerts });
  world.hold('shop', next);
  world.node.setInstances(next, [{ instance: 'pg-0', state: 'created' }], 1_500);
  expect(advice()).not.toContain('force-active');
});
