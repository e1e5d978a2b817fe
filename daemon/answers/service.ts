/**
 * Response types for services and instances, shared with the CLI. These types are public API: add fields, but never
 * change or remove one.
 */
import type { InstanceExit, KernelProblem } from '../../crdt/facts/instances-fact.ts';
import type { JobRow } from './job.ts';
import type { ChangeAnswer } from './rollout.ts';
import type { Reason } from '../../crdt/reason.ts';
import type { ReasonFields } from '../../crdt/facts/instance-reason.ts';

export interface InstanceRow extends ReasonFields {
  readonly service: string;
  readonly host: string;
  readonly instance: string;
  /**
   * The container state from the engine, or one of 'missing' (planned but not created), 'unknown' (its host is dead)
   * and 'standby' (prepared on a host that does not hold the lease).
   */
  readonly state: string;
  readonly health: string;
  readonly image: string;
  /**
   * The epoch of the service's lease, a number that increases with every new holder. Null if the instance's host does
   * not hold the lease or the service needs none.
   */
  readonly epoch: number | null;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    /** The protocol. Omitted for TCP. */
    readonly protocol?: 'udp';
  }[];
  /** When the instance started (ISO 8601, by its host's clock), or null if it has never run. */
  readonly since: string | null;
  readonly restarts: number;
  /** Why the instance is not running, or why its state is uncertain. */
  readonly reason: string | null;
  /** The container engine's original error message, if it differs from `reason`. */
  readonly engineSaid?: string;
  /** How far the download of the image is, such as '120 MiB of 800 MiB'. It changes only when the download advances. */
  readonly progress?: string;
  /** The age of the host's report, in milliseconds. */
  readonly ageMs: number;
  readonly slot: string;
  readonly containerId: string;
  /** How long the instance has been running and healthy without exiting, or 0 if it is not. */
  readonly steadyMs: number;
  /**
   * How the process last exited, even if it has restarted since. Null if it has not exited or the host does not report
   * it.
   */
  readonly lastEnd: InstanceExit | null;
  /** The result of the last failed health check, such as '404 for /missing'. */
  readonly healthAnswer: string | null;
  /** The full output of the last health check, if it is longer than `healthAnswer`. */
  readonly healthOutput?: string;
  /** Whether the container still runs the old configuration and needs to be recreated. */
  readonly isDue: boolean;
  /** Set while the instance is draining: it receives no new traffic and stops when its last connection closes. */
  readonly isLeaving?: true;
  /** Why clients cannot reach one of the instance's ports on this host, or null if no problem was reported. */
  readonly closedPort: string | null;
  /** Set when the process is running but not listening on any of its ports, for example 'nothing listens on port 8081'. */
  readonly idlePort?: string;
  /** Set when the process is running, but the kernel has frozen, stopped or limited it. */
  readonly kernelProblem?: KernelProblem;
  /** Set while the instance cannot start or be updated because its host lacks secrets. */
  readonly awaitedSecrets?: AwaitedSecrets;
  /** The overall condition of the instance, as shown by `status`, `apply --wait` and alerts. */
  readonly condition: WorkState;
  readonly cause: string | null;
}

export interface AwaitedSecrets {
  /** The names of the first few missing secrets. */
  readonly names: readonly string[];
  readonly reason: 'no-value' | 'vault-closed' | 'not-received';
  readonly todo: string;
  /** The ID of the alert that reports the cause, or null if none has been raised yet. */
  readonly alert: string | null;
}

export interface ServiceRow {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly enabled: boolean;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  /** The condition of the service, which is that of its worst instance. */
  readonly condition: WorkState;
  /** Why the service is not in its desired state, or null if there is nothing to report. */
  readonly cause: string | null;
  readonly todo: string | null;
  /** The state that users of the service notice. Older releases omit it. */
  readonly state?: ServiceState;
  /** The chain of causes, from the symptom to the root cause. Older releases omit it. */
  readonly causes?: readonly Reason<CauseCode>[];
}

export type ServiceState = 'up' | 'updating' | 'degraded' | 'down' | 'stopped';

/** What a service is waiting for, or what has failed. */
export type CauseCode =
  | 'dependency'
  | 'image'
  | 'secret'
  | 'lease'
  | 'copy'
  | 'port'
  | 'host'
  | 'engine'
  | 'quorum'
  | 'placement'
  | 'plan'
  | 'health'
  | 'exit'
  | 'kernel'
  | 'start'
  | 'rollout'
  | 'stop'
  | 'network'
  | 'site'
  | 'unknown';

export interface ServiceDetails extends ServiceRow {
  readonly id: string;
  readonly source: string;
  /** The DNS name of the service, in the form '<service>.<env>.internal'. */
  readonly address: string;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    readonly protocol: string;
    readonly expose: string;
  }[];
  /** The desired configuration of the service. */
  readonly spec: unknown;
  /** The secrets that the service uses in the active plan, in mounts, variables or templates. Omitted if there are none. */
  readonly secrets?: readonly { readonly name: string; readonly version: string | null }[];
  /** The schedule and last result, if the service is a job. Older releases omit it. */
  readonly job?: JobRow;
  readonly placements: readonly { readonly slot: string; readonly host: string }[];
  readonly instances: readonly InstanceRow[];
  /** The latest rollout and its progress. Omitted if the service was never updated, and by older releases. */
  readonly change?: ChangeAnswer;
}

export interface NameRow {
  readonly service: string;
  /**
   * The DNS name, in the form '<service>.<env>.internal'. It resolves to the cluster-wide `address`, on which this port
   * has the port number `number`.
   */
  readonly name: string;
  readonly address: string;
  /**
   * An address for this service alone, on which each port has the same number as in the container. Inside containers,
   * the short service name resolves to it. Omitted if some hosts do not support such addresses.
   */
  readonly ownAddress?: string;
  readonly port: string;
  readonly protocol: string;
  readonly number: number | null;
  readonly container: number;
  /** The '<address>:<port>' targets to which this host forwards the traffic. */
  readonly targets: readonly string[];
}

/**
 * The condition of an instance or service.
 * - `running`: it is in the desired state.
 * - `done`: a job completed successfully.
 * - `starting`: it is being created, or has not passed its health check yet.
 * - `waiting-secrets`: it cannot start or be updated until its host receives secrets.
 * - `outdated`: it is running with an old configuration.
 * - `unhealthy`: its health check fails, or the kernel keeps it from working.
 * - `failing`: its process exits or cannot start.
 * - `down`: no host runs it.
 * - `degraded`: some instances are ready and others are down.
 * - `stopped`, `stopping`: an operator stopped it.
 * - `standby`: it is prepared on a host that does not hold its lease.
 * - `unknown`: its host or container engine is unreachable.
 */
export type WorkState =
  | 'running'
  | 'done'
  | 'standby'
  | 'stopped'
  | 'stopping'
  | 'starting'
  | 'waiting-secrets'
  | 'unknown'
  | 'outdated'
  | 'unhealthy'
  | 'degraded'
  | 'down'
  | 'failing';
