/**
 * Read-only types for roles, services and storage. Durations are in milliseconds and sizes in bytes, with the unit in
 * the field name. The tables in `kinds/` convert between these types, the stored configuration and files.
 */
import type { HostAddress } from './addresses/host-address.ts';
import type { ContainerSettings } from './containers/container-settings.ts';
import type { FileMount, ResolvedInputs } from './files/model.ts';
import type { HostId, Hash } from './ids.ts';
import type { SecretMount } from './files/secrets.ts';
import type { RoleFields, ServiceFields, StorageFields } from './plugin-schema.ts';
import type { Named } from './kinds/field.ts';

export interface Service extends Named, ContainerSettings, Partial<ServiceFields> {
  readonly role: string;
  readonly image: string;
  /** Arguments for the image's entrypoint. If empty, the image's default command is used. */
  readonly command: readonly string[];
  /**
   * The number of instances. Without `perRole`, only the per-host count applies. With both, `perRole` is the total, and
   * each host runs at most `perHost.max`.
   */
  readonly count: { readonly perHost?: Range; readonly perRole?: Range };
  readonly ports: readonly ServicePort[];
  /**
   * Which hosts and addresses each published port is reachable on, by port name. By default it is published on the host
   * that runs the service.
   */
  readonly publish?: Readonly<Record<string, PortReach>>;
  /**
   * Environment variables. Values can contain {{services.X.host}}, {{services.X.ports.P}}, {{services.X.address}},
   * {{config.X}} and {{secret.X}}.
   */
  readonly env: Readonly<Record<string, string>>;
  readonly files?: readonly FileMount[];
  readonly secrets?: readonly SecretMount[];
  /** The signal, such as 'USR1', or command that reloads configuration files. Defaults to 'HUP'. */
  readonly reload?: string | readonly string[];
  /** A snapshot of the values and files that the service uses. Set only in plans, and only if it uses any. */
  readonly given?: ResolvedInputs;
  /** Changes whenever a dependency requires a restart; see `dependency-restarts.ts`. Set only in plans. */
  readonly dependencyRevisions?: string;
  readonly resources: {
    readonly cpu?: number;
    readonly memoryBytes?: number;
    readonly diskBytes?: number;
  };
  readonly scale?: Scale;
  readonly health?: HealthCheck;
  readonly dependsOn: readonly Dependency[];
  /**
   * When the service may move to another host. By default it stays where it is unless its host fails or is drained;
   * with `no` it does not move even then.
   */
  readonly relocatable?: 'yes' | 'no' | 'careful';
  readonly placement: {
    readonly policy: PlacementPolicy;
    readonly where: Readonly<Record<string, string>>;
    /** Metadata of the hosts that are filled first. */
    readonly prefer?: Readonly<Record<string, string>>;
    /** Host names in order of preference, for the `order` and `pinned` policies. */
    readonly hosts?: readonly string[];
    /**
     * The metadata key whose value must match for the `location` policy, or that contains a number for the `score`
     * policy.
     */
    readonly key?: string;
  };
  /** Set if a lease ensures that at most one instance runs in the environment. */
  readonly isExclusive?: true;
  /** The name of the storage that the service follows. The service runs where the storage is active, under its lease. */
  readonly follows?: string;
  /** The lease settings. Defaults to `leaseDefaults`. */
  readonly lease?: LeaseSettings;
  /** How a rollout replaces instances. Omitted fields default to `updateDefaults`. */
  readonly update?: UpdateSettings;
  /** The maintenance window for steps that cause downtime; see `window-text.ts`. Defaults to the environment's window. */
  readonly window?: string;
  /**
   * Makes the service a job: `once` after each change, or a crontab(5) schedule. If omitted, the service runs
   * continuously.
   */
  readonly run?: string;
  /** The time zone of the job's schedule. Defaults to UTC. */
  readonly timeZone?: string;
  /**
   * When the job or its schedule last changed, as a Unix time in seconds. Scheduled runs before this time are skipped,
   * and a `once` job runs again whenever this value changes.
   */
  readonly runSince?: number;
  /** When an operator last requested a manual run, as a Unix time in seconds. */
  readonly runAsked?: number;
  /** The networks that may connect to the service's published ports. By default, each port's `expose` setting decides. */
  readonly allow?: readonly string[];
  readonly onIsolation: 'keep' | 'stop';
  readonly stopGraceMs: number;
  /** The time between `exec` health checks during the start period. If omitted, the container engine decides. */
  readonly healthStartIntervalMs?: number;
  /** The memory that a standby must have left for the service. If omitted, `resources.memoryBytes` counts. */
  readonly memoryReservationBytes?: number;
  /** False after `service stop`: the containers are stopped but stay assigned to their hosts. */
  readonly isEnabled: boolean;
  /**
   * A counter that `service restart` increments. It is part of the container spec, so changing it recreates the
   * containers.
   */
  readonly restarts: number;
}

