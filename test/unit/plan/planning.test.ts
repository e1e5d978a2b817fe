import { buildEnvView } from '../../../crdt/view.ts';
import { MemoryDocument } from '../../property/plan/arbitraries.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import { describe, expect, test } from 'vitest';
import type { ClusterId, Hash, HostId, NodeId, SessionId } from '../../../crdt/ids.ts';
import type {
  InstanceFact,
  VolumeFact,
  InstancesFact,
} from '../../../crdt/facts/instances-fact.ts';
import type { EnvView, HostView, Liveness } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import type { StorageFiles } from '../../../crdt/facts/storage-files.ts';
import { firstLevel, knownLevel } from '../../../crdt/levels.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import type { CommittedPlan, FactEntry } from '../../../daemon/node-api.ts';
import { candidatesOf } from '../../../daemon/plan/leases/candidates.ts';
import { emptyDynamics, type Holder } from '../../../daemon/plan/leases/leases.ts';
import { noLeases } from '../../../daemon/plan/leases/planning-leases.ts';
import { Planning } from '../../../daemon/plan/planning.ts';
import { revisionOf } from '../../../daemon/plan/rollout/revisions.ts';
import { SimCrypto } from '../../sim/sim-crypto.ts';
import { hostId, serviceOf, storageOf } from '../../property/plan/plan-arbitraries.ts';

const ids = [0, 1, 2, 3].map(hostId).toSorted();
const [lowest, second, third] = ids as [HostId, HostId, HostId];
const nodeOf = (id: HostId): NodeId => `${id}${id}` as NodeId;
const perRole = (n: number) => ({ count: { perRole: { min: n, max: n } } });

function hostView(id: HostId, changes: Partial<HostView> = {}): HostView {
  return {
    id,
    node: nodeOf(id),
    name: `h${ids.indexOf(id)}`,
    env: 'prod',
    roles: ['web'],
    meta: {},
    liveness: 'alive',
    isDrained: false,
    capacity: { cpu: 4, memoryBytes: 2 ** 32 },
    address: '10.0.0.1',
    level: knownLevel,
    ...changes,
  };
}

function instance(of: Service, changes: Partial<InstanceFact> = {}): InstanceFact {
  return {
    service: of.name,
    serviceId: of.id,
    slot: '0',
    instance: `${of.name}-0`,
    containerId: 'c',
    address: '172.18.0.2',
    state: 'running',
    health: 'none',
    image: of.image,
    spec: '',
    ports: [],
    sinceMs: 0,
    restarts: 0,
    ...changes,
  };
}

const volumeOf = (name: string): VolumeFact => ({
  name: `trellis-${name}.data`,
  service: name.replace(/-\d+$/, ''),
  instance: name,
  path: '/data',
  isUsed: true,
  hasData: true,
});

class World {
  hosts: HostView[];
  services: readonly Service[];
  autoApply: EnvView['autoApply'] = 'safe';
  committed: CommittedPlan | null = null;
  /** The feature level of the environment. */
  needs: number | undefined = undefined;
  isMergePending = false;
  isRefusing = false;
  isOut = false;
  isDiskFull = false;
  /** The epoch of this host's planner lease, or null if it does not hold the lease. */
  planEpoch: number | null = 3;
  readonly held = new Map<string, number>();
  readonly holders = new Map<string, Holder>();
  storage: readonly Storage[] = [];
  facts: FactEntry[] = [];
  files: readonly StorageFiles[] = [];
  /** The contents of the file in which this host records which volumes contain data. */
  kept: string | null = null;
  /** Whether all hosts support taking volume data into account when planning. */
  isDataKnown = true;
  gatewayChecks = 0;
  readonly commits: { inputs: PlanInputs; plan: Plan; planEpoch: number }[] = [];
  readonly events: string[] = [];
  readonly planning: Planning;

  constructor(services: readonly Service[], self: HostId = lowest, kept: string | null = null) {
    this.services = services;
    this.kept = kept;
    this.hosts = [hostView(lowest), hostView(second)];
    this.planning = new Planning({
      clusterId: 'ab'.repeat(16) as ClusterId,
      config: defaultConfig,
      crypto: new SimCrypto(),
      self,
      level: knownLevel,
      env: () => 'prod',
      envView: () => ({
        ...buildEnvView('prod', new MemoryDocument()),
        services: new Map(this.services.map((one) => [one.name, one])),
        numbers: new Map(this.services.map(({ name }, i) => [`${name}/http`, 20_001 + i])),
        storage: new Map(this.storage.map((one) => [one.name, one])),
        autoApply: this.autoApply,
        ...(this.needs === undefined ? {} : { needs: this.needs }),
      }),
      hosts: () => this.hosts,
      committed: () => this.committed,
      isMergePending: () => this.isMergePending,
      isRefusing: () => this.isRefusing,
      isBehind: () => (this.needs ?? firstLevel) > knownLevel,
      isOut: () => this.isOut,
      facts: () => this.facts as FactEntry<InstancesFact>[],
      filesOf: () => this.files,
      dataFile: {
        read: () => JSON.parse(this.kept ?? '{}').hosts ?? [],
        keep: (text) => void (this.kept = text),
      },
      isDataKnown: () => this.isDataKnown,
      hasLivePeer: () => true,
      hasGateway: () => ++this.gatewayChecks > 0,
      leases: {
        ...noLeases,
        held: () => this.held,
        holders: () => this.holders,
        plannerLease: () => this.planEpoch,
      },
      reach: (host) => ({ address: `10.0.0.${ids.indexOf(host)}`, apiPort: 8443 }),
      commit: (proposal) => {
        this.commits.push(proposal);
        if (this.isDiskFull) return;
        this.commit(proposal.inputs, proposal.plan);
      },
      emit: (event) => this.events.push(event.kind),
    });
    const inputs = this.planning.inputs();
    this.commit(inputs, this.planning.compute(inputs));
  }

