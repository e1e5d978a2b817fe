/**
 * Plans a generated cluster as `propose` does, including canonicalizing, encoding and hashing the inputs, and then
 * replans after one host has changed. Arguments: the number of hosts, services and rounds. Prints CPU times in
 * milliseconds as JSON.
 */
import { directCalls } from '../../daemon/base/plugin-calls.ts';
import { createHash } from 'node:crypto';
import { compareText } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { Hash, HostId, NodeId } from '../../crdt/ids.ts';
import { objectFromLeaves, objectToLeaves } from '../../crdt/kinds/object.ts';
import { knownLevel } from '../../crdt/levels.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Service, ImageEntry } from '../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../crdt/plan.ts';
import { withPartsOf } from '../../crdt/shared-parts.ts';
import { buildEnvView } from '../../crdt/view.ts';
import type { CommittedPlan, FactEntry, NodeApi } from '../../daemon/node-api.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { plan } from '../../daemon/plan/plan.ts';
import { MemoryDocument } from '../property/plan/arbitraries.ts';
import { fewestHosts } from '../property/plan/lower-bound.ts';
import { propose } from '../../daemon/health/plans/proposal.ts';

export interface MeasuredPlans {
  readonly firstMs: readonly number[];
  readonly againMs: readonly number[];
  /**
   * The time to run the planner on inputs received from another host, which every host does to verify a plan before
   * following it.
   */
  readonly judgeMs: readonly number[];
  /** The number of instances that the replans moved. `movedMin` is the number that were on the drained hosts. */
  readonly moved: number;
  readonly movedMin: number;
  readonly heapMegabytes: number;
  /** The number of hosts used with policy `pack`. `usedMin` is the lower bound. */
  readonly used: number;
  readonly usedMin: number;
  readonly unplaceable: number;
}

const gibibyte = 2 ** 30;
/**
 * As in most clusters, most hosts and services share one role. This also gives each service the most hosts to choose
 * from.
 */
const roles = ['web', 'web', 'web', 'web', 'web', 'web', 'web', 'db'];
const [hostCount = 1_000, serviceCount = 10_000, rounds = 5] = process.argv.slice(2).map(Number);

function pick<T>(from: readonly T[], seed: string): T {
  return from[hash32(seed) % from.length] as T;
}

function hostAt(n: number): PlanHost {
  const size = pick([1, 1, 2], `size ${n}`);
  return {
    id: createHash('sha256').update(`h${n}`).digest('hex').slice(0, 32) as HostId,
    name: `h${n}`,
    roles: [roles[n % roles.length] as string],
    meta: { zone: `z${n % 3}` },
    isAlive: true,
    isDrained: false,
    cpu: 8 * size,
    memoryBytes: 16 * size * gibibyte,
    level: knownLevel,
    processors: ['amd64', '386'],
  };
}

function imageAt(n: number): ImageEntry {
  const hash = createHash('sha256').update(`image ${n}`).digest('hex') as Hash;
  return {
    reference: `registry.example/app-${n}:1`,
    manifest: hash,
    imageId: `sha256:${hash}`,
    sizeBytes: 1e8,
    platform: 'linux/amd64',
    ports: ['8080/tcp'],
  };
}

function serviceAt(n: number, policy: 'spread' | 'pack'): Service {
  const leaves = objectToLeaves('service', {
    name: `s${n}`,
    role: pick(roles, `role ${n}`),
    image: `registry.example/app-${n % 200}:1`,
    env: { LOG_LEVEL: 'info', NAME: `s${n}`, REGION: 'eu' },
    ports: [{ name: 'http', container: 8080 }],
    resources: {
      cpu: pick([0.1, 0.25, 0.5, 1, 2], `cpu ${n}`),
      memoryBytes: pick([0.125, 0.25, 0.5, 1, 2, 4], `memory ${n}`) * gibibyte,
    },
    placement: { policy },
  });
  return objectFromLeaves(
    'service',
    (n + 1).toString(16).padStart(16, '0') as Service['id'],
    leaves,
  ) as Service;
}

function inputsWith(policy: 'spread' | 'pack'): PlanInputs {
  const services = Array.from({ length: serviceCount }, (_, n) => serviceAt(n, policy));
  const numbers = services.map(({ name }, n) => [`${name}/http`, 20_000 + n] as const);
  const hosts = Array.from({ length: hostCount }, (_, n) => hostAt(n));
  const images = Array.from({ length: 200 }, (_, n) => imageAt(n)).toSorted((a, b) =>
    compareText(a.reference, b.reference),
  );
  return { v: 1, env: 'prod', roles: [], services, hosts, images, numbers, previous: [] };
}

