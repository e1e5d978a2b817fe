/** For any combination of failures, every difference that `status` reports has a matching finding. */
import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import { findingsIn } from '../../daemon/health/findings/findings.ts';
import { snapshotOf } from '../../daemon/health/live/snapshot.ts';
import { RowCache } from '../../daemon/health/state/row-cache.ts';
import { situationOf } from '../../daemon/health/situation.ts';
import { differencesIn } from '../../daemon/health/status.ts';
import { hostNames, FakeCluster } from '../unit/live/fake-cluster.ts';
import { testSize } from '../run/test-size.ts';

const services = ['site', 'agent', 'db', 'shop', 'queue', 'wiki', 'mail'];
const host = fc.constantFrom(...hostNames);
const other = fc.constantFrom(...hostNames.slice(1));
const service = fc.constantFrom(...services);

const end = { atMs: 60_900, exitCode: 1, text: 'exit code 1' };
const saying = fc.constantFrom(
  { state: 'exited', restarts: 5, lastEnd: end, sinceMs: 60_950 } as const,
  { state: 'running', restarts: 5, lastEnd: end, sinceMs: 60_950 } as const,
  { state: 'running', health: 'unhealthy', healthAnswer: '500 for /' } as const,
  { state: 'running', health: 'starting' } as const,
  { state: 'running', isDue: true, reason: 'PORT_TAKEN: port 80 is in use by nginx' } as const,
  { state: 'failed', reason: 'IMAGE_UNAVAILABLE: image x is unavailable' } as const,
  { state: 'unknown', reason: 'no answer within 10 s' } as const,
  { state: 'pulling' } as const,
  { state: 'created' } as const,
);

const alerts = fc.constantFrom(
  ['service-down', 'site'],
  ['service-down', 'db'],
  ['all-failed', 'service db'],
  ['all-failed', 'storage shopdata'],
  ['all-failed', 'storage vault'],
  ['host-fault', 'engine on h2'],
  ['host-fault', 'disk on h3'],
  ['daemon-down', 'h4'],
  ['daemon-down', 'h5'],
  ['gate-fault', 'h2'],
  ['zombie', 'db on h3'],
  ['unsafe-keep', 'service db on h3'],
  ['flapping', 'storage shopdata'],
  ['no-copy', 'shopdata'],
  ['no-quorum', 'prod'],
  ['old-release', 'h2'],
  ['disputed-operators', 'anna and ben'],
  ['of-a-later-release', 'something'],
);

type Failure = (world: FakeCluster) => void;

/** Generates one failure. */
const failure: fc.Arbitrary<Failure> = fc.oneof(
  other.map(
    (name): Failure =>
      ({ node }) =>
        node.kill(name),
  ),
  other.map((name): Failure => ({ node }) => {
    node.host(name).liveness = 'suspect';
    node.silentForMs.set(name, 3_000);
  }),
  host.map(
    (name): Failure =>
      ({ node }) =>
        node.setHostFact(name, { isReady: false }),
  ),
  host.map(
    (name): Failure =>
      ({ node }) =>
        node.setHostFact(name, { isLeaving: true }),
  ),
  host.map((name): Failure => ({ node }) => {
    node.host(name).roles = [];
  }),
  fc.tuple(service, saying, host).map(
    ([name, reported, where]): Failure =>
      (world) =>
        world.say(name, reported, where),
  ),
  fc.tuple(service, saying).map(
    ([name, reported]): Failure =>
      (world) =>
        world.say(name, reported),
  ),
  host.map(
    (name): Failure =>
      ({ node }) =>
        node.setInstances(name, []),
  ),
  host.map((name): Failure => ({ node }) => {
    node.setInstances(name, [
      { instance: 'ghost-0' },
      { instance: 'db-0' },
      { instance: 'site-0' },
    ]);
  }),
  fc.tuple(fc.constantFrom('db', 'shopdata', 'vault'), fc.option(host)).map(
    ([lease, holder]): Failure =>
      (world) =>
        world.hold(lease, holder),
  ),
  fc.tuple(alerts, host, fc.nat(100_000)).map(
    ([[kind = '', subject = ''], by, sinceMs]): Failure =>
      (world) =>
        world.alert(kind, subject, sinceMs, by),
  ),
  other.map(
    (name): Failure =>
      ({ leases, node }) =>
        void leases.unreachableVoters.add(node.host(name).id),
  ),
  fc.constant<Failure>(({ leases, node }) => {
    for (const name of hostNames.slice(1)) leases.unreachableVoters.add(node.host(name).id);
  }),
  fc.constant<Failure>((world) => world.conflict('service site', '/image')),
  host.map(
    (name): Failure =>
      (world) =>
        world.event({ kind: 'plugin.disabled', text: 'plugin names is off' }, name),
  ),
  host.map(
    (name): Failure =>
      (world) =>
        world.event(
          {
            kind: 'lease.start-failed',
            text: 'db-0 did not start here',
            details: { lease: world.leaseOf('db') },
          },
          name,
        ),
  ),
);