  commit(inputs: PlanInputs, plan: Plan): void {
    const pointerHash = `${this.commits.length}`.padStart(64, '0') as Hash;
    const pointer = {
      env: 'prod',
      planEpoch: 0,
      seq: 1,
      inputHash: pointerHash,
      inputBlob: pointerHash,
      blob: pointerHash,
      author: { session: '' as SessionId },
      after: '' as const,
      past: [],
      decided: null,
      heads: {},
    };
    this.committed = { pointer, pointerHash, plan, inputs, isAccepted: true };
  }

  /** Advances past the planner's debounce period, and returns how many plans were committed during it. */
  quiet(fromMs = 0): number {
    const before = this.commits.length;
    for (const atMs of [fromMs, fromMs + 1_999, fromMs + 2_000, fromMs + 10_000])
      this.planning.evaluate(atMs);
    return this.commits.length - before;
  }

  live(id: HostId, liveness: Liveness): void {
    this.hosts = this.hosts.map((host) => (host.id === id ? { ...host, liveness } : host));
  }

  /** Sets a host's container status fact. `written` lists the instances that have written to a volume. */
  report(owner: HostId, instances: readonly unknown[], written: readonly string[] = []): void {
    this.facts = this.facts.filter((fact) => fact.owner !== nodeOf(owner));
    this.facts.push({
      owner: nodeOf(owner),
      topic: 'docker',
      ageMs: 0,
      value: { engine: { state: 'ok' }, instances, volumes: written.map(volumeOf) },
    });
  }

  places(): readonly string[] {
    const { placements = [] } = this.committed?.plan ?? {};
    return placements.map((one) => `${one.serviceName}-${one.slot}@${ids.indexOf(one.host)}`);
  }
}

test.each<[string, Partial<InstanceFact>[], boolean]>([
  ['are ready', [{}, {}], true],
  ['are starting after a reboot', [{ health: 'starting' }, { state: 'created' }], true],
  ['are starting, and one has exited', [{ health: 'starting' }, { state: 'exited' }], true],
  ['keep restarting', [{ health: 'starting', restarts: 3 }], false],
  ['are starting, and one has failed', [{ health: 'starting' }, { state: 'failed' }], false],
  [
    'are starting, and one runs another version',
    [{ health: 'starting' }, { revision: 'older' }],
    false,
  ],
  ['mostly fail their health check', [{}, { health: 'unhealthy' }, { health: 'unhealthy' }], false],
  ['have no image yet', [{ state: 'pulling', containerId: '' }], false],
])(
  'decides whether a first version is a rollback target when its instances %s',
  (_, reported, isKept) => {
    const first = serviceOf(0, { ...perRole(reported.length), image: 'site:1' });
    const world = new World([first]);
    world.needs = knownLevel;
    const revision = revisionOf(first, undefined, (bytes) => new SimCrypto().sha256(bytes));
    world.report(
      second,
      reported.map((how, slot) => instance(first, { revision, slot: String(slot), ...how })),
    );
    world.services = [{ ...first, image: 'site:2' }];
    const { changes = [] } = world.planning.inputs();
    expect(changes.map(({ former }) => former.image)).toEqual(isKept ? ['site:1'] : []);
  },
);

test("passes on a dead host's report that a job finished, as long as the job's spec is unchanged", () => {
  const world = new World([serviceOf(0, { ...perRole(2), restart: 'never' })]);
  const job = () => world.planning.view('10.0.0.1', 0)?.instances[0];
  const [service] = world.services as [Service];
  const lastEnd = { atMs: 1, exitCode: 0, text: 'exit code 0' };
  const say = (endedWork: string): void =>
    world.report(second, [
      instance(service, { instance: job()?.instance ?? '', state: 'exited', lastEnd, endedWork }),
    ]);
  world.planning.evaluate(0);
  expect(job()?.work).toMatch(/^[0-9a-f]{16}$/);
  say(job()?.work ?? '');
  world.live(second, 'dead');
  expect(job()?.endedElsewhere).toEqual(lastEnd);
  say('of another image');
  expect(job()?.endedElsewhere).toBeUndefined();
});

test('prepares a standby whose port is taken on this host only in the plan, and not by the actual lease holder', () => {
  const exclusive: Partial<ServiceSpec> = {
    isExclusive: true,
    ports: [{ name: 'http', container: 80, host: 8080 }],
  };
  const world = new World([serviceOf(0, exclusive), serviceOf(1, exclusive)]);
  const ready = (atMs: number): readonly string[] => {
    world.planning.evaluate(atMs);
    return world.planning.view('10.0.0.1', atMs)?.instances.map(({ service }) => service) ?? [];
  };
  const [planned, ...others] = ready(0);
  expect(others).toEqual([]);
  const { id } = world.services.find(({ name }) => name === planned) as Service;
  world.holders.set(`service/prod/${id}`, { host: second, epoch: 1 });
  expect(ready(1).toSorted()).toEqual(['s0', 's1']);
});

