/** The environment as those parts of a host's view see it that are about the ways in: its balancer and its firewall. */
import type { HostId } from '../../crdt/ids.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { DesiredView } from '../../plugins/api.ts';
import type { CommittedPlan, FactEntry } from '../node-api.ts';
import type { LiveInstance } from './render-input.ts';

export interface HostSurroundings {
  readonly self: HostId;
  /** With its instances and routes. */
  readonly view: DesiredView;
  readonly committed: CommittedPlan;
  /** For settings that are no part of a plan. */
  readonly document: EnvView;
  /** Of the whole cluster, as they are now. */
  readonly hosts: readonly HostView[];
  readonly live: readonly LiveInstance[];
  facts(topic: string): readonly FactEntry[];
}
