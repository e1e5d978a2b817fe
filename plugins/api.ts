/**
 * The interface between the daemon and the plugins that change a host. This file imports only types from `crdt/` and
 * from the `*-api.ts` files next to it.
 *
 * Plugins are level-triggered on purpose: gossip loses and merges events, so a plugin that counts events would be wrong
 * after the first network partition. A plugin receives the complete desired state of this host, makes the host match
 * it, and may be called again at any time.
 */
import type { ContainerSettings } from '../crdt/containers/container-settings.ts';
import type { ClusterId, Hash, HostId, ObjectId } from '../crdt/ids.ts';
import type { StoragePart } from '../crdt/containers/mount-text.ts';
import type { InstanceExit } from '../crdt/facts/instances-fact.ts';
import type {
  Dependency,
  HealthCheck,
  PortReach,
  ServicePort,
  StorageInit,
} from '../crdt/objects.ts';
import type { Slot } from '../crdt/plan.ts';
import type { InstanceFiles, ViewFiles } from './files-api.ts';
import type { SecretRef } from '../crdt/files/secrets.ts';
import type { SecretSource } from './secrets-api.ts';
import type { EncryptionStage } from '../crdt/facts/tunnel-fact.ts';
import type { Timers } from './timers.ts';
import type { Topic } from '../crdt/facts/topic.ts';
import type {
  ServiceRoute,
  PortForwarding,
  SiteRequest,
  NamedAddress,
  SiteName,
} from './routes-api.ts';

export interface Plugin<Running extends RunningPlugin = RunningPlugin> {
  /** The plugin's name in kebab-case, unique on a host. Used as the prefix of logs, metrics and state keys. */
  readonly name: string;
  /** Starts the plugin, and must finish within 10 s. If it throws, the plugin is disabled and the daemon keeps running. */
  start(context: PluginContext): Promise<Running>;
}

/** The name under which other code can look up a running plugin or one of its services, together with its type. */
export type PluginKey<Service> = string & { readonly service?: Service };

/** The name of the plugin that forwards published ports to containers. */
export const portForwarder: PluginKey<{ readonly forwarding: PortForwarding }> = 'names';

/** The name of the plugin that filters the traffic between containers. */
export const containerFilter: PluginKey<{ coverNewAddresses(): Promise<void> }> = 'firewall';

export const secretSource: PluginKey<SecretSource> = 'secret-source';

export interface RunningPlugin {
  /**
   * True if reconciling with this plugin slows down everything else on the host. After a slow reconcile, the daemon
   * then pauses before it starts the next one.
   */
  readonly isHeavy?: boolean;
  /**
   * Makes the host match `view`. Must be idempotent. Calls are coalesced and never overlap. One failing item must not
   * block the others: return it in `failures` and it is retried with backoff.
   */
  reconcile(view: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome>;
  /**
   * Stops the plugin and leaves its workloads running. Called once, in reverse start order. The daemon exits after 5 s
   * even if this has not finished.
   */
  stop(): Promise<void>;
  /**
   * Removes everything that this plugin created on the host, for `trellis leave` and uninstall. Objects not managed by
   * Trellis are left alone.
   */
  purge(signal: AbortSignal): Promise<void>;
  /** Schedules the removal of what the plugin created on this machine during an earlier cluster membership. */
  forget?(member: { readonly clusterId: ClusterId; readonly hostId: HostId }): void;
}

export interface ReconcileOutcome {
  /** Descriptions of the changes made, for events and tests. Empty if the host already matched the desired state. */
  readonly changes: readonly string[];
  readonly failures: readonly ItemFailure[];
  /**
   * Items still in progress, such as a large image pull or a long grace period. The plugin requests another reconcile
   * when they finish.
   */
  readonly pending?: readonly string[];
}

export interface ItemFailure {
  readonly item: string;
  /** A code from the daemon's error table, such as 'CONTAINER_FOREIGN'. */
  readonly code: string;
  readonly message: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /**
   * False if the same input will fail again, for example because an unmanaged container has the name we need. Such
   * items are retried only slowly or after a change.
   */
  readonly isTransient: boolean;
}

/**
 * The error type that plugins throw. Plugins may not import the daemon's error table, so the code is a plain string
 * that the daemon converts to a ClusterError. `message` is for logs; users see the table's text, filled in from
 * `details`.
 */
export class PluginError extends Error {
  /** A code from the daemon's error table. */
  readonly code: string;
  readonly details: Readonly<Record<string, unknown>>;