describe('automatic planning', () => {
  test('includes a new host after the debounce period, using the services of the committed plan', () => {
    const everywhere = { count: { perHost: { min: 1, max: 1 } } };
    const world = new World([serviceOf(0, everywhere)]);
    expect(world.quiet()).toBe(0);
    world.services = [serviceOf(0, { ...everywhere, image: 'edited' })];
    world.hosts = [...world.hosts, hostView(third)];
    world.planning.evaluate(20_000);
    expect(world.planning.nextDeadlineMs()).toBe(22_000);
    world.planning.evaluate(21_999);
    expect(world.commits).toHaveLength(0);
    world.planning.evaluate(22_000);
    expect(world.commits).toHaveLength(1);
    expect(world.committed?.inputs.services.map((one) => one.image)).toEqual(['i']);
    expect(world.places()).toHaveLength(3);
    expect(world.quiet(30_000)).toBe(0);
  });

  test('adds instances when a host gains a role, and removes them when it loses the role', () => {
    const everywhere = serviceOf(0, { count: { perHost: { min: 1, max: 1 } } });
    const world = new World([everywhere]);
    world.hosts = [...world.hosts, hostView(third, { roles: [] })];
    expect(world.quiet()).toBe(0);
    world.hosts = world.hosts.map((host) => ({ ...host, roles: ['web'] }));
    expect(world.quiet(20_000)).toBe(1);
    expect(world.places()).toHaveLength(3);
    world.hosts = world.hosts.map((host) => (host.id === second ? { ...host, roles: [] } : host));
    expect(world.quiet(40_000)).toBe(1);
    expect(world.places()).toHaveLength(2);
    expect(world.events).toEqual(['plan.automatic', 'plan.automatic']);
  });

  test('plans a drain even if nothing can move, because a host that drains itself waits for that', () => {
    const world = new World([serviceOf(0, perRole(1))]);
    expect(world.quiet()).toBe(0);
    world.hosts = world.hosts.map((host) => ({ ...host, isDrained: true }));
    expect(world.quiet(20_000)).toBe(1);
    expect(world.committed?.inputs.hosts.every(({ isDrained }) => isDrained)).toBe(true);
    expect(world.quiet(40_000)).toBe(0);
  });

  test('replans for a new host without roles if the active plan is automatic, because that host would reject it', () => {
    const world = new World([serviceOf(0, perRole(2))]);
    const { pointer, ...rest } = world.committed!;
    world.committed = { ...rest, pointer: { ...pointer, author: { host: nodeOf(lowest) } } };
    expect(world.quiet()).toBe(0);
    world.hosts = [...world.hosts, hostView(third, { roles: [] })];
    expect(world.quiet(20_000)).toBe(1);
    expect(world.committed?.inputs.hosts).toHaveLength(3);
  });

  test("does nothing on a host below the environment's feature level", () => {
    const world = new World([serviceOf(0, perRole(2))]);
    world.needs = knownLevel + 1;
    world.hosts = [...world.hosts, hostView(third, { roles: [] })];
    world.hosts = world.hosts.map((host) => ({ ...host, isDrained: host.id === second }));
    expect(world.quiet()).toBe(0);
    world.needs = knownLevel;
    expect(world.quiet(20_000)).toBe(1);
  });

  test('does not assume that a host runs an older release just because it has been offline for a long time', () => {
    const service = { ...serviceOf(0, perRole(2)), needs: knownLevel };
    const world = new World([service]);
    const places = world.places();
    expect(places).toHaveLength(2);
    world.live(second, 'dead');
    world.hosts = world.hosts.map((host) => {
      const { level: _, ...silent } = host;
      return host.id === second ? silent : host;
    });
    expect(world.quiet()).toBe(0);
    expect(world.places()).toEqual(places);
    // A host that reports a low feature level does count as an older release.
    world.hosts = world.hosts.map((host) =>
      host.id === second ? { ...host, level: firstLevel, liveness: 'alive' } : host,
    );
    expect(world.quiet(20_000)).toBe(1);
    expect(world.places()).toEqual(['s0-0@0', 's0-1@0']);
  });

  test('gives a new host a usable plan before it has reported its feature level', () => {
    const world = new World([serviceOf(0, { count: { perHost: { min: 1, max: 1 } } })]);
    const { level: _, ...silent } = hostView(third);
    world.hosts = [...world.hosts, silent];
    expect(world.quiet()).toBe(1);
    world.hosts = world.hosts.map((host) => (host.id === third ? hostView(third) : host));
    expect(world.planning.hosts.areAsHere(world.committed?.inputs.hosts ?? [])).toBe(false);
    expect(world.quiet(20_000)).toBe(1);
    expect(world.planning.hosts.areAsHere(world.committed?.inputs.hosts ?? [])).toBe(true);
    expect(world.quiet(40_000)).toBe(0);
  });

  test('makes a new host a lease candidate even though nothing is placed on it yet', () => {
    const world = new World([serviceOf(0, { isExclusive: true })]);
    world.hosts = [...world.hosts, hostView(third, { roles: [], capacity: null })];
    expect(world.quiet()).toBe(0);
    const isCandidate = (): boolean | undefined =>
      world.planning.leases.inputs()?.hosts.some(({ id }) => id === third);
    expect(isCandidate()).toBe(false);
    world.hosts = world.hosts.map((host) => ({ ...host, roles: ['web'] }));
    expect(world.quiet(20_000)).toBe(1);
    expect(isCandidate()).toBe(true);
    expect(world.places()).toHaveLength(1);
    // Neither learning the host's capacity nor a change in its liveness triggers a new plan.
    const capacity = { cpu: 4, memoryBytes: 2 ** 32 };
    world.hosts = world.hosts.map((host) => ({ ...host, capacity }));
    expect(world.quiet(40_000)).toBe(0);
    world.live(third, 'dead');
    expect(world.quiet(60_000)).toBe(0);
  });

  test('moves instances off a drained host, and restarts the debounce period on each change', () => {
    const world = new World([serviceOf(0, { ...perRole(2), relocatable: 'yes' })]);
    world.hosts = world.hosts.map((host) => ({ ...host, isDrained: host.id === second }));
    world.planning.evaluate(0);
    world.hosts = world.hosts.map((host) => ({ ...host, meta: { rack: 'b' } }));
    world.planning.evaluate(1_900);
    world.planning.evaluate(3_800);
    expect(world.commits).toHaveLength(0);
    world.planning.evaluate(3_900);
    expect(world.commits).toHaveLength(1);
    expect(new Set(world.committed?.plan.placements.map((one) => one.host))).toEqual(
      new Set([lowest]),
    );
  });

  test('spreads `relocatable: yes` services onto a host five minutes after it joined', () => {
    const spread = perRole(3);
    const services = [serviceOf(0, { ...spread, relocatable: 'yes' }), serviceOf(1, spread)];
    const world = new World(services);
    const run = (): void => {
      for (const host of world.hosts)
        world.report(
          host.id,
          (world.committed?.plan.placements ?? []).flatMap(({ service, slot, host: home }) => {
            const of = services.find(({ id }) => id === service);
            return home === host.id && of !== undefined
              ? [instance(of, { slot, instance: `${of.name}-${slot}` })]
              : [];
          }),
        );
    };
    const spreadOf = (name: string): number =>
      new Set(world.places().flatMap((place) => (place.startsWith(name) ? place.slice(-1) : [])))
        .size;
    run();
    expect(world.quiet()).toBe(0);
    world.hosts = [...world.hosts, hostView(third)];
    expect(world.quiet(20_000)).toBe(0);
    expect(world.quiet(309_000)).toBe(0);
    expect(world.planning.nextDeadlineMs()).toBe(320_000);
    expect(world.quiet(320_000)).toBe(1);
    expect([spreadOf('s0'), spreadOf('s1')]).toEqual([3, 2]);
    run();
    expect(world.quiet(1_000_000)).toBe(0);
  });

  test('retries a failed commit after one minute', () => {
    const world = new World([serviceOf(0, { count: { perHost: { min: 1, max: 1 } } })]);
    world.hosts = [...world.hosts, hostView(third)];
    world.isDiskFull = true;
    expect(world.quiet()).toBe(1);
    expect(world.planning.nextDeadlineMs()).toBe(62_000);
    world.isDiskFull = false;
    world.planning.evaluate(61_999);
    expect(world.places()).toHaveLength(2);
    world.planning.evaluate(62_000);
    expect(world.places()).toHaveLength(3);
    expect(world.quiet(70_000)).toBe(0);
  });

  test('commits no plan for liveness changes, which failover handles', () => {
    const world = new World([serviceOf(0, perRole(4))]);
    for (const [at, liveness] of (['suspect', 'dead', 'alive'] as const).entries()) {
      world.live(second, liveness);
      expect(world.quiet(20_000 * (at + 1))).toBe(0);
    }
  });

  test('commits only on the holder of the planner lease, with its epoch', () => {
    const other = new World([serviceOf(0, { count: { perHost: { min: 1, max: 1 } } })], second);
    other.hosts = [...other.hosts, hostView(third)];
    other.planEpoch = null;
    expect(other.quiet()).toBe(0);
    other.live(lowest, 'dead');
    expect(other.quiet(20_000)).toBe(0);
    other.planEpoch = 7;
    expect(other.quiet(40_000)).toBe(1);
    expect(other.commits[0]?.planEpoch).toBe(7);
    other.planEpoch = null;
    other.hosts = [...other.hosts, hostView(ids[3] as HostId)];
    expect(other.quiet(60_000)).toBe(0);
    // A host that rejects the active plan is the only one that knows of the split, so it plans without the planner
    // lease.
    other.isRefusing = true;
    expect(other.quiet(80_000)).toBe(1);
    expect(other.commits[1]?.planEpoch).toBe(0);
  });

  test('plans the merged document after concurrent edits, even if placements stay the same', () => {
    const world = new World([serviceOf(0, perRole(1))]);
    world.services = [serviceOf(0, perRole(1)), serviceOf(1, perRole(1))];
    expect(world.quiet()).toBe(0);
    world.isMergePending = true;
    expect(world.quiet(20_000)).toBeGreaterThanOrEqual(1);
    expect(world.committed?.inputs.services.map((one) => one.name)).toEqual(['s0', 's1']);
  });

  test('omits rollout records only if a plan with them has not resolved the dispute', () => {
    const world = new World([serviceOf(0, perRole(1))]);
    world.needs = knownLevel;
    const service = world.services[0]!;
    const change = { service: service.id, number: 1, former: service, formerImage: null };
    const { inputs, plan } = world.committed!;
    world.commit({ ...inputs, changes: [change] }, plan);
    world.isMergePending = true;
    world.quiet();
    expect(world.commits.at(-1)?.inputs.changes).toEqual([change]);
    world.isRefusing = true;
    const first = world.commits.length;
    world.quiet(20_000);
    expect(world.commits[first]?.inputs.changes).toEqual([change]);
    expect(world.commits.at(-1)?.inputs.changes).toBeUndefined();
  });

  test('commits nothing with autoApply off, or before the first plan exists', () => {
    const world = new World([serviceOf(0, { count: { perHost: { min: 1, max: 1 } } })]);
    world.hosts = [...world.hosts, hostView(third)];
    world.autoApply = 'off';
    world.isMergePending = true;
    expect(world.quiet()).toBe(0);
    world.autoApply = 'safe';
    world.committed = null;
    expect(world.quiet(20_000)).toBe(0);
    expect(world.planning.view('10.0.0.1', 0)).toBeNull();
  });
});

