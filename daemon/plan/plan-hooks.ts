/** The hooks of a plugin's `plan.ts`. They must be pure, because the simulator runs them too. */
import type { HostId } from '../../crdt/ids.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { DesiredView } from '../../plugins/api.ts';
import type { CommittedPlan, FactEntry } from '../node-api.ts';
import type { LiveInstance, HostPath } from './render/render-input.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { PlannedService } from './explain/planned-services.ts';
import type { PluginSettings } from '../../crdt/plugin-schema.ts';
import type { Topic } from '../../crdt/facts/topic.ts';

export interface PlanHooks {
  /** Declares the ports on which the plugin listens, so that the firewall opens them. */
  ports?(inputs: PlanInputs, settings: PluginSettings): readonly Listener[];
  render?(context: RenderContext): Partial<DesiredView>;
  /** Describes the plugin's objects that a plan changes. `before` is null if no plan was ever committed. */
  explain?(
    before: PlanInputs | null,
    after: PlanInputs,
    settings: PluginSettings,
  ): readonly PlannedService[];
  /** Returns why a host should get no new work for now, such as 'has not passed …'. `fact` reads that host's facts. */
  withholds?(
    inputs: PlanInputs,
    host: HostView,
    fact: <Fact>(topic: Topic<Fact>) => Fact | undefined,
  ): string | undefined;
  /** Warns about the problems that a plan introduces. */
  warnings?(
    before: PlanInputs | null,
    after: PlanInputs,
    settings: PluginSettings,
  ): readonly string[];
}

export function definePlanHooks(hooks: PlanHooks): PlanHooks {
  return hooks;
}

/** An object, such as a site, for which a plugin listens on the hosts of a role. */
export interface Listener {
  readonly kind: string;
  readonly name: string;
  readonly role: string;
  /** Hosts that listen whether or not they have the role. */
  readonly hosts?: readonly HostId[];
  readonly ports: readonly number[];
  /** Defaults to TCP. */
  readonly protocol?: 'tcp' | 'udp';
  /** The networks that may connect in addition to the environment's hosts. By default everyone may. */
  readonly allow?: readonly string[] | undefined;
  /** The service port to which the listener forwards connections, as '<service>/<port>'. */
  readonly backend?: string | undefined;
}

export interface RenderContext {
  readonly self: HostId;
  /** The host's desired state, including its instances and routes. */
  readonly view: DesiredView;
  readonly committed: CommittedPlan;
  /** The environment's configuration, for settings that are not part of a plan. */
  readonly document: EnvView;
  /** The current state of all hosts in the cluster. */
  readonly hosts: readonly HostView[];
  readonly live: readonly LiveInstance[];
  readonly listeners: readonly Listener[];
  readonly pathTo: (host: HostView) => HostPath | null;
  facts<Fact>(topic: Topic<Fact>): readonly FactEntry<Fact>[];
}