const view = buildEnvView('prod', new MemoryDocument());

/** Returns a stub with only the parts of a node that `propose` uses. */
function nodeWith(committed: CommittedPlan | null, inputs: PlanInputs): NodeApi {
  const hosts = inputs.hosts.map((host): HostView => ({
    ...host,
    node: host.id as unknown as NodeId,
    env: 'prod',
    liveness: 'alive',
    capacity: host,
    address: null,
  }));
  const instances = new Map<string, object[]>();
  for (const { service, serviceName, slot, host } of committed?.plan.placements ?? []) {
    const own = instances.get(host) ?? [];
    instances.set(host, own);
    const instance = { service: serviceName, serviceId: service, slot, state: 'running' };
    own.push({ ...instance, health: 'healthy', sinceMs: 1, containerId: 'c' });
  }
  const known: Partial<NodeApi> = {
    clusterId: 'c'.repeat(32) as NodeApi['clusterId'],
    env: 'prod',
    pluginCalls: directCalls,
    envView: () => view,
    committedPlan: () => committed,
    leaseHolders: () => new Map(),
    environments: () => ['prod'],
    hosts: () => hosts,
    fact: (_topic, owner) =>
      ({
        owner,
        topic: 'docker',
        value: { instances: instances.get(owner) ?? [], atMs: 1_000 },
        ageMs: 0,
      }) as FactEntry<never>,
  };
  return known as NodeApi;
}

/** Measures CPU time, which depends less on other load than wall time does. */
function timed<T>(work: () => T): { readonly ms: number; readonly result: T } {
  const before = process.cpuUsage();
  const result = work();
  const { user, system } = process.cpuUsage(before);
  return { ms: (user + system) / 1_000, result };
}

/** Simulates a host reading a plan that was committed by itself or by another host. */
function readCommitted(
  { inputs, plan: made }: Pick<CommittedPlan, 'inputs' | 'plan'>,
  before: CommittedPlan | null,
): CommittedPlan {
  const read = structuredClone({ inputs, plan: made });
  return {
    inputs: withPartsOf(read.inputs, before?.inputs),
    plan: withPartsOf(read.plan, before?.plan),
    pointerHash: 'f'.repeat(64) as Hash,
    pointer: {} as CommittedPlan['pointer'],
    isAccepted: true,
  };
}

const firstMs: number[] = [];
const againMs: number[] = [];
const judgeMs: number[] = [];
let [moved, movedMin] = [0, 0];
const inputs = inputsWith('spread');
const first = propose(nodeWith(null, inputs), inputs);
for (let round = 0; round < rounds; round++) {
  const fresh = inputsWith('spread');
  firstMs.push(timed(() => propose(nodeWith(null, fresh), fresh)).ms);
}
let committed = readCommitted(first, null);
for (let round = 0; round <= rounds; round++) {
  const hosts = inputs.hosts.map((host, n) => ({ ...host, isDrained: n === round }));
  const changed = { ...inputs, hosts, previous: committed.plan.placements };
  const node = nodeWith(committed, changed);
  const again = timed(() => propose(node, withPartsOf(changed, committed.inputs)));
  const other = structuredClone(again.result.inputs);
  const verified = timed(() =>
    plan(withPartsOf(other, committed.inputs), (bytes) => systemCrypto.sha256(bytes)),
  );
  moved += again.result.answer.steps.filter(({ effect }) => effect === 'move').length;
  movedMin += changed.previous.filter(({ host }) => host === hosts[round]?.id).length;
  committed = readCommitted(again.result, committed);
  // Skip the first round, because nothing is cached yet and everything has to be encoded.
  if (round === 0) continue;
  againMs.push(again.ms);
  judgeMs.push(verified.ms);
}
const packed = inputsWith('pack');
const { placements } = propose(nodeWith(null, packed), packed).plan;
const found: MeasuredPlans = {
  firstMs,
  againMs,
  judgeMs,
  moved,
  movedMin,
  heapMegabytes: Math.round(process.memoryUsage().heapUsed / 1e6),
  used: new Set(placements.map(({ host }) => host)).size,
  usedMin: fewestHosts(packed),
  unplaceable: first.plan.unplaceable.length,
};
process.stdout.write(`${JSON.stringify(found)}\n`);
