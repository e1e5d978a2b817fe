/**
 * Runs random operator requests against a real node. A dry run must predict the actual result, including errors, and
 * change nothing. Meanwhile, hosts crash and return, and instances write data that ties them to a host.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { knownLevel } from '../../crdt/levels.ts';
import type { InstancesFact } from '../../crdt/facts/instances-fact.ts';
import { type StorageFact, storageTopic } from '../../crdt/facts/storage-fact.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import { applyOperations } from '../../daemon/operations/desired/apply.ts';
import { yieldToEventLoop } from '../../daemon/operations/yielding.ts';
import { envOperations } from '../../daemon/operations/environments/env.ts';
import { historyOperations } from '../../daemon/operations/history/history.ts';
import { hostOperations } from '../../daemon/operations/hosts/host.ts';
import { forceActiveOperation } from '../../daemon/operations/leases/force-active.ts';
import { leaseOperations } from '../../daemon/operations/leases/lease.ts';
import { roleOperations } from '../../daemon/operations/hosts/role.ts';
import { serviceOperations } from '../../daemon/operations/services/service.ts';
import { storageOperations } from '../../plugins/storage/operations/storage.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { createRevocation } from '../../daemon/trust/revocations.ts';
import type { KitSession } from '../cluster-kit.ts';
import { testSize } from '../run/test-size.ts';
import { TrellisWorld } from '../sim/trellis-world.ts';
import { runOperation, type RunOptions } from '../unit/operations/fake-node.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';

const hostCount = 5;

interface OperatorRequest {
  readonly name: string;
  readonly params: Readonly<Record<string, unknown>>;
}

const file = (image: string, count: number, more: string): string => `apiVersion: trellis/v1
roles: { web: { minHosts: 2 }, db: {} }
services:
  site:
    { role: web, image: '${image}', count: { perRole: { min: ${count}, max: ${count} } }, ports: [{ name: http, container: 80, host: 8080 }] }
  mail: { role: web, image: 'mail:1' }
  agent: { role: db, image: 'agent:1', count: { perHost: { min: 1, max: 1 } } }
  lone: { role: db, image: 'lone:1', exclusive: true }
  wiki: { role: web, image: 'wiki:1', follows: docs }
  shop: { role: db, image: 'shop:1', follows: goods }
${more}
storage:
  docs: { role: web, path: /srv/docs }
  goods: { role: db, path: /srv/goods, driver: sync, exclusive: true }
`;

/** Makes the engine report volume data for every 'mail' instance that has ever run. Returns the set of those instances. */
function withData(engine: TrellisWorld['engines'][number]): Set<string> {
  const say = engine.fact.bind(engine);
  const written = new Set<string>();
  engine.fact = (): InstancesFact => {
    const fact = say();
    for (const { service, instance, state } of fact.instances)
      if (service === 'mail' && state === 'running') written.add(instance);
    const volumes = [...written].map((instance) => ({
      name: `${instance}.data`,
      service: 'mail',
      instance,
      path: '/data',
      isUsed: true,
      hasData: true,
    }));
    return { ...fact, volumes };
  };
  return written;
}

class Cluster {
  readonly world: TrellisWorld;
  /** For each host, the instances that have data on it. */
  readonly written: readonly Set<string>[];
  readonly #operations;
  /** For each host, a sequence number for when it last used the 'docs' storage. */
  readonly #uses = new Map<number, number>();

