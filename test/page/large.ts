/** A simulated cluster with 100 hosts and 1,000 services in 100 projects, in which instances change their status at a configurable rate. */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { Placement } from '../../crdt/plan.ts';
import type { LightweightHost } from './lightweight-host.ts';
import { PageWorld } from './world.ts';

const hostCount = 100;
const wholeCount = 3;
const projectCount = 100;
const servicesPerProject = 10;
const pollIntervalMs = 500;

export async function largeWorld(changesPerSecond = 2): Promise<PageWorld> {
  const { world, fleet } = await largeCluster();
  fleet.change(changesPerSecond);
  return world;
}

export interface LargeCluster {
  readonly world: PageWorld;
  readonly fleet: Fleet;
}

export async function largeCluster(): Promise<LargeCluster> {
  const startWallMs = Date.now() - 86_400_000;
  const world = await PageWorld.make('large', {
    hostCount,
    wholeCount,
    roles: ['web'],
    startWallMs,
  });
  for (let n = 0; n < projectCount; n++)
    await world.call('desired/apply', {
      text: fileOf(n * servicesPerProject),
      source: `project-${n}`,
      noPush: true,
      noPlan: n < projectCount - 1,
    });
  const fleet = new Fleet(world);
  world.pass(5_000);
  return { world, fleet };
}

function fileOf(first: number): string {
  const services = Object.fromEntries(
    Array.from({ length: servicesPerProject }, (_, i) => first + i).map((i) => [
      `service-${String(i).padStart(4, '0')}`,
      {
        role: 'web',
        image: `demo/service-${i}:1.${i % 7}`,
        count: { perRole: 1 + (i % 2) },
        ports: [{ name: 'http', container: 8080 }],
        health: { http: { port: 'http', path: '/' } },
        resources: { memory: '64MiB' },
      },
    ]),
  );
  return JSON.stringify({ apiVersion: 'trellis/v1', services });
}

/** Simulates the instances that the plan places on the lightweight hosts. */
export class Fleet {
  readonly #world: PageWorld;
  readonly #unhealthy = new Set<string>();
  #placements: readonly Placement[] = [];
  #sinceMs = 0;

  constructor(world: PageWorld) {
    this.#world = world;
    this.#follow();
  }

  /** Toggles the health of this many instances per second. */
  change(perSecond: number): void {
    if (perSecond === 0) return;
    this.#world.sim.scheduler.after(1_000 / perSecond, () => {
      this.changeOne();
      this.change(perSecond);
    });
  }

  /** Toggles the health of a random instance and returns the name of its service. */
  changeOne(): string {
    const placed = this.#placements.filter(({ host }) => this.#hostOf(host) !== undefined);
    const one = placed[this.#world.sim.random.index(placed.length)];
    if (one === undefined) throw new Error('distant hosts run something');
    const name = `${one.serviceName}-${one.slot}`;
    if (!this.#unhealthy.delete(name)) this.#unhealthy.add(name);
    this.#publish(this.#hostOf(one.host));
    return one.serviceName;
  }

  #follow(): void {
    const now = this.#world.host(0).node.effectivePlacements();
    if (JSON.stringify(now) !== JSON.stringify(this.#placements)) {
      this.#placements = now;
      this.#sinceMs = this.#world.clock.wallMs();
      for (const host of this.#world.distant) this.#publish(host);
    }
    this.#world.sim.scheduler.after(pollIntervalMs, () => this.#follow());
  }

  #hostOf(id: string): LightweightHost | undefined {
    return this.#world.distant.find(({ host }) => host.host === id);
  }

  #publish(host: LightweightHost | undefined): void {
    if (host === undefined) return;
    const own = this.#placements.filter((one) => one.host === host.host.host);
    host.say(
      own.map((one) => this.#factOf(one)),
      this.#world.clock.wallMs(),
    );
  }

  #factOf({ service, serviceName, slot }: Placement): InstanceFact {
    const instance = `${serviceName}-${slot}`;
    const isUnhealthy = this.#unhealthy.has(instance);
    return {
      service: serviceName,
      serviceId: service,
      slot,
      instance,
      containerId: `container of ${instance}`,
      address: '172.20.0.2',
      state: 'running',
      health: isUnhealthy ? 'unhealthy' : 'healthy',
      ...(isUnhealthy ? { healthAnswer: '503 for /' } : {}),
      image: 'demo/service:1',
      spec: 'one',
      ports: [{ name: 'http', container: 8080, host: null, number: null }],
      sinceMs: this.#sinceMs,
      restarts: 0,
    };
  }
}