describe('instances that move', () => {
  test('keep running until their replacement is ready, however long that takes, and then drain', () => {
    const site = serviceOf(0, perRole(1));
    const world = new World([site]);
    const plan = world.committed?.plan as Plan;
    const moved = { ...plan, placements: plan.placements.map((one) => ({ ...one, host: second })) };
    world.commit(world.committed?.inputs as PlanInputs, moved);
    world.report(lowest, [instance(site)]);
    world.planning.evaluate(0);
    const view = (atMs: number) => world.planning.view('10.0.0.1', atMs);
    expect(view(0)).toMatchObject({ keep: ['s0-0'] });
    world.report(second, [instance(site, { health: 'starting' })]);
    for (const atMs of [1_000, 600_000]) {
      expect(view(atMs)?.keep).toEqual(['s0-0']);
      expect(view(atMs)?.leaving).toBeUndefined();
    }
    world.report(second, [instance(site, { health: 'healthy' })]);
    expect(view(601_000)).toMatchObject({
      keep: ['s0-0'],
      leaving: [{ instance: 's0-0', drainMs: 30_000 }],
    });
  });

  test('keep running when the move is canceled, even before the new plan is evaluated', () => {
    const site = serviceOf(0, perRole(1));
    const world = new World([site]);
    const { plan, inputs } = world.committed!;
    const on = (host: HostId) => ({ ...plan, placements: [{ ...plan.placements[0]!, host }] });
    world.commit(inputs, on(second));
    world.report(lowest, [instance(site)]);
    world.planning.evaluate(0);
    world.commit(inputs, on(lowest));
    expect(world.planning.view('10.0.0.1', 1)?.keep).toEqual(['s0-0']);
    world.planning.evaluate(1);
    expect(world.planning.view('10.0.0.1', 1)?.instances).toMatchObject([{ instance: 's0-0' }]);
  });
});

