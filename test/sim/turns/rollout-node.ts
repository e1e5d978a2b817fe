/**
 * A minimal node that wraps `Rollouts` with status facts, a plan and a container engine. It simulates rollouts much
 * faster than complete nodes do.
 */
import type { TurnsFact } from '../../../crdt/facts/rollout-steps-fact.ts';
import type { ClusterId, HostId, NodeId } from '../../../crdt/ids.ts';
import type { EnvView, HostView, Liveness } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import type { CommittedPlan, FactEntry } from '../../../daemon/node-api.ts';
import { rolloutsAfter } from '../../../daemon/plan/rollout/rollout-records.ts';
import type { VersionedSpec } from '../../../daemon/plan/rollout/rollout-goals.ts';
import { HostReports } from '../../../daemon/plan/host-reports.ts';
import { noLeases } from '../../../daemon/plan/leases/planning-leases.ts';
import type { PlanningOptions } from '../../../daemon/plan/planning-options.ts';
import { renderDuringRollout } from '../../../daemon/plan/render/render-rollout.ts';
import { Rollouts } from '../../../daemon/plan/rollout/rollouts.ts';
import type { Timer } from '../../../daemon/base/ports.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import type { Engine } from '../sim-engine.ts';
import type { SimNode, SimPorts } from '../world.ts';
import { Gossip, type MessageTable } from './gossip.ts';
import { planOf } from './simple-plan.ts';
import type { InstancesFact } from '../../../crdt/facts/instances-fact.ts';

/** Delay between a change of the desired state and the next reconciliation. */
const reconcileMs = 50;
const broadcastEveryMs = 2_000;
const suspectMs = 3_000;
const deadMs = 6_000;

export interface RolloutNodeOptions {
  readonly ports: SimPorts;
  readonly index: number;
  /** How many times this host's daemon has started, including this time. */
  readonly run: number;
  readonly ids: readonly NodeId[];
  readonly post: MessageTable;
  readonly engine: Engine;
  /** The plan that the previous daemon process stored on disk. */
  readonly plan: CommittedPlan | null;
  readonly envView: EnvView;
  readonly plannerLease: (index: number) => number | null;
  readonly levelOf: (index: number) => number;
  readonly onSaid?: (fact: TurnsFact) => void;
}

export class RolloutNode implements SimNode {
  readonly gossip: Gossip;
  readonly #options: RolloutNodeOptions;
  readonly #hosts: HostReports;
  readonly #rolling: Rollouts;
  readonly #heardMs = new Map<NodeId, number>();
  #timer: Timer | null = null;
  #isDue = false;
  #isReconcileDue = false;
  #published = '';

  constructor(options: RolloutNodeOptions) {
    this.#options = options;
    const { ports, run, post, plan } = options;
    this.gossip = new Gossip({ self: ports.self, run, network: ports.network, post, plan });
    const planning = this.#planningOptions();
    this.#hosts = new HostReports(planning);
    this.#rolling = new Rollouts(planning, this.#hosts);
  }

  start(): void {
    const { ports, engine } = this.#options;
    engine.powerOn();
    engine.listener = () => this.#reconcileSoon(0);
    ports.network.onFrame((from, frame) => {
      this.#heardMs.set(from, ports.clock.monotonicMs());
      if (this.gossip.hear(frame)) this.changed();
    });
    ports.network.onPeer(() => this.changed());
    this.#broadcastPeriodically();
  }

  /** Commits a new plan. `decide` derives its inputs from those of the active plan. */
  commit(decide: (inputs: PlanInputs) => PlanInputs, isByOperator: boolean): void {
    const { plan } = this.gossip;
    const { index, ports } = this.#options;
    if (plan === null) return;
    const decided = decide(plan.inputs);
    const seq = plan.pointer.seq + 1;
    const changes = rolloutsAfter(decided, plan.inputs, {
      sha256: (bytes) => ports.crypto.sha256(bytes),
      number: seq,
      isComingUp: (service, revision) => this.#hosts.isComingUp(service, revision),
      isServing: (service, revision) =>
        this.#hosts.instances().every(({ instance }) => instance.serviceId !== service) ||
        this.#hosts.isServing(service, revision),
    });
    const inputs = isByOperator ? { ...decided, changes } : decided;
    this.gossip.commit(planOf(inputs, { seq, author: index }));
    this.changed();
  }