export interface Range {
  readonly min: number;
  readonly max: number;
}

export interface ServicePort {
  readonly name: string;
  /** The port inside the container. */
  readonly container: number;
  /** The host port to publish. If omitted, the port is only reachable from inside the cluster. */
  readonly host?: number;
  readonly protocol: 'tcp' | 'udp';
  /** Whether the port is published on the host's advertised address (`members`) or on all of its addresses (`public`). */
  readonly expose: 'members' | 'public';
}

/**
 * Where a port is published. `cluster`: on every host of the environment, forwarding to the service. `loopback`: only
 * on 127.0.0.1 of the service's host. An IP address: on the host that has it, forwarding to the service.
 */
export type PortReach = 'cluster' | 'loopback' | HostAddress;

export interface HealthCheck {
  readonly kind: 'http' | 'tcp' | 'exec';
  /** The name of the port to check, for http and tcp checks. */
  readonly port?: string;
  /** The URL path for an http check, such as '/healthz'. */
  readonly path?: string;
  /** The command for an exec check. */
  readonly command?: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly retries: number;
  readonly startPeriodMs: number;
}

export interface Dependency {
  readonly service: string;
  readonly port?: string;
  /** Whether this service is recreated when a value that it uses from the other service changes. */
  readonly onChange: 'restart' | 'none';
}

export interface UpdateSettings {
  /** The maximum number of unavailable instances, or a percentage such as '25%'. */
  readonly maxUnavailable?: number | string;
  readonly order?: 'start-first' | 'stop-first';
  readonly watchMs?: number;
  readonly healthTimeoutMs?: number;
  readonly drainMs?: number;
  readonly onFailure?: 'rollback' | 'halt';
  /** A command that runs in the new image once per rollout, before any instance is replaced. */
  readonly before?: readonly string[];
  /** A command that must succeed in each new container once it is ready. */
  readonly verify?: readonly string[];
}

/**
 * The placement policies. `spread` and `pack` apply to any service; the others rank the hosts that may run an exclusive
 * service.
 */
export const policies = [
  'spread',
  'pack',
  'order',
  'load',
  'score',
  'sticky',
  'pinned',
  'location',
] as const;
export type PlacementPolicy = (typeof policies)[number];

export interface LeaseSettings {
  readonly profile: 'fast' | 'wan' | 'fenced';
  readonly onLoss: 'stop' | 'freeze' | 'keep';
  readonly fence: 'none' | 'panic' | 'watchdog' | 'command';
  readonly fenceCommand: readonly string[];
  readonly lockDelayMs: number;
  readonly onDaemonDown: 'stay' | 'move';
  /**
   * How long a preferred host must be available before it takes the lease over from a healthy holder, or null if it
   * never does.
   */
  readonly preemptAfterMs: number | null;
  /**
   * Set by `lease freeze`, which stops the lease from being acquired or handed over, and its services from being
   * restarted, automatically. The holder still renews the lease, and is still cut off if it loses it.
   */
  readonly isFrozen: boolean;
}

/** A directory on the hosts of a role that is active on one of them at a time. */
export interface Storage extends Named, Partial<StorageFields> {
  readonly role: string;
  /**
   * `local`: each host has its own directory. `sync`: the active host's directory is replicated to the role's other
   * hosts. `iscsi`: the active host mounts a volume that is mirrored over pools.
   */
  readonly driver: 'local' | 'sync' | 'iscsi';
  /** The least size of an `iscsi` volume, and the number of its copies, which defaults to two. */
  readonly sizeBytes?: number;
  readonly copies?: number;
  /** The number of hosts that keep a replica of `sync` storage; see `wantedStandbys` for the default. */
  readonly standbys?: number | 'all';
  /** The absolute path of the directory on the hosts. */
  readonly path: string;
  /** Whether the path must or should be on a persistent file system other than the root file system. */
  readonly dataDisk?: 'required' | 'recommended';
  /** Set if all hosts see the same files at the path. By default each host has its own directory. */
  readonly isShared?: true;
  readonly begin?: StorageInit;
  /** The initial replication method. Defaults to snapshots if all hosts support them. */
  readonly replication?: 'snapshots' | 'rsync';
  /** The minimum time between two replicated versions. Defaults to one second. */
  readonly intervalMs?: number;
  /** The number of hourly and daily snapshots to keep. The defaults are 24 and 7. */
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly backup?: BackupSettings;
  readonly isExclusive: boolean;
  readonly lease?: LeaseSettings;
  readonly placement: Service['placement'];
}