test('a service waits for the dead host that has its files, unless the storage is shared', () => {
  const db = serviceOf(0, { ...perRole(1), follows: 'd0' });
  for (const isShared of [false, true]) {
    const world = new World([db]);
    const storage = storageOf(0, { isExclusive: false });
    world.storage = [isShared ? { ...storage, isShared } : storage];
    const inputs = world.planning.inputs();
    const plan = world.planning.compute(inputs);
    const placements = plan.placements.map((one) => ({ ...one, host: second }));
    world.commit(inputs, { ...plan, placements });
    world.planning.evaluate(0);
    world.live(second, 'dead');
    for (let atMs = 1_000; atMs < 60_000; atMs += 1_000) world.planning.evaluate(atMs);
    expect(world.planning.own()).toHaveLength(isShared ? 1 : 0);
  }
});

describe('a service that has written to a volume declared by its image', () => {
  const db = serviceOf(0, { ...perRole(1), relocatable: 'yes' });
  /** Creates a cluster whose plan places the service on the host `second`. */
  const begun = (self: HostId = lowest, kept: string | null = null): World => {
    const world = new World([db], self, kept);
    const { inputs, plan } = world.committed as CommittedPlan;
    world.commit(inputs, {
      ...plan,
      placements: plan.placements.map((one) => ({ ...one, host: second })),
    });
    world.planning.evaluate(0);
    return world;
  };
  const pass = (world: World, fromMs: number): void => {
    for (let atMs = fromMs; atMs < fromMs + 60_000; atMs += 1_000) world.planning.evaluate(atMs);
  };

  test('waits for its dead host, even after a daemon restart, unless the volume is empty', () => {
    for (const written of [['s0-0'], []]) {
      const world = begun();
      world.report(second, [instance(db)], written);
      world.planning.evaluate(500);
      world.live(second, 'dead');
      pass(world, 1_000);
      expect(world.planning.own()).toHaveLength(1 - written.length);
      const later = begun(lowest, world.kept);
      later.live(second, 'dead');
      pass(later, 1_000);
      expect(later.planning.own()).toHaveLength(1 - written.length);
      // Removing the host also drops the record of its data.
      later.live(second, 'left');
      later.planning.evaluate(70_000);
      expect(later.planning.kept.isEmpty).toBe(true);
    }
  });

  test('stays on the host where it wrote data after a failover, even when its planned host returns', () => {
    for (const written of [['s0-0'], []]) {
      const [failoverHost, home] = [begun(lowest), begun(second)];
      failoverHost.live(second, 'dead');
      pass(failoverHost, 1_000);
      expect(failoverHost.planning.own()).toHaveLength(1);
      for (const world of [failoverHost, home]) {
        world.live(second, 'alive');
        world.report(lowest, [instance(db)], written);
        world.report(second, [instance(db)]);
        pass(world, 100_000);
      }
      expect(failoverHost.planning.own()).toHaveLength(written.length);
      expect(home.planning.own()).toHaveLength(1 - written.length);
    }
  });

  test('stays where it runs, even if an earlier instance left data on another host', () => {
    for (const liveness of ['alive', 'dead'] as const) {
      const world = begun(second);
      world.report(second, [instance(db)]);
      world.report(lowest, [], ['s0-0']);
      world.planning.evaluate(500);
      world.live(lowest, liveness);
      pass(world, 1_000);
      expect(world.planning.own()).toHaveLength(1);
      expect(world.planning.compute(world.planning.inputs()).placements).toMatchObject([
        { host: second },
      ]);
    }
  });

  test('stays on a drained host, with a warning in every plan', () => {
    const world = begun();
    world.report(second, [instance(db)], ['s0-0']);
    const warnings = (): readonly string[] =>
      world.planning.compute(world.planning.inputs()).warnings;
    world.planning.evaluate(500);
    expect(warnings()).toContain(
      's0: only h1 has the files (/data, a volume declared by its image); no other host can take over if it fails',
    );
    world.hosts = world.hosts.map((host) => ({ ...host, isDrained: host.id === second }));
    expect(warnings()).toContain(
      's0 stays on h1 although the host is drained: its data is on that host (/data, a volume declared by its image)',
    );
    world.quiet(1_000);
    expect(world.places()).toEqual(['s0-0@1']);
    // Volume data is omitted from the inputs, because hosts of the first release would reject such a plan and replace
    // it.
    world.isDataKnown = false;
    expect(world.planning.inputs().files).toBeUndefined();
  });
});

