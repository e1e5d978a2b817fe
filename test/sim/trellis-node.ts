/**
 * Runs the real `daemon/member/node/node.ts` on simulated I/O with minimal surroundings: an operator session per process, a
 * container engine, and a reconciler that applies the node's desired state.
 */
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { knownLevel } from '../../crdt/levels.ts';
import { type HostFact, hostTopic } from '../../crdt/facts/host-fact.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { Config } from '../../daemon/base/config.ts';
import type { EditReceipt } from '../../daemon/node-api.ts';
import { TrellisNode } from '../../daemon/member/node/node.ts';
import { plan } from '../../daemon/plan/plan.ts';
import { noLeases, type PlanningLeases } from '../../daemon/plan/leases/planning-leases.ts';
import type { SessionSigner } from '../../daemon/replication/replica-options.ts';
import type { ClusterKit, KitHost, KitSession } from '../cluster-kit.ts';
import type { Engine } from './sim-engine.ts';
import type { SimNode, SimPorts } from './world.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';
import { inventoryTopic } from '../../crdt/facts/inventory-fact.ts';

/** Delay between a change of the desired state and the next reconciliation. */
const reconcileMs = 50;
const recheckMs = 5_000;

const addressOf = (index: number): string => `10.0.${Math.floor(index / 250)}.${(index % 250) + 1}`;

export interface TrellisSimOptions {
  readonly ports: SimPorts;
  readonly config: Config;
  readonly kit: ClusterKit;
  readonly host: KitHost;
  readonly index: number;
  /** How many times this host's daemon has started, including this time. */
  readonly life: number;
  /** The roster records that `init` and `join` would have stored. Read only at the first start. */
  readonly founding: readonly SignedBytes[];
  readonly engine: Engine;
  plannerLease(): number | null;
  /** Optional additional daemon components to run with the node. */
  readonly around?: DaemonComponents;
  /** The feature level of the node's release. Defaults to the current level. */
  readonly level?: number;
}

export interface DaemonComponents {
  /** Signs for logged-in users. The simulation signs for its own sessions. */
  readonly signer: SessionSigner;
  readonly leases: PlanningLeases;
  /** Called once the node is running, to start the rest of the daemon. */
  started(node: TrellisNode): void;
}

export class TrellisSimNode implements SimNode {
  readonly node: TrellisNode;
  readonly #options: TrellisSimOptions;
  readonly #sessions = new Map<string, KitSession>();
  /** The current session of each operator. */
  readonly #current = new Map<string, KitSession>();
  #sessionCount = 0;
  #isReconcileDue = false;