/** Writing documents is slow, so each cluster is created once and its status facts are restored after each run. */
const worlds: FakeCluster[] = [];
beforeAll(async () => {
  const [plain, edited, frozen, stopped, tight] = await Promise.all(
    Array.from({ length: 5 }, () => FakeCluster.make()),
  );
  if (!plain || !edited || !frozen || !stopped || !tight) throw new Error('expected five clusters');
  const mail = 'apiVersion: trellis/v1\nservices: { mail: { role: web, image: demo/mail:1 } }\n';
  await edited.edit(mail);
  await frozen.freeze('db');
  await stopped.grow();
  for (const name of ['shop', 'large']) await stopped.stop(name);
  stopped.settle();
  await tight.grow();
  worlds.push(plain, edited, frozen, stopped, tight);
});

const failures = fc.tuple(fc.nat(4), fc.array(failure, { maxLength: 6 }));

test('has a finding for every difference in `status`, with a stable ID and text while nothing changes', async () => {
  const met = new Set<string>();
  await fc.assert(
    fc.property(failures, ([at, all]) => {
      const world = worlds[at] as FakeCluster;
      const restore = world.keep();
      try {
        for (const inject of all) inject(world);
        const seen = world.look();
        const findings = findingsIn(seen);
        const announced = new Set(
          findings.flatMap(({ objects }) => objects.map(({ kind, name }) => `${kind} ${name}`)),
        );
        const about = differencesIn(seen).flatMap((one) => one.objects);
        expect(snapshotOf(world.node, seen).cluster.get('cluster')?.ok).toBe(about.length === 0);
        for (const { kind } of about) met.add(kind);
        expect(
          about.map(({ kind, name }) => `${kind} ${name}`).filter((key) => !announced.has(key)),
        ).toEqual([]);
        expect(new Set(findings.map(({ id }) => id)).size).toBe(findings.length);
        const order = findings.map(({ rank }) => rank);
        expect(order).toEqual(order.toSorted((a, b) => a - b));
        for (const { text, todo, subject } of findings)
          expect([text, todo, subject].every((words) => words !== '')).toBe(true);
        world.node.pass(700);
        expect(findingsIn(world.look())).toEqual(findings);
      } finally {
        restore();
      }
    }),
    // Quick runs use a fixed seed, because so few random cases would not always cover every kind.
    {
      numRuns: testSize({ quick: 300, full: 1_000, soak: 3_000 }),
      seed: testSize({ quick: 1, full: Date.now() }),
    },
  );
  // Every kind of difference that `status` can report was covered.
  expect([...met].toSorted()).toEqual([
    'alert',
    'conflict',
    'event',
    'host',
    'instance',
    'plan',
    'problem',
    'role',
    'service',
    'storage',
    'voters',
  ]);
});

test('produces the same snapshot with and without cached rows', async () => {
  const memories = worlds.map(() => new RowCache());
  await fc.assert(
    fc.property(failures, ([at, all]) => {
      const world = worlds[at] as FakeCluster;
      const { node, leases } = world;
      const restore = world.keep();
      try {
        for (const inject of all) {
          inject(world);
          const memory = memories[at] as RowCache;
          const seen = situationOf(node, node.wallMs, leases, memory);
          const uncached = snapshotOf(node, situationOf(node, node.wallMs, leases));
          expect(snapshotOf(node, seen, memory)).toEqual(uncached);
        }
      } finally {
        restore();
      }
    }),
    { numRuns: testSize({ quick: 60, full: 200, soak: 1_000 }) },
  );
});