  constructor(
    code: string,
    details: Readonly<Record<string, unknown>>,
    message: string,
    cause?: unknown,
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'PluginError';
    this.code = code;
    this.details = details;
  }
}

/** Where state files are kept; see `shared/state.ts`. */
export interface StatePlace {
  readonly stateDir: string;
  /** Reports a problem of this host for as long as the file `copy` exists. */
  readonly reportDamage?: (copy: string, consequence: string) => void;
}

export interface PluginContext extends Required<StatePlace> {
  readonly self: { readonly clusterId: ClusterId; readonly hostId: HostId; readonly env: string };
  readonly clock: { monotonicMs(): number; wallMs(): number };
  /** Stopped just before the plugin is stopped or purged. */
  readonly timers: Timers;
  readonly log: {
    debug(event: string, values?: Record<string, unknown>): void;
    info(event: string, values?: Record<string, unknown>): void;
    warn(event: string, values?: Record<string, unknown>): void;
    error(event: string, values?: Record<string, unknown>): void;
  };
  /** The plugin's private directory, which persists across restarts. */
  readonly stateDir: string;
  /** Schedules a reconcile after an external change, such as a Docker event. Requests are coalesced. */
  requestReconcile(reason: string): void;
  /** Publishes a fact of at most 256 KiB to the other hosts. Publishing an unchanged value is a no-op. */
  publish<Fact>(topic: Topic<Fact>, value: NoInfer<Fact> | null): void;
  readonly blobs: Blobs;
  /** Omitted only where no desired state refers to a secret. */
  readonly secrets?: SecretSource;
  /** Returns `linkTargets` of the environment. */
  readonly allowedPaths?: (() => readonly string[] | undefined) | undefined;
  /** Set for a fork: the directory that its storage mounts must stay in. */
  readonly mountRoot?: string;
  /** Returns the project of a service, or null if it has none. */
  readonly projectOf?: ((service: string) => ServiceProject | null) | undefined;
  /**
   * Claims an action that only one host in the environment may ever perform, identified by a lease name and a number.
   * Resolves to true if this host is the first to claim it. Numbers must increase for each lease name. Rejects if no
   * majority of the voting hosts is reachable. Omitted if this is the only host.
   */
  readonly once?: (lease: string, number: number) => Promise<boolean>;
}

export interface ServiceProject {
  readonly name: string;
  /** False if the project has operators who are limited to it, unless an admin has nested its mounts. */
  readonly mayNestMounts: boolean;
}

/** The cluster's shared content-addressed blob store (SHA-256). */
export interface Blobs {
  has(hash: Hash): boolean;
  /**
   * Returns the path of the blob's file, which was verified when it was stored, or null if this host does not have the
   * blob.
   */
  path(hash: Hash): string | null;
  /**
   * Stores a stream under its hash, atomically and idempotently. Rejects with DISK_FULL if free disk space is below the
   * minimum.
   */
  put(bytes: AsyncIterable<Uint8Array> | Uint8Array): Promise<{ hash: Hash; sizeBytes: number }>;
  /** Downloads a blob from any host that has it, resuming a partial download. Concurrent calls share one transfer. */
  fetch(
    hash: Hash,
    options: {
      signal?: AbortSignal;
      onProgress?: (doneBytes: number, totalBytes: number) => void;
      download?: BlobDownload;
    },
  ): Promise<string>;
}

/** Downloads a blob from `offset` on, from a source other than this cluster's hosts. */
export type BlobDownload = (request: {
  readonly hash: Hash;
  readonly offset: number;
  readonly signal: AbortSignal;
  readonly write: (bytes: Uint8Array) => Promise<void>;
}) => Promise<void>;

/**
 * The desired state of one host. It contains everything that plugins need, so they never have to query the daemon.
 * A plugin adds its own fields with `declare module`, and fills them in its `render` hook.
 */
export interface DesiredView extends ViewFiles {
  readonly clusterId: ClusterId;
  /** The first 8 characters of the cluster ID, used as a prefix for everything that Trellis creates. */
  readonly cluster8: string;
  readonly hostId: HostId;
  readonly hostName: string;
  readonly env: string;
  /** The address at which other cluster members reach this host. Cluster-internal ports are published on it. */
  readonly advertise: string;
  /**
   * The local address that service names resolve to, such as '169.254.71.12'. It is the same on every host in the
   * cluster.
   */
  readonly virtualAddress: string;
  /** Instances that must run on this host, in start order (dependencies first). */
  readonly instances: readonly DesiredInstance[];
  /**
   * Instances that have been reassigned to other hosts but may keep running here for now, while they finish their
   * connections or are reassigned to this host again.
   */
  readonly keep: readonly string[];
  /**
   * The instances in `keep` whose traffic now goes to other instances. Each is stopped as soon as its connections have
   * finished. Omitted if there are none.
   */
  readonly leaving?: readonly DrainingInstance[];
  /**
   * True while a freshly started daemon does not yet know what runs on this and other hosts. Until it does, containers
   * that look obsolete may be correct, so they are not stopped or replaced.
   */
  readonly isEarly?: boolean;
  /** The plugins whose fields could not be computed. They are not reconciled meanwhile. */
  readonly unrendered?: readonly string[];
  /** The storage assigned to this host's roles. Omitted if there is none. */
  readonly storage?: readonly DesiredStorage[];
  /** The IDs of the storage of this host's roles whose copies are on other hosts. Omitted if there is none. */
  readonly storageElsewhere?: readonly ObjectId[];
  /** Every service in the environment, with its cluster-wide port numbers and current endpoints. */
  readonly routes: readonly ServiceRoute[];
  /** The service ports that sites route to, as '<service>/<port>'. Omitted if there are none. */
  readonly balanced?: readonly string[];
  /** Site domains and the load balancer addresses they resolve to, including wildcards. Omitted if there are none. */
  readonly siteNames?: readonly SiteName[];
  /** The names of hosts and roles. */
  readonly names?: readonly NamedAddress[];
  /** Set while this host has an address in the private network. */
  readonly tunnel?: DesiredTunnel;
}

export interface DesiredTunnel {
  readonly stage: EncryptionStage;
  readonly address: string;
  /** The advertised address of each member, by its address in the private network. */
  readonly advertised: Readonly<Record<string, string | null>>;
}

export interface DesiredInstance extends InstanceFiles {
  readonly service: string;
  readonly serviceId: ObjectId;
  readonly slot: Slot;
  /** The instance name, '<service>-<slot>', which is stored in the `trellis.instance` label. */
  readonly instance: string;
  /** The container name, 'trellis-<cluster8>-<service>-<slot>'. */
  readonly containerName: string;
  /** The image reference exactly as the user wrote it. */
  readonly image: string;
  /** Set if the image is stored in the cluster: the manifest blob to fetch and the image ID to run. */
  readonly clusterImage: { readonly manifest: Hash; readonly imageId: string } | null;
  readonly command: readonly string[];
  /** Environment variables, with templates already rendered. Secrets appear as placeholders; see `placeholderOf`. */
  readonly env: Readonly<Record<string, string>>;
  /** The secrets in the instance's variables, commands and files. It is not created or started while any is missing. */
  readonly secrets?: readonly SecretRef[];
  readonly hasVolatileSecrets?: true;
  readonly ports: readonly ServicePort[];
  /** Where each published port can be reached from, by port name. Changing this does not recreate the container. */
  readonly publish?: Readonly<Record<string, PortReach>>;
  readonly resources: { readonly cpu?: number; readonly memoryBytes?: number };
  readonly health?: HealthCheck;
  /** The time between checks during the start period. Changing this does not recreate the container. */
  readonly healthStartIntervalMs?: number;
  /**
   * For each container port that serves a site, the host name and protocol that health checks use to look like a
   * client's request. Changing this does not recreate the container.
   */
  readonly siteRequests?: Readonly<Record<number, SiteRequest>>;
  readonly dependsOn: readonly Dependency[];
  readonly stopGraceMs: number;
  /**
   * False if the container should exist but be stopped. Even if true, an exclusive service (one that runs on one host
   * at a time) runs only while this host holds its lease.
   */
  readonly isEnabled: boolean;
  /** The Docker restart policy. It is 'unless-stopped' for services that can safely run twice at once. */
  readonly restart: 'unless-stopped' | 'on-failure' | 'no';
  /**
   * Set if the instance may run only while this host holds a lease. Its container is created in advance, in a cgroup
   * that is frozen whenever the lease is not valid, and is started only while that cgroup is thawed.
   */
  readonly exclusive?: ExclusiveInstance;
  /** Host directories to mount into the container. */
  readonly mounts?: readonly DesiredMount[];
  /**
   * The storage directory for the volumes that the image declares. If omitted, the engine stores them in its default
   * location.
   */
  readonly imageVolumes?: { readonly storage: string; readonly directory: string };
  /**
   * Services that always run on this host, and must be 'started', 'healthy' or 'done' before this instance first starts.
   * Changing this, `awaited` or `isAwaited` does not recreate the container.
   */
  readonly waitFor?: Readonly<Record<string, string>>;
  /** A dependency that may run on any host, and keeps this instance from starting because it has not met its condition. */
  readonly awaited?: { readonly service: string; readonly condition: string };
  /** Set if another service waits for this one to finish, which makes it a run-once job. */
  readonly isAwaited?: true;
  /**
   * When to restart the process after it exits: 'on-error', 'on-error:TIMES' or 'never'. If omitted, it is always
   * restarted. Changing this does not recreate the container.
   */
  readonly whenEnded?: string;
  /** Set if the service is a job. A job's container is created for a single run and started at most once. */
  readonly run?: DesiredJobRun;
  /**
   * For jobs only: a hash of the complete service configuration, equal on every host, which identifies a run-once job.
   * Changing this does not recreate the container.
   */
  readonly work?: string;
  /** The result that another host reported for the same job. Omitted if the job has not finished elsewhere. */
  readonly endedElsewhere?: InstanceExit;
  /**
   * What the names of the instance's project and networks refer to. They take precedence over other service names.
   * Changing this or `hiddenAliases` does not recreate the container.
   */
  readonly networkNames?: Readonly<Record<string, NameTarget>>;
  /** For each network, the instance's aliases that the engine must not resolve, because another project uses them. */
  readonly hiddenAliases?: Readonly<Record<string, readonly string[]>>;
  /** For a fork: the container's DNS names on its own bridge network, and its parent cgroup. */
  readonly sandbox?: { readonly aliases: readonly string[]; readonly cgroup: string };
  /** Additional container settings beyond the fields above. */
  readonly settings?: ContainerSettings;
  /**
   * A hash of the service's container configuration, equal on every host. It is not an input to the `spec` hash, which
   * decides when the container is recreated.
   */
  readonly revision?: string;
  /**
   * Set if this object describes the instance's previous configuration, because the rollout has not reached the
   * instance yet or was rolled back. Changing this flag does not recreate the container.
   */
  readonly isFormer?: true;
  /**
   * Set while the instance is moving to this host, and its previous host still handles the traffic because it is not
   * ready here yet. Changing this does not recreate the container.
   */
  readonly isComing?: true;
  /**
   * How to replace a running container. If omitted, it is replaced immediately, and the old container stops first.
   * Changing this does not recreate the container.
   */
  readonly replacement?: Replacement;
  /**
   * A hash of all the fields above that affect the container, stored in the `trellis.spec` label. The container is
   * recreated when it changes.
   */
  readonly spec: string;
  /** The path of the instance's storage, while the data disk that it requires is missing. No container is created. */
  readonly awaitedDisk?: string;
}

/**
 * What a name resolves to: service addresses, the container itself, or the local containers of some services on a shared
 * network. An empty list leaves the name to the engine's DNS.
 */
export type NameTarget = readonly string[] | 'self' | { readonly peers: readonly string[] };

export interface DesiredJobRun {
  /**
   * The number of the job run, stored in the `trellis.run` label. A new number recreates the container. With 0, the
   * container is created but not started.
   */
  readonly number: number;
  /** False if the run has finished or no run has been scheduled yet. */
  readonly mayStart: boolean;
}

export interface DrainingInstance {
  /** The instance name, '<service>-<slot>'. */
  readonly instance: string;
  /** How long the instance may keep serving its existing connections. */
  readonly drainMs: number;
}

export interface Replacement {
  /** False if an outdated container must keep running because other instances of its service are being replaced. */
  readonly mayBegin: boolean;
  /**
   * Set during a rollout while no instance of the new version has become ready yet. Every container of that version is
   * then monitored after it starts, to find out whether the version works.
   */
  readonly isUnproven?: true;
  /** True if the new container must be ready before the old one stops. False if the two cannot run side by side. */
  readonly isNewFirst: boolean;
  /** How long to wait for the new container to become ready. If omitted, its health check decides. */
  readonly healthTimeoutMs?: number;
  /**
   * How long the new container must stay ready before it receives traffic. It is 0 if the same version has already been
   * ready elsewhere.
   */
  readonly watchMs: number;
  /** How long the old container may keep serving its existing connections. */
  readonly drainMs: number;
  /**
   * The number of the service's latest rollout. A version that failed is tried again in a new rollout. Omitted if the
   * service has never changed.
   */
  readonly change?: number;
  /**
   * The image to pull in advance while the instance waits for its turn in a rollout. Defaults to the instance's
   * configured image.
   */
  readonly nextImage?: Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'>;
  /** A command that must succeed in the new container once it is ready. */
  readonly verify?: readonly string[];
  /**
   * A pre-rollout command that must succeed in a separate container before this spec is started on any host. It runs
   * once per rollout, which `lease` and `number` identify. Omitted if there is no such command or it has already
   * succeeded.
   */
  readonly before?: {
    readonly command: readonly string[];
    readonly lease: string;
    readonly number: number;
  };
}

export interface DesiredMount {
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  /**
   * Set if only a subdirectory or file of the storage is mounted. It is created before the container starts if it is
   * missing, and filled as `begin` specifies if it is empty. If omitted, the entire storage directory is mounted and
   * already exists.
   */
  readonly part?: {
    readonly storage: string;
    readonly begin: StoragePart['begin'];
    /** Set if the mount is a single file, which is overwritten whenever its configured content (`begin`) changes. */
    readonly isBrought?: true;
  };
}

export interface DesiredStorage {
  readonly id: ObjectId;
  readonly name: string;
  /** The storage plugin ignores `iscsi`, which the block plugin handles. */
  readonly driver: 'local' | 'sync' | 'iscsi';
  /**
   * The replication method for new storage. Omitted if some hosts may run a release without snapshot support, in which
   * case rsync is used.
   */
  readonly replication?: 'snapshots' | 'rsync';
  /** The minimum time between two replications of the storage to other hosts. Defaults to one second. */
  readonly intervalMs?: number;
  /** How many automatic snapshots to keep. If omitted, the defaults apply. */
  readonly retention?: {
    readonly hourly?: number | undefined;
    readonly daily?: number | undefined;
  };
  readonly path: string;
  /** Whether the path must or should be on a persistent file system other than the root file system. */
  readonly dataDisk?: 'required' | 'recommended';
  /**
   * The name of the lease that a host must hold to be the storage's primary. Null if the storage needs no lease or this
   * host cannot currently become the primary.
   */
  readonly lease: string | null;
  /**
   * If this host is the storage's primary, the epoch of its lease (a number that increases with every new holder). Null
   * if this host has only a replica.
   */
  readonly epoch: number | null;
  /**
   * Set if an operator chose the host whose existing files become the storage's initial content. That host is treated
   * as a previous primary, with the given number as its lease epoch.
   */
  readonly begin?: StorageInit;
  /** The hosts that may have a replica. If omitted, no host may copy from this one. */
  readonly hosts?: readonly HostId[];
  /** The last known primary of the storage, which replicas copy from. */
  readonly active: {
    readonly host: HostId;
    readonly address: string;
    readonly apiPort: number;
    readonly epoch: number;
  } | null;
}

export interface ExclusiveInstance {
  /** The name of the lease, such as 'service/prod/…'. */
  readonly lease: string;
  /**
   * The name of the container's parent cgroup, which is frozen when the lease is lost, such as 'trellis-x-1a2b3c4d-…'
   * (without syntax specific to a cgroup driver). Changing this recreates the container.
   */
  readonly gate: string;
  /**
   * The host directory that contains the files `epoch` and `lease.json`, mounted read-only at /run/trellis/lease.
   * Changing this recreates the container.
   */
  readonly leaseDir: string;
  /**
   * The lease epoch (a number that increases with every new holder) under which the instance must run. Null if this
   * host does not hold the lease or the instance's cgroup is frozen, in which case the instance must not be started.
   */
  readonly epoch: number | null;
  /**
   * The name of another host that may still be running an older version of the service, which did not need a lease.
   * While this is set, the instance must not be started, but is not stopped if it is already running. Changing this
   * does not recreate the container.
   */
  readonly heldBackBy?: string;
  /** Set while another host holds the lease. */
  readonly isHeldElsewhere?: true;
}