/** Where and when a storage is backed up. The defaults are in `kinds/backup.ts`. */
export interface BackupSettings {
  readonly repository: string;
  readonly schedule?: string;
  readonly timeZone?: string;
  readonly keep?: Retention;
}

/** How many backups to keep, by the names of restic's `--keep-…` options. */
export interface Retention {
  readonly last?: number;
  readonly hourly?: number;
  readonly daily?: number;
  readonly weekly?: number;
  readonly monthly?: number;
  readonly yearly?: number;
}

/**
 * An operator's choice of the host that has a storage's files. The storage is treated as if it had last been active
 * there.
 */
export interface StorageInit {
  readonly host: HostId;
  /**
   * A value of the counter that shows which host used the storage last (see `StorageFact`). It is higher than any value
   * known when the operator chose the host, so that this host wins.
   */
  readonly use: number;
}

export interface Role extends Omit<Named, 'needs'>, Partial<RoleFields> {
  /** The minimum number of hosts with this role, or 0 for no minimum. */
  readonly minHosts: number;
  /** Whether a host with this role is barred from having other roles. */
  readonly isDedicated: boolean;
  /** Set if nothing is deployed to the role while it has fewer than `minHosts` hosts. */
  readonly isStrict?: true;
  /** Set if nothing is deployed to the role while the hardware of its hosts differs. */
  readonly isIdentical?: true;
  /** The service that the role's name resolves to. Defaults to its only service. */
  readonly service?: string;
  /** The floating IP address that one of the role's hosts holds. */
  readonly address?: string;
  /** The program that a host runs when it takes over the address. */
  readonly addressHook?: string;
  /** The roles that a host gets together with this one. */
  readonly includes?: readonly string[];
  /** The roles that cannot share a host with this one. */
  readonly conflicts?: readonly string[];
  /** The roles that must have a host before anything is deployed to this one. */
  readonly requires?: readonly string[];
  /** Who may sign packages for this role, as lines of an OpenSSH allowed signers file. */
  readonly signers?: readonly string[];
  readonly provider?: Provider;
}

/** The load per instance that autoscaling aims for. */
export interface Scale {
  /** A percentage of `resources.cpu`. */
  readonly cpu?: number;
  /** Requests per second. */
  readonly requests?: number;
  readonly cooldownMs?: number;
}

/** Where a role rents additional hosts. */
export interface Provider {
  readonly name: string;
  readonly size: string;
  readonly region?: string;
  readonly max: number;
  readonly secret?: string;
  /** A JSON object. */
  readonly options?: string;
  readonly cooldownMs?: number;
}

/** An image that is stored in the cluster. */
export interface ImageEntry {
  /** The image name that services use, such as 'demo/site:7.1'. */
  readonly reference: string;
  /** The project whose version this is. Omitted for the shared version; see `stored-images.ts`. */
  readonly project?: string;
  /** For the shared version, the projects whose hosts pull the image themselves instead. */
  readonly notFor?: readonly string[];
  /** The hash of the OCI image manifest, which lists the image's configuration and layers. */
  readonly manifest: Hash;
  /** The Docker image ID: the 'sha256:…' digest of the image's configuration. */
  readonly imageId: string;
  readonly sizeBytes: number;
  /** The image's platform, such as 'linux/arm64'. Omitted if it is unknown. */
  readonly platform?: string;
  /** The repository from which Trellis pulled the image, such as 'ghcr.io/team/shop'. Omitted if it was pushed, or is unknown. */
  readonly pulledFrom?: string;
  /** The ports that the image exposes, such as '5432/tcp'. Omitted if the image has not been inspected. */
  readonly ports?: readonly string[];
}
