/**
 * The `NodeApi` of an environment that this host is not in. It computes plans when an operator asks, but never evaluates
 * them, and knows the leases only from what that environment's hosts publish.
 */
import type { ClusterId } from '../../../crdt/ids.ts';
import { EnvNode, type NodeParts } from './env-node.ts';
import { reportedLeases } from '../../exclusive/reported-leases.ts';
import type { NodeApi } from '../../node-api.ts';
import { VolumeData } from '../../plan/data/volume-data.ts';
import type { PlanningLeases } from '../../plan/leases/planning-leases.ts';
import type { PlanningOptions } from '../../plan/planning-options.ts';
import { Planning } from '../../plan/planning.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { rolloutStepsTopic } from '../../../crdt/facts/rollout-steps-fact.ts';

export class OtherEnvNode extends EnvNode implements NodeApi {
  readonly env: string;
  readonly clusterId: ClusterId;
  readonly self: NodeApi['self'];
  protected readonly parts: NodeParts;
  protected readonly leases: PlanningLeases = reportedLeases(this);
  readonly #home: NodeApi;
  readonly #planning: Planning;

  constructor(env: string, home: NodeApi, parts: NodeParts, options: PlanningOptions) {
    super();
    this.env = env;
    this.clusterId = home.clusterId;
    this.self = home.self;
    this.parts = parts;
    this.#home = home;
    this.#planning = new Planning({
      ...options,
      ...this.planningSources(),
      kept: new VolumeData(),
      turns: { facts: () => this.facts(rolloutStepsTopic), publish: () => {}, run: 0 },
    });
  }

  protected get planning(): Planning {
    this.#planning.kept.look(this.#planning.hosts.members(), this.facts(instancesTopic));
    return this.#planning;
  }

  at: NodeApi['at'] = (env) => this.#home.at(env);
  exclusion: NodeApi['exclusion'] = () => this.#home.exclusion();
  accessProblems: NodeApi['accessProblems'] = () => this.#home.accessProblems();
  emit: NodeApi['emit'] = (event) =>
    this.#home.emit({ ...event, text: `${event.text} (environment ${this.env})` });
  onChange: NodeApi['onChange'] = (handle) => this.#home.onChange(handle);
  // These are problems of this host, which its own environment reports.
  returned: NodeApi['returned'] = () => [];
  signAsHost: NodeApi['signAsHost'] = (bytes) => this.at(this.homeEnv).signAsHost(bytes);
  damages: NodeApi['damages'] = () => [];
}