  constructor(seed: number) {
    this.world = new TrellisWorld({ seed, nodeCount: hostCount });
    this.written = this.world.engines.map((engine) => withData(engine));
    const tools: Partial<HostTools> = {
      audit: () => undefined,
      removeMember: (session, { node: id }, reason) =>
        new Promise((resolve, reject) => {
          const { replica } = this.node;
          const roster = {
            authority: () => replica.roster.authority(),
            knownOf: (ended: Parameters<typeof replica.knownOf>[0]) => replica.knownOf(ended),
          };
          const sign = (bytes: Uint8Array): Uint8Array => this.#login().keys.sign(bytes);
          const ending = { by: session.id, reason, sign };
          const record = createRevocation(roster, { subject: 'member', id }, ending);
          this.node.addRecord(record, (error) => (error === undefined ? resolve() : reject(error)));
        }),
      plugin: () => ({ accept: () => Promise.resolve(true) }) as never,
    };
    this.#operations = [
      ...applyOperations,
      ...envOperations,
      ...historyOperations,
      ...hostOperations(tools as HostTools),
      ...leaseOperations,
      forceActiveOperation(tools as HostTools),
      ...roleOperations,
      ...serviceOperations,
      ...storageOperations(tools as HostTools),
    ];
  }

  get node() {
    return this.world.node(0).node;
  }

  #login(): KitSession {
    const session = this.world.node(0).session();
    if (session === null) throw new Error('no operator is logged in');
    return session;
  }

  /** Advances time until all changes have reached every host and nothing moves anymore. */
  settle(forMs: number): void {
    this.world.run({ forMs });
    const { storage } = this.node.envView();
    for (const index of this.world.up()) {
      const { node } = this.world.node(index);
      const reported = node.fact(hostTopic, node.self.node)?.value;
      if (reported !== undefined) node.publishFact(hostTopic, { ...reported!, plansData: true });
      const docs = storage.get('docs');
      if (docs === undefined) continue;
      const runs = this.world.engines[index]?.running().includes('wiki-0') === true;
      const newest = Math.max(0, ...this.#uses.values());
      if (runs && (this.#uses.get(index) ?? 0) < Math.max(1, newest))
        this.#uses.set(index, newest + 1);
      const use = this.#uses.get(index) ?? 0;
      node.publishFact<unknown>(storageTopic, factOf({ name: 'docs', id: docs.id }, use));
    }
    this.world.run({ forMs: 500 });
  }

  async run(name: string, params: object): Promise<Outcome> {
    const { node } = this;
    const { session } = this.#login();
    const remote: RunOptions['remote'] = () => Promise.resolve({ hasFiles: false, full: [] });
    const outcome: { now: Outcome | null } = { now: null };
    void runOperation(this.#operations, name, params, { node, session, remote }).then(
      (answer) => (outcome.now = { answer: answer as Answer }),
      (error: unknown) => (outcome.now = { error }),
    );
    for (let turn = 0; turn < 2_000; turn++) {
      if (outcome.now !== null) return outcome.now;
      await yieldToEventLoop();
      this.world.run({ forMs: 1 });
    }
    throw new Error(`${name} did not respond`);
  }

  /** Returns all state that an operation could change. */
  state(): unknown {
    const { node } = this;
    const { documents, roster } = node.replica;
    const heads = documents.names().map((doc) => documents.document(doc).heads());
    return [heads, node.committedPlan()?.pointerHash, roster.members().size];
  }

  /** Returns a host's ID, which unlike its name never changes. */
  hostId(index: number): string {
    return this.world.kitHosts[index]?.host ?? '';
  }
}

type Answer = EditAnswer & Partial<Omit<ApplyAnswer, 'plan'>> & { readonly plan?: unknown };
type Outcome = { readonly answer: Answer } | { readonly error: unknown };

function factOf(storage: Pick<StorageFact['storage'][number], 'name' | 'id'>, use: number) {
  const copy = { epoch: 0, version: 0, lagMs: 0, isInSync: true, bytes: 0, reason: null };
  const state = use > 0 ? ('active' as const) : ('absent' as const);
  return { v: 1, storage: [{ ...storage, ...copy, state, use, hasFiles: use > 0 }] };
}

const ofHost = fc.nat({ max: hostCount - 1 });
const service = fc.constantFrom('site', 'mail', 'agent', 'lone', 'wiki', 'shop', 'none');
const role = fc.constantFrom('web', 'db', 'spare');
const flag = fc.boolean();

function request(name: string, params: Readonly<Record<string, fc.Arbitrary<unknown>>>) {
  return fc.record(params).map((given): OperatorRequest => ({ name, params: given }));
}

const host = ofHost.map((index) => ({ index }));
const hosts = fc.uniqueArray(ofHost, { minLength: 1, maxLength: 3 }).map((all) => ({ all }));
const pair = fc.constantFrom('zone=a', 'zone=b', 'zone=', 'rack=4');

const requests: fc.Arbitrary<OperatorRequest | 'crash' | 'start'> = fc.oneof(
  fc.constantFrom('crash' as const, 'start' as const),
  request('service/scale', {
    service,
    count: fc.nat({ max: 6 }),
    noPlan: fc.constantFrom(false, false, true),
  }),
  request('service/start', { service }),
  request('service/stop', { service }),
  request('service/restart', { service }),
  request('host/set', { host, pairs: fc.array(pair, { maxLength: 2 }) }),
  request('host/set', { host, frozen: fc.constantFrom('on', 'off') }),
  request('host/rename', { host, name: fc.constantFrom('h1', 'h2', 'alpha', 'beta') }),
  request('host/drain', { host, partly: flag }),
  request('host/undrain', { host }),
  request('host/remove', { host, force: flag }),
  request('role/add', { hosts, roles: fc.array(role, { minLength: 1, maxLength: 2 }) }),
  request('role/rm', { hosts, roles: fc.array(role, { minLength: 1, maxLength: 2 }) }),
  request('role/create', { role, isDedicated: flag }),
  request('role/delete', { role }),
  request('env/set', { key: fc.constant('frozen'), value: fc.constantFrom('on', 'off') }),
  request('env/set', {
    key: fc.constant('voters'),
    value: fc.constantFrom('auto', 'h1', 'h1 h3 h4'),
  }),
  request('lease/freeze', { name: fc.constantFrom('lone', 'goods') }),
  request('lease/unfreeze', { name: fc.constantFrom('lone', 'goods') }),
  request('history/undo', { hash: fc.nat({ max: 5 }).map((newest) => ({ newest })) }),
  request('storage/begin', { name: fc.constantFrom('docs', 'goods'), on: host }),
  fc
    .record({
      image: fc.constantFrom('site:1', 'site:2'),
      count: fc.integer({ min: 1, max: 4 }),
      more: fc.constantFrom(
        '',
        "  extra: { role: web, image: 'extra:1' }",
        "  extra: { role: db, image: 'extra:1', ports: [{ name: x, container: 1 }] }",
      ),
      prune: flag,
      overwrite: flag,
    })
    .map(({ image, count, more, ...flags }) => ({
      name: 'desired/apply',
      params: { text: file(image, count, more), source: 'site.yaml', ...flags },
    })),
);

const beginning: readonly OperatorRequest[] = [
  { name: 'env/set', params: { key: 'level', value: String(knownLevel) } },
  { name: 'role/add', params: { hosts: { all: [0, 1, 2] }, roles: ['db'] } },
  { name: 'role/rm', params: { hosts: { all: [0] }, roles: ['web'] } },
  { name: 'desired/apply', params: { text: file('site:1', 2, ''), source: 'site.yaml' } },
];

/** Converts generated parameters to the form that an operator would pass. */
function paramsOf(cluster: Cluster, { params }: OperatorRequest): object {
  const named = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if ('index' in value) return cluster.hostId(value.index as number);
    if ('newest' in value) return cluster.node.past.edits()[value.newest as number]?.hash;
    return 'all' in value ? (value.all as number[]).map((index) => cluster.hostId(index)) : value;
  };
  return Object.fromEntries(Object.entries(params).map(([key, value]) => [key, named(value)]));
}

async function check(cluster: Cluster, one: OperatorRequest): Promise<void> {
  const params = paramsOf(cluster, one);
  const { node } = cluster;
  const before = cluster.state();
  const pointer = node.committedPlan()?.pointerHash;
  const seen = await cluster.run(one.name, { ...params, dryRun: true });
  expect(cluster.state()).toEqual(before);
  const done = await cluster.run(one.name, params);
  // A dry run of undo lists what cannot be reverted and why, whereas the real undo fails.
  if (one.name === 'history/undo' && 'answer' in seen && seen.answer.changed === 0) return;
  if ('error' in seen || 'error' in done) {
    expect(describeOutcome(seen)).toEqual(describeOutcome(done));
    expect(cluster.state()).toEqual(before);
    return;
  }
  const [a, b] = [seen.answer, done.answer];
  expect(a).toMatchObject({ hash: null, dryRun: true });
  expect([a.changed, a.warnings]).toEqual([b.changed, b.warnings]);
  const planOf = ({ plan, planned }: Answer) => (one.name === 'desired/apply' ? plan : planned);
  expect(planOf(a)).toEqual(planOf(b));
  const now = node.committedPlan();
  if (now?.pointerHash !== pointer)
    expect(planOf(a)).toHaveProperty('inputHash', now?.plan.inputHash);
}

function describeOutcome(outcome: Outcome): unknown {
  if ('answer' in outcome) return 'it was done';
  const { error } = outcome;
  return error instanceof ClusterError ? [error.code, error.message] : error;
}

/** Creates a cluster with running services. */
async function createRunningCluster(seed: number): Promise<Cluster> {
  const cluster = new Cluster(seed);
  cluster.world.converge({ withinMs: 10_000 });
  cluster.settle(1_000);
  for (const one of beginning) await check(cluster, one);
  expect(cluster.node.committedPlan()?.plan.placements.length).toBeGreaterThan(5);
  return cluster;
}

test('performs exactly the changes that the dry run reported', async () => {
  const runs = testSize({ quick: 6, full: 15, soak: 100 });
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.array(requests, { minLength: 15, maxLength: 25 }),
      async (seed, all) => {
        const cluster = await createRunningCluster(seed);
        for (const one of all) {
          const { world } = cluster;
          if (one === 'crash' && world.up().length > 2) world.crash(world.up().at(-1) ?? 1);
          if (one === 'start')
            for (const index of world.ids.keys()) if (!world.isUp(index)) world.start(index);
          cluster.settle(typeof one === 'string' ? 40_000 : 5_000);
          if (typeof one !== 'string') await check(cluster, one);
        }
      },
    ),
    { numRuns: runs },
  );
}, 600_000);

