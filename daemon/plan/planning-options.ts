/** The node, as planning sees it. Every answer is about the present. */
import type { ClusterId, HostId } from '../../crdt/ids.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../crdt/plan.ts';
import type { StorageFiles } from '../../crdt/facts/storage-files.ts';
import type { TurnsFact } from '../../crdt/facts/turns-fact.ts';
import type { Config } from '../config.ts';
import type { Epoch } from '../lease/model.ts';
import type { CommittedPlan, EventEntry, FactEntry } from '../node-api.ts';
import type { Crypto } from '../ports.ts';
import type { DataFile, KeptData } from './kept-data.ts';
import type { PlanningLeases } from './planning-leases.ts';
import type { WallTime } from './windows.ts';

export interface PlanningOptions {
  readonly clusterId: ClusterId;
  readonly config: Config;
  readonly crypto: Crypto;
  readonly self: HostId;
  /** Level of this host, see `crdt/levels.ts`. */
  readonly level: number;
  env(): string;
  envView(): EnvView;
  hosts(): readonly HostView[];
  committed(): CommittedPlan | null;
  isMergePending(): boolean;
  /** This host does not follow a higher plan, which others may. */
  isRefusing(): boolean;
  /** Others plan with a later release, and this host cannot follow all of it. */
  isBehind(): boolean;
  /** Topic 'docker' of all hosts. */
  facts(): readonly FactEntry[];
  /** Any other topic. Absent: nobody says anything. */
  factsOf?(topic: string): readonly FactEntry[];
  /** Hosts that have files of these storages, by what `members` of the environment say. */
  filesOf(storage: readonly Storage[], members: readonly HostView[]): readonly StorageFiles[];
  /** File that remembers which hosts have data of which instances. Absent: there is none. */
  readonly dataFile?: DataFile;
  /** Do all these members plan with data in volumes, which the first release did not know? Absent: yes. */
  isDataKnown?(members: readonly HostView[]): boolean;
  /** Data of instances. Absent: it is read from `dataFile`. */
  readonly kept?: KeptData;
  hasLivePeer(): boolean;
  hasGateway(): boolean;
  readonly leases: PlanningLeases;
  /** Topic 'turns' of all hosts, and that of this one. Absent: every host replaces its instances by itself. */
  readonly turns?: {
    facts(): readonly FactEntry[];
    publish(fact: TurnsFact): void;
    /** Of this daemon on its host; higher than that of any run before. */
    readonly run: number;
  };
  /** Advertised address and API port of another host; null: not known. */
  reach(host: HostId): { readonly address: string; readonly apiPort: number } | null;
  /** `planEpoch`: of the planner's lease. */
  commit(proposal: {
    readonly inputs: PlanInputs;
    readonly plan: Plan;
    readonly planEpoch: Epoch;
  }): void;
  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void;
  /** Whether this host was removed, or has left. */
  isOut(): boolean;
  /** For maintenance windows. Absent: they are always open. */
  wallTime?(): WallTime;
}
