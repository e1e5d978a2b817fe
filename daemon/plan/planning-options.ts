/** The interface through which planning reads the node's current state. */
import type { ClusterId, HostId } from '../../crdt/ids.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../crdt/plan.ts';
import type { StorageFiles } from '../../crdt/facts/storage-files.ts';
import type { TurnsFact } from '../../crdt/facts/rollout-steps-fact.ts';
import type { Config } from '../base/config.ts';
import type { Epoch } from '../lease/model.ts';
import type { CommittedPlan, EventEntry, FactEntry, NodeApi } from '../node-api.ts';
import type { Crypto } from '../base/ports.ts';
import type { DataFile, VolumeData } from './data/volume-data.ts';
import type { PlanningLeases } from './leases/planning-leases.ts';
import type { WallTime } from './schedule/windows.ts';
import type { InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { PluginCalls } from '../base/plugin-calls.ts';
import type { ReplicaReports } from './replicas/replica-reports.ts';
import type { CopyTimers } from './replicas/replica-upkeep.ts';

export interface PlanningOptions {
  readonly clusterId: ClusterId;
  readonly config: Config;
  readonly crypto: Crypto;
  readonly self: HostId;
  /** This host's feature level; see `crdt/levels.ts`. */
  readonly level: number;
  readonly pluginCalls?: PluginCalls;
  env(): string;
  envView(): EnvView;
  hosts(): readonly HostView[];
  committed(): CommittedPlan | null;
  isMergePending(): boolean;
  /** Whether this host has rejected a plan that would supersede its own and that other hosts may be following. */
  isRefusing(): boolean;
  /** Whether other hosts plan with features of a newer release that this host does not fully support. */
  isBehind(): boolean;
  facts(): readonly FactEntry<InstancesFact>[];
  /** Returns the status that each host last published on the given topic. If omitted, there is assumed to be none. */
  readonly factsOf?: NodeApi['facts'];
  readonly factOf?: NodeApi['fact'];
  filesOf(storage: readonly Storage[], members: readonly HostView[]): readonly StorageFiles[];
  /** Reads what the hosts report about their copies of storage. If omitted, every host of a role keeps a copy. */
  replicaReports?(members: readonly HostView[]): ReplicaReports;
  /** The daemon's real tracker, when planning a hypothetical state. */
  readonly copyTimers?: CopyTimers;
  /** The file that records which hosts have volume data for which instances, if there is one. */
  readonly dataFile?: DataFile;
  /**
   * Whether all these hosts run a release whose planner keeps services on the hosts where their volumes have data. The
   * first release did not. Defaults to true.
   */
  isDataKnown?(members: readonly HostView[]): boolean;
  /** Which hosts have volume data for which instances. If omitted, it is read from `dataFile`. */
  readonly kept?: VolumeData;
  hasLivePeer(): boolean;
  hasGateway(): boolean;
  readonly probeMachine?: (host: HostId, onResponse: () => void) => void;
  readonly leases: PlanningLeases;
  /**
   * Reads the rollout status that all hosts publish, and publishes this host's. If omitted, each host replaces its
   * instances without coordination.
   */
  readonly turns?: {
    facts(): readonly FactEntry<TurnsFact>[];
    publish(fact: TurnsFact): void;
    /** The daemon's run number, which increases every time it starts on this host. */
    readonly run: number;
  };
  /** Returns another host's advertised address and API port, or null if they are unknown. */
  reach(host: HostId): { readonly address: string; readonly apiPort: number } | null;
  /**
   * Commits a plan. `planEpoch` is the epoch of the planner lease, which increases whenever another host takes over
   * planning.
   */
  commit(proposal: {
    readonly inputs: PlanInputs;
    readonly plan: Plan;
    readonly planEpoch: Epoch;
  }): void;
  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void;
  /** Whether this host has been removed from the cluster or has left it. */
  isOut(): boolean;
  /** Returns the current time for maintenance windows. If omitted, windows are always open. */
  wallTime?(): WallTime;
}