test('keeps dry runs accurate while hosts with data are removed one by one', async () => {
  const cluster = await createRunningCluster(1);
  cluster.settle(10_000);
  const homes = cluster.node.effectivePlacements();
  const home = homes.find(({ serviceName }) => serviceName === 'mail')?.host;
  const [first = -1, next = -1, ...others] = [1, 2, 3, 4].toSorted(
    (a, b) => Number(cluster.hostId(b) === home) - Number(cluster.hostId(a) === home),
  );
  // This host has data from an earlier run of the service, so the service moves there when its own host is removed.
  cluster.written[next]?.add('mail-0');
  for (const index of [first, ...others, next]) {
    cluster.settle(10_000);
    await check(cluster, { name: 'host/remove', params: { host: { index }, force: true } });
  }
  expect(cluster.node.hosts().map(({ name }) => name)).toEqual(['h1']);
});

test('shows the new rollback target in a dry run as soon as a rollout completes, before the plan records it', async () => {
  const cluster = await createRunningCluster(1);
  const apply = (image: string): OperatorRequest => ({
    name: 'desired/apply',
    params: { text: file(image, 1, ''), source: 'site.yaml' },
  });
  const isOpen = (): boolean =>
    cluster.node.committedPlan()?.inputs.changes?.some(({ isDone }) => isDone !== true) === true;
  cluster.settle(10_000);
  await check(cluster, apply('site:2'));
  let looks = 0;
  const hows = new Set<string | undefined>();
  for (; isOpen() && looks < 100; looks++) {
    const seen = await cluster.run('desired/apply', { ...apply('site:3').params, dryRun: true });
    if ('answer' in seen)
      hows.add((seen.answer as unknown as ApplyAnswer).plan?.services?.[0]?.how);
    cluster.world.run({ forMs: 500 });
  }
  expect([...hows].map((how) => /back to (\S+)/.exec(how ?? '')?.[1])).toEqual([':1', ':2']);
});