  changed(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#options.ports.clock.setTimer(0, () => {
      this.#isDue = false;
      this.#evaluate();
    });
  }

  #evaluate(): void {
    const { clock } = this.#options.ports;
    const { plan } = this.gossip;
    if (plan === null) return;
    const nowMs = clock.monotonicMs();
    const look = { nowMs, committed: plan, places: () => plan.plan.placements };
    this.#rolling.evaluate(look);
    const turned = this.#rolling.turned(look);
    if (turned.size > 0)
      this.commit(
        ({ changes = [], ...inputs }) => ({
          ...inputs,
          changes: changes.map((change) => ({ ...change, ...turned.get(change.service) })),
        }),
        false,
      );
    this.#timer?.cancel();
    const waitMs = Math.max(1, this.#rolling.dueMs - nowMs);
    this.#timer = Number.isFinite(waitMs) ? clock.setTimer(waitMs, () => this.#evaluate()) : null;
    this.#reconcileSoon(reconcileMs);
  }

  #broadcastPeriodically(): void {
    this.gossip.tellAll();
    // Reevaluate periodically, because hosts may have died in the meantime.
    this.changed();
    this.#options.ports.clock.setTimer(broadcastEveryMs, () => this.#broadcastPeriodically());
  }

  #reconcileSoon(delayMs: number): void {
    if (this.#isReconcileDue) return;
    this.#isReconcileDue = true;
    this.#options.ports.clock.setTimer(delayMs, () => {
      this.#isReconcileDue = false;
      this.#reconcile();
    });
  }

  #reconcile(): void {
    const { engine } = this.#options;
    const { plan } = this.gossip;
    if (plan !== null) {
      const changing = this.#rolling.changing(plan);
      const self = hostIdOf(this.#options.index);
      const own = plan.plan.placements.filter(({ host }) => host === self);
      const wanted = new Map(own.map((one) => [`${one.serviceName}-${one.slot}`, one]));
      for (const name of engine.names()) if (!wanted.has(name)) engine.remove(name);
      for (const [name, placement] of wanted) {
        const how = changing(placement);
        const render = (description: VersionedSpec): DesiredInstance =>
          describe(name, placement.slot, description);
        if (how !== null) engine.start(name, renderDuringRollout(how, render));
      }
    }
    const fact = JSON.stringify(engine.fact());
    if (fact === this.#published) return;
    this.#published = fact;
    this.gossip.publish('docker', JSON.parse(fact));
    this.changed();
  }

  #planningOptions(): PlanningOptions {
    const { ports, index, run, envView, ids } = this.#options;
    return {
      clusterId: 'ab'.repeat(16) as ClusterId,
      config: defaultConfig,
      crypto: ports.crypto,
      self: hostIdOf(index),
      level: this.#options.levelOf(index),
      env: () => envView.env,
      envView: () => envView,
      hosts: () => ids.map((node, other) => this.#hostView(node, other)),
      committed: () => this.gossip.plan,
      isMergePending: () => false,
      isRefusing: () => false,
      isBehind: () => false,
      isOut: () => false,
      facts: () => this.gossip.facts('docker') as FactEntry<InstancesFact>[],
      filesOf: () => [],
      hasLivePeer: () => true,
      hasGateway: () => true,
      leases: { ...noLeases, plannerLease: () => this.#options.plannerLease(index) },
      turns: {
        facts: () => this.gossip.facts('turns') as FactEntry<TurnsFact>[],
        publish: (fact) => {
          this.#options.onSaid?.(fact);
          this.gossip.publish('turns', fact);
        },
        run,
      },
      reach: () => null,
      commit: () => {},
      emit: () => {},
    };
  }

  #hostView(node: NodeId, index: number): HostView {
    return {
      id: hostIdOf(index),
      node,
      name: `n${index}`,
      env: this.#options.envView.env,
      roles: ['web'],
      meta: {},
      liveness: this.#livenessOf(node),
      isDrained: false,
      capacity: { cpu: 4, memoryBytes: 2 ** 33 },
      address: `10.0.0.${index + 1}`,
      level: this.#options.levelOf(index),
    };
  }

  #livenessOf(node: NodeId): Liveness {
    const { self, clock } = this.#options.ports;
    const silentMs = clock.monotonicMs() - (this.#heardMs.get(node) ?? Number.NEGATIVE_INFINITY);
    if (node === self || silentMs < suspectMs) return 'alive';
    return silentMs < deadMs ? 'suspect' : 'dead';
  }
}

export function hostIdOf(index: number): HostId {
  return String(index + 1).repeat(32) as HostId;
}

function describe(
  instance: string,
  slot: string,
  { service, revision }: VersionedSpec,
): DesiredInstance {
  return {
    service: service.name,
    serviceId: service.id,
    slot,
    instance,
    containerName: instance,
    image: service.image,
    clusterImage: null,
    command: [],
    env: {},
    ports: [],
    resources: {},
    dependsOn: [],
    stopGraceMs: 0,
    isEnabled: true,
    restart: 'unless-stopped',
    spec: revision,
  };
}