describe('an exclusive service in the plan', () => {
  const lease = `service/prod/${serviceOf(0, {}).id}`;
  const db = (more: Partial<ServiceSpec> = {}) => serviceOf(0, { isExclusive: true, ...more });
  const states = (world: World) =>
    world.planning
      .view('10.0.0.9', 0)
      ?.instances.map(({ instance, exclusive }) => [instance, exclusive?.epoch ?? null]);

  test('is prepared on every candidate, and runs on the lease holder', () => {
    for (const self of [lowest, second]) {
      const world = new World([db()], self);
      expect(world.places()).toHaveLength(1);
      world.planning.evaluate(0);
      expect(states(world)).toEqual([['s0-0', null]]);
      world.holders.set(lease, { host: self, epoch: 4 });
      expect(states(world)).toEqual([['s0-0', null]]);
      world.held.set(lease, 4);
      expect(states(world)).toEqual([['s0-0', 4]]);
    }
  });

  test('does not fail over without its lease, and its effective placement is the lease holder', () => {
    const world = new World([db()], second);
    const home = world.planning.effective()[0]?.host;
    const elsewhere = home === lowest ? second : lowest;
    world.live(lowest, 'dead');
    for (const at of [0, 10_000, 600_000]) world.planning.evaluate(at);
    expect(world.planning.own().map(({ host }) => host)).toEqual([second]);
    expect(states(world)).toEqual([['s0-0', null]]);
    expect(world.events).toEqual([]);
    world.report(second, [instance(db())]);
    expect(world.planning.effective()[0]?.host).toBe(home);
    world.holders.set(lease, { host: elsewhere, epoch: 2 });
    expect(world.planning.effective()[0]?.host).toBe(elsewhere);
    expect(world.planning.departing(0).keep).toEqual([]);
  });

  test('stays prepared on a host that lost the role only while that host holds the lease', () => {
    const world = new World([db()], second);
    world.hosts = [hostView(lowest), hostView(second, { roles: [] })];
    const inputs = world.planning.inputs();
    world.commit(inputs, world.planning.compute(inputs));
    world.planning.evaluate(0);
    expect(world.planning.own()).toEqual([]);
    world.held.set(lease, 1);
    expect(world.planning.evaluate(1)).toBe(true);
    expect(world.planning.own()).toHaveLength(1);
  });

  test('has its storage on all candidates, along with the current holder', () => {
    const world = new World([db({ follows: 'd0' })], second);
    world.storage = [storageOf(0), storageOf(1, { role: 'other' })];
    const inputs = world.planning.inputs();
    world.commit(inputs, world.planning.compute(inputs));
    world.planning.evaluate(0);
    const name = `storage/prod/${storageOf(0).id}`;
    world.holders.set(name, { host: lowest, epoch: 3 });
    const view = () => world.planning.view('10.0.0.9', 0);
    expect(view()?.storage).toMatchObject([
      {
        id: storageOf(0).id,
        name: 'd0',
        driver: 'local',
        path: '/srv/d0',
        lease: name,
        epoch: null,
        active: { host: lowest, address: '10.0.0.0', apiPort: 8443, epoch: 3 },
      },
    ]);
    world.held.set(name, 4);
    expect(view()?.storage?.[0]).toMatchObject({ epoch: 4, active: null });
    expect(view()?.instances[0]).toMatchObject({
      isEnabled: true,
      exclusive: { lease: name, epoch: 4 },
      mounts: [{ source: '/srv/d0', target: '/srv/d0', isReadOnly: false }],
    });
  });

  describe('storage on a host that cannot acquire it now', () => {
    const name = `storage/prod/${storageOf(0).id}`;
    /** Creates a cluster in which the local host differs from the storage's holder only by `changes`. */
    const worldOf = (services: readonly Service[], changes: Partial<HostView>): World => {
      const world = new World(services, second);
      world.storage = [storageOf(0)];
      world.hosts = [hostView(lowest), hostView(second, changes)];
      const inputs = world.planning.inputs();
      world.commit(inputs, world.planning.compute(inputs));
      world.holders.set(name, { host: lowest, epoch: 3 });
      return world;
    };
    const follower = db({ follows: 'd0', resources: { memoryBytes: 2 ** 30 } });

    test('is still replicated to a drained host, but no standby is prepared there', () => {
      const world = worldOf([follower], { isDrained: true });
      world.planning.evaluate(0);
      const view = world.planning.view('10.0.0.9', 0);
      expect(view?.storage).toMatchObject([{ name: 'd0', lease: null, active: { host: lowest } }]);
      expect(view?.instances).toEqual([]);
      const inputs = world.planning.leases.inputs();
      if (inputs === null) throw new Error('nothing was committed');
      expect(candidatesOf(storageOf(0), inputs, emptyDynamics).hosts).toEqual([lowest]);
    });

    test('gets its lease only once the services that follow it are prepared', () => {
      const world = worldOf([follower], {});
      const view = () => world.planning.view('10.0.0.9', 0);
      expect([view()?.storage?.[0]?.lease, view()?.instances.length]).toEqual([null, 0]);
      world.planning.evaluate(1);
      expect([view()?.storage?.[0]?.lease, view()?.instances.length]).toEqual([name, 1]);
    });

    test('gets no lease on a drained host, even if no service follows it', () => {
      const leases = [{ isDrained: false }, { isDrained: true }].map(
        (changes) => worldOf([], changes).planning.view('10.0.0.9', 0)?.storage?.[0]?.lease,
      );
      expect(leases).toEqual([name, null]);
    });

    test.each<[string, Partial<HostView>, Partial<ServiceSpec>]>([
      ['lacks the role', { roles: [] }, {}],
      [
        'is too small',
        { capacity: { cpu: 4, memoryBytes: 2 ** 20 } },
        { resources: { memoryBytes: 2 ** 30 } },
      ],
      [
        'is excluded by the placement policy',
        {},
        { placement: { policy: 'pinned', where: {}, hosts: ['h0'] } },
      ],
    ])('is absent from a host that %s', (_, changes, more) => {
      const world = worldOf([db({ follows: 'd0', ...more })], changes);
      expect(world.planning.view('10.0.0.9', 0)?.storage).toBeUndefined();
    });
  });

  test('gets its candidates from the committed plan and the current liveness of hosts', () => {
    const world = new World([db()]);
    world.hosts = [...world.hosts, hostView(third)];
    expect(world.planning.leases.inputs()?.hosts).toHaveLength(2);
    const before = world.planning.leases.inputs();
    expect(world.planning.leases.inputs()).toBe(before);
    world.live(second, 'dead');
    expect(world.planning.leases.inputs()?.hosts.map(({ isAlive }) => isAlive)).toEqual([
      true,
      false,
    ]);
  });

  test('waits for every live host that still has an instance with the previous lease settings', () => {
    const world = new World([db()], second);
    world.planning.evaluate(0);
    world.held.set(lease, 2);
    const heldBackBy = () =>
      world.planning.view('10.0.0.9', 0)?.instances[0]?.exclusive?.heldBackBy ?? null;
    expect(heldBackBy()).toBeNull();
    for (const changes of [
      { lease: null },
      { lease: null, state: 'unknown' },
      { lease: 'storage/prod/1' },
    ] as const) {
      world.report(lowest, [instance(db(), changes)]);
      expect(heldBackBy()).toBe('h0');
      // The host waits neither for its own instance, which it recreates, nor for dead hosts, which send no more
      // reports.
      world.report(second, [instance(db(), changes)]);
      world.live(lowest, 'dead');
      expect(heldBackBy()).toBeNull();
      world.live(lowest, 'suspect');
      expect(heldBackBy()).toBe('h0');
      world.live(lowest, 'alive');
    }
    world.report(lowest, [instance(db(), { lease })]);
    expect(heldBackBy()).toBeNull();
    // A host with an older release reports no lease field, and is not waited for.
    world.report(lowest, [instance(db())]);
    expect(heldBackBy()).toBeNull();
  });

  test("keeps receiving traffic while its host's engine is unreachable, unless other instances are available", () => {
    const ports = [{ name: 'http', container: 80, protocol: 'tcp', expose: 'members' } as const];
    const site = serviceOf(0, { ports, count: { perHost: { min: 1, max: 1 } } });
    const world = new World([site]);
    const port = () => world.planning.view('10.0.0.9', 0)?.routes[0]?.ports[0];
    world.report(lowest, [instance(site, { state: 'unknown' })]);
    expect(port()).toMatchObject({ local: ['172.18.0.2'], inbound: ['172.18.0.2'] });
    world.report(second, [instance(site)]);
    expect(port()).toMatchObject({ local: [], remote: ['10.0.0.1'], inbound: ['172.18.0.2'] });
  });

  test('that is unplaceable does not affect the lease candidates', () => {
    const follower = serviceOf(1, { follows: 'd0', resources: { cpu: 64 } });
    const world = new World([db({ follows: 'd0' })], second);
    world.storage = [storageOf(0)];
    const commit = (): void => {
      const inputs = world.planning.inputs();
      world.commit(inputs, world.planning.compute(inputs));
    };
    commit();
    world.services = [...world.services, follower];
    commit();
    expect(world.places()).toHaveLength(1);
    const inputs = world.planning.leases.inputs();
    if (inputs === null) throw new Error('nothing was committed');
    const { hosts } = candidatesOf(storageOf(0), inputs, emptyDynamics);
    expect(hosts).toHaveLength(2);
    world.planning.evaluate(0);
    expect(states(world)).toEqual([['s0-0', null]]);
  });

  test('keeps its committed storage if that storage is removed while the service still follows it', () => {
    const world = new World([db({ follows: 'd0' })]);
    world.storage = [storageOf(0)];
    const inputs = world.planning.inputs();
    world.commit(inputs, world.planning.compute(inputs));
    world.storage = [];
    expect(world.planning.desired().storage).toEqual([storageOf(0)]);
    world.services = [db({ follows: 'd0', image: 'new' })];
    expect(world.planning.desired().services[0]?.image).toBe('i');
    world.services = [db({ follows: 'gone' })];
    expect(world.planning.desired().services[0]?.follows).toBe('d0');
    world.services = [serviceOf(7, { follows: 'gone' })];
    expect(world.planning.desired()).toMatchObject({ services: [] });
    expect(world.planning.desired()).not.toHaveProperty('storage');
  });

  test('can have its lease frozen without changing the plan', () => {
    const world = new World([db({ lease: { profile: 'wan' } })]);
    const before = world.planning.desired();
    world.services = [db({ lease: { profile: 'wan', isFrozen: true } })];
    expect(world.planning.desired()).toEqual(before);
    world.services = [db({ lease: { isFrozen: true } })];
    expect(world.planning.desired().services[0]).not.toHaveProperty('lease');
  });
});

