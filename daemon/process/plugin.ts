/** The hooks of a plugin's `daemon.ts`: its operations, and the part that changes the host. */
import type {
  Blobs,
  DesiredView,
  Plugin,
  PluginKey,
  RunningPlugin,
  StatePlace,
} from '../../plugins/api.ts';
import type { Leases } from '../exclusive/leases.ts';
import type { Symptom } from '../base/problem.ts';
import type { LocalMember } from '../member/local-member.ts';
import type { Operation, ProjectRule } from '../operations/operation.ts';
import type { HostTools } from '../operations/tools.ts';
import type { Clock, Log } from '../base/ports.ts';
import type { Store } from '../store/open-store.ts';
import type { Paths } from '../base/paths.ts';
import type { MachineControl } from '../member/machine-control.ts';
import type { NodeApi } from '../node-api.ts';
import type { LoadHistory } from '../health/load/load-history.ts';
import type { DoctorAnswer } from '../answers/doctor.ts';
import type { Hash } from '../../crdt/ids.ts';
import type { AskFact } from '../member/current-facts.ts';
import type { Timers } from '../../plugins/timers.ts';

export interface DaemonPlugin {
  /** Implements the commands in the plugin's `commands.ts`. */
  operations?(tools: HostTools): readonly Operation[];
  /** Opens operations, such as 'service/ls', to operators who are limited to projects. */
  readonly projectRules?: Readonly<Record<string, ProjectRule>>;
  /** Returns files and image manifests that the configuration needs, so that they are not garbage-collected. */
  neededBlobs?(node: NodeApi, blobs: Blobs): readonly string[];
  /** Runs before the daemon contacts any other host. */
  beforeStart?(paths: Paths): void;
  /** Runs each time the daemon starts, whether or not this host is in a cluster. */
  onStart?(paths: Paths, log: Log): void;
  /** Runs in place of `host` while this machine is quarantined. Returns a function that stops the work. */
  whileQuarantined?(context: QuarantineContext): () => void;
  /** Creates the part that runs while this host is a cluster member. */
  host?(context: HostContext): HostPart;
}

export function definePlugin(plugin: DaemonPlugin): DaemonPlugin {
  return plugin;
}

export interface HostContext {
  readonly member: LocalMember;
  readonly leases: Leases;
  readonly store: Store;
  /** `verify` checks a stored blob against its hash, and removes it if it is damaged. */
  readonly blobs: Blobs & { verify(hash: Hash): Promise<boolean> };
  readonly machine: MachineControl;
  /** Asks a host for its current status. Use it instead of gossip before you delete data. */
  readonly askFact: AskFact;
  readonly load: LoadHistory;
  readonly runDir: string;
  /** The path of the daemon's own API socket. */
  readonly socket: string;
  /** Path of the hosts file to maintain, or null to leave it unmodified. */
  readonly hostsFile: string | null;
  /** Whether the daemon was started with `--no-tasks`. */
  readonly refusesTasks: boolean;
  /** Returns the cloud-init user data with which a machine joins the cluster. */
  userData(invitation: {
    readonly invite: string;
    readonly code: string;
    readonly expiresAtWallMs: number;
  }): Promise<string>;
  /** Runs the checks of `doctor` whose failures no finding reports. */
  selfTest(): Promise<DoctorAnswer>;
  readonly clock: Clock;
  /** Stopped just before the `background` work of all plugins. */
  readonly timers: Timers;
  /** Returns the place for a plugin's state files. */
  statePlace(plugin: string): Required<StatePlace>;
  readonly log: Log;
  /** Returns another plugin's service, or null while that plugin is not running. */
  find<Service>(key: PluginKey<Service>): Service | null;
  /** Schedules a reconcile of the plugins whose names pass the filter, or of all plugins. */
  requestReconcile(filter?: (plugin: string) => boolean): void;
  /** Whether a freshly started daemon has heard from the other hosts, or has stopped waiting for them. */
  isSynced(): boolean;
  /** Returns the current problems of this host's plugins. */
  faults(): readonly Symptom[];
}

export type QuarantineContext = Pick<HostContext, 'store' | 'machine' | 'clock' | 'timers' | 'log'>;

export interface HostPart {
  readonly plugin: Plugin;
  /** Whether the plugin starts before the Docker plugin, and therefore stops and is purged after it. */
  readonly startsBeforeDocker?: boolean;
  /** The kinds of ports that the plugin opens. It then waits until the firewall has the rules for them. */
  readonly opens?: readonly ('site' | 'fixed' | 'number')[];
  /** Fields of the desired state that only this plugin reads. A change in them reconciles no other plugin. */
  readonly privateFields?: readonly (keyof DesiredView)[];
  /** Fields of the desired state that change often and that the plugin does not read. */
  readonly ignoredFields?: readonly (keyof DesiredView)[];
  /** Wraps each running plugin, including this one, to delay its reconciles or to do something before them. */
  wrap?(running: RunningPlugin, part: HostPart): RunningPlugin;
  /** Services that are available even while the plugin is not running, by their keys. */
  readonly services?: Readonly<Record<string, object>>;
  /** Work that does not depend on the desired state. It starts after all plugins and stops before them. */
  readonly background?: {
    start?(): void;
    stop?(): void;
    /** Deletes its data when the host leaves the cluster. */
    purge?(): void;
    faults?(): readonly Symptom[];
  };
}