  constructor(options: TrellisSimOptions) {
    this.#options = options;
    const { ports, config, kit, host, life, around, level = knownLevel } = options;
    this.node = new TrellisNode({
      level,
      clusterId: kit.clusterId,
      self: { node: host.node, host: host.host },
      keys: host.keys,
      incarnation: life,
      ports,
      config,
      signer: {
        sign: (id, bytes) => {
          const session = this.#sessions.get(id);
          if (session !== undefined) return session.keys.sign(bytes);
          if (around !== undefined) return around.signer.sign(id, bytes);
          throw new ClusterError('LOGIN_REQUIRED', { action: 'an edit' });
        },
        retire: (id) => {
          if (!this.#sessions.delete(id)) around?.signer.retire(id);
          for (const [operator, { session }] of this.#current)
            if (session.id === id) this.#current.delete(operator);
        },
      },
      hasGateway: () => true,
      leases: around?.leases ?? { ...noLeases, plannerLease: () => options.plannerLease() },
    });
  }

  start(): void {
    const { founding, engine, life, around } = this.#options;
    this.node.start();
    if (life === 1) for (const record of founding) this.node.addRecord(record);
    engine.powerOn();
    engine.listener = () => this.#requestReconcile(0);
    this.#publishHost();
    this.node.onChange(() => this.#requestReconcile(reconcileMs));
    this.#recheck();
    around?.started(this.node);
  }

  stop(): void {
    this.node.stop();
  }

  /** Makes an edit as an operator who is logged in on this host. `done` is never called if the node crashes first. */
  edit(
    puts: readonly LeafPut[],
    done: (result: EditReceipt | ClusterError) => void,
    { doc, operator }: { readonly doc?: string; readonly operator?: string } = {},
  ): void {
    const session = this.session(operator);
    if (session === null) {
      done(new ClusterError('LOGIN_REQUIRED', { action: 'an edit' }));
      return;
    }
    this.node.edit(session.session, doc ?? this.#doc(), { message: 'simulated', puts }, done);
  }

  /**
   * Computes and commits a plan for the current configuration. `adjust` changes the planner inputs, for commands whose
   * effect is not stored in a document.
   */
  apply(
    done: (error: ClusterError | null) => void,
    adjust: (inputs: PlanInputs) => PlanInputs = (inputs) => inputs,
  ): void {
    const session = this.session();
    const inputs = adjust(this.node.planInputs());
    const { crypto } = this.#options.ports;
    const proposal = { inputs, plan: plan(inputs, (bytes) => crypto.sha256(bytes)) };
    this.node.commitPlan(session?.session ?? null, proposal, (result) =>
      done(result instanceof ClusterError ? result : null),
    );
  }

  #doc(): string {
    return `env/${this.node.env}`;
  }

  /** Returns an operator's current session, and creates one if there is none. Defaults to the first operator. */
  session(operator = ''): KitSession | null {
    const current = this.#current.get(operator);
    if (current !== undefined) return current;
    const { kit, host, index, life } = this.#options;
    const session = kit.namedSession(
      host,
      `host ${index} life ${life} number ${++this.#sessionCount}`,
      operator === '' ? {} : { operator: kit.otherOperator(operator) },
    );
    const outcome = this.node.addRecord(session.record);
    if (outcome.kind !== 'added') return null;
    this.#sessions.set(session.session.id, session);
    this.#current.set(operator, session);
    return session;
  }

  /** Forgets an operator's session, so that their next edit uses a new login. */
  leave(operator: string): void {
    this.#current.delete(operator);
  }

  #publishHost(): void {
    const { host, index, ports, life, level = knownLevel } = this.#options;
    const address = addressOf(index);
    const fact: HostFact = {
      v: 1,
      name: host.name,
      version: '0.1.0',
      level,
      addresses: [address],
      advertise: address,
      peerPort: 7440,
      apiPort: 8443,
      isReady: true,
      isLeaving: false,
      isDraining: false,
      bootId: `${index}-${life}`,
      engine: 'ok',
      plan: null,
      isBusy: false,
    };
    this.node.publishFact(hostTopic, fact);
    this.node.publishFact<unknown>(inventoryTopic, {
      cpu: { count: 4 },
      memory: { totalBytes: 2 ** 33 },
    });
    ports.log.debug('sim.started', { life });
  }

  #recheck(): void {
    this.#requestReconcile(0);
    this.#options.ports.clock.setTimer(recheckMs, () => this.#recheck());
  }

  #requestReconcile(delayMs: number): void {
    if (this.#isReconcileDue) return;
    this.#isReconcileDue = true;
    this.#options.ports.clock.setTimer(delayMs, () => {
      this.#isReconcileDue = false;
      this.#reconcile();
    });
  }

  #reconcile(): void {
    const { engine, index } = this.#options;
    const view = this.node.desiredView(addressOf(index));
    if (view !== null) {
      const wanted = new Map(view.instances.map((instance) => [instance.instance, instance]));
      // In the simulation, a draining instance has no connections and is removed immediately.
      const leaving = new Set(view.leaving?.map(({ instance }) => instance));
      const staying = new Set(view.keep.filter((name) => !leaving.has(name)));
      for (const name of engine.names())
        if (!wanted.has(name) && !staying.has(name)) engine.remove(name);
      for (const [name, instance] of wanted) engine.start(name, instance);
    }
    this.node.publishFact(instancesTopic, engine.fact());
  }
}