describe('host reports', () => {
  const site = serviceOf(0, perRole(1));

  test("from a dead host are ignored, and a slot's effective placement is where it actually runs", () => {
    const world = new World([site], third);
    world.hosts = [hostView(lowest), hostView(second), hostView(third)];
    const plan = world.committed?.plan as Plan;
    const placements = plan.placements.map((one) => ({ ...one, host: lowest }));
    world.commit(world.committed?.inputs as PlanInputs, { ...plan, placements });
    world.live(lowest, 'dead');
    world.report(lowest, [instance(site)]);
    expect(world.planning.effective()[0]?.host).toBe(lowest);
    world.report(second, [instance(site)]);
    expect(world.planning.effective()[0]?.host).toBe(second);
  });

  test('of a crash loop do not move an instance off the host that took it over', () => {
    const world = new World([site]);
    world.hosts = [hostView(lowest), hostView(second), hostView(third)];
    const plan = world.committed?.plan as Plan;
    const placements = plan.placements.map((one) => ({ ...one, host: second }));
    world.commit(world.committed?.inputs as PlanInputs, { ...plan, placements });
    world.planning.evaluate(0);
    world.live(second, 'dead');
    const ownAfter = (reason: string, fromMs: number): number => {
      world.report(third, [instance(site, { state: 'failed', reason })]);
      for (let ms = 0; ms < 30_000; ms += 1_000) world.planning.evaluate(fromMs + ms);
      return world.planning.own().length;
    };
    expect(ownAfter('CRASH_LOOP: exit code 1; the container engine is restarting it', 1_000)).toBe(
      0,
    );
    expect(ownAfter('IMAGE_UNAVAILABLE: image x:1 is unavailable', 40_000)).toBe(1);
  });
});

test('a removed host runs nothing, commits nothing and sets no timer', () => {
  const world = new World([serviceOf(0, { role: 'web', ...perRole(2) })]);
  world.planning.evaluate(0);
  expect(world.planning.view('10.0.0.1', 0)?.instances).toHaveLength(1);
  world.hosts = world.hosts.filter(({ id }) => id !== lowest);
  world.isOut = true;
  expect(world.planning.evaluate(1_000)).toBe(true);
  expect(world.planning.evaluate(60_000)).toBe(false);
  expect(world.planning.nextDeadlineMs()).toBe(Number.POSITIVE_INFINITY);
  expect(world.planning.view('10.0.0.1', 60_000)).toMatchObject({
    instances: [],
    routes: [],
    keep: [],
  });
  expect(world.commits).toEqual([]);
});

test('checks the gateway only in an environment of two hosts', () => {
  const checks = [1, 2, 3].map((count) => {
    const node = new World([]);
    node.hosts = ids.slice(0, count).map((id) => hostView(id));
    node.planning.evaluate(0);
    return node.gatewayChecks;
  });
  expect(checks).toEqual([0, 1, 0]);
});
