/**
 * Roles, services and storage as everybody sees them: plain, read-only values. Durations are milliseconds and sizes bytes, with the unit
 * in the name. Documents keep leaves instead, and files have fields of their own: the tables in `kinds/` lead from one to the other.
 */
import type { HostAddress } from './addresses/host-address.ts';
import type { ContainerSettings } from './containers/container-settings.ts';
import type { FileMount, Given } from './files/model.ts';
import type { HostId, ObjectId } from './ids.ts';

export interface Service extends ContainerSettings {
  readonly id: ObjectId;
  readonly name: string;
  /** The file or command that made it, for `apply --prune`. */
  readonly source: string;
  readonly role: string;
  readonly image: string;
  /** Arguments for the image's entry point; empty: the image's own. */
  readonly command: readonly string[];
  /** `perRole` absent means only per-host counts apply. Both may be given: perRole slots, at most perHost.max on a host. */
  readonly count: { readonly perHost?: Range; readonly perRole?: Range };
  readonly ports: readonly ServicePort[];
  /** How far fixed ports reach, by port name. Absent: each is found on the host where the service runs. */
  readonly publish?: Readonly<Record<string, PortReach>>;
  /** May contain {{services.X.host}}, {{services.X.ports.P}}, {{services.X.address}}, {{config.X}}. */
  readonly env: Readonly<Record<string, string>>;
  readonly files?: readonly FileMount[];
  /** A signal such as 'USR1', or a command. Absent: 'HUP'. */
  readonly reload?: string | readonly string[];
  /** Only in plans, and only where the service uses values or files. */
  readonly given?: Given;
  readonly resources: { readonly cpu?: number; readonly memoryBytes?: number };
  readonly health?: HealthCheck;
  readonly dependsOn: readonly Dependency[];
  /** Absent: the planner does not move it, failover after the death of its host does. `no`: neither. */
  readonly relocatable?: 'yes' | 'no' | 'careful';
  readonly placement: {
    readonly policy: PlacementPolicy;
    readonly where: Readonly<Record<string, string>>;
    /** Preferred hosts by name, best first; for `order`, `pinned`. Absent: none. */
    readonly hosts?: readonly string[];
    /** Metadata key whose equal value is preferred to be near, for `location`; or that holds a number, for `score`. */
    readonly key?: string;
  };
  /** At most one instance runs in the environment, held by a lease. Absent: it may run twice. */
  readonly isExclusive?: true;
  /** Storage by name: runs exactly where that is active, under its lease. */
  readonly follows?: string;
  /** Absent: the defaults of `leaseDefaults`. */
  readonly lease?: LeaseSettings;
  /** How a change replaces its instances. Absent fields have the defaults of `updateDefaults`. */
  readonly update?: UpdateSettings;
  /** When steps that cost an outage may be taken, see `window-text.ts`. Absent: as its environment says. */
  readonly window?: string;
  /** A job: `once` after each change, or at the times of a schedule as crontab(5) writes it. Absent: it runs all the time. */
  readonly run?: string;
  /** Of the schedule. Absent: UTC. */
  readonly timeZone?: string;
  /** Seconds since 1970: times of the schedule count after it, and a job that runs once does so for it. */
  readonly runSince?: number;
  /** Seconds since 1970 at which an operator last asked for a run by itself. */
  readonly runAsked?: number;
  /** Networks that may use its fixed ports. Absent: as each port says. */
  readonly allow?: readonly string[];
  readonly onIsolation: 'keep' | 'stop';
  readonly stopGraceMs: number;
  /** `service stop` sets false: placements stay, containers are stopped. */
  readonly isEnabled: boolean;
  /** Raised by `service restart`; part of the container's spec, so a change recreates it. */
  readonly restarts: number;
  /** Level that a host must know to run it, see `levels.ts`. Absent: every host does. */
  readonly needs?: number;
}

export interface Range {
  readonly min: number;
  readonly max: number;
}

export interface ServicePort {
  readonly name: string;
  /** Port inside the container. */
  readonly container: number;
  /** Fixed port on the host, published by the engine; absent: only the service number leads to it. */
  readonly host?: number;
  readonly protocol: 'tcp' | 'udp';
  /** `members`: published on the advertised address; `public`: on every address of the host. */
  readonly expose: 'members' | 'public';
}

/**
 * `cluster`: every host of the environment answers on the port and forwards to where the service runs. `loopback`: only
 * 127.0.0.1 of the host where it runs. An address: the host that has it answers there, and forwards likewise.
 */
export type PortReach = 'cluster' | 'loopback' | HostAddress;

export interface HealthCheck {
  readonly kind: 'http' | 'tcp' | 'exec';
  /** Port name, for http and tcp. */
  readonly port?: string;
  /** For http, e.g. '/healthz'. */
  readonly path?: string;
  /** For exec. */
  readonly command?: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly retries: number;
  readonly startPeriodMs: number;
}

export interface Dependency {
  readonly service: string;
  readonly port?: string;
  /** Whether this service is made anew when a value that it takes from the other one changes. */
  readonly onChange: 'restart' | 'none';
}

export interface UpdateSettings {
  /** A number, or a share such as '25%'. */
  readonly maxUnavailable?: number | string;
  readonly order?: 'start-first' | 'stop-first';
  readonly watchMs?: number;
  readonly healthTimeoutMs?: number;
  readonly drainMs?: number;
  readonly onFailure?: 'rollback' | 'halt';
  /** Runs in the new image once for each change, before any instance is replaced. */
  readonly before?: readonly string[];
}

/** `spread` and `pack` are for work that may run twice and for exclusive work alike; the others order candidates. */
export type PlacementPolicy =
  | 'spread'
  | 'pack'
  | 'order'
  | 'load'
  | 'score'
  | 'sticky'
  | 'pinned'
  | 'location';

/** How an exclusive service or storage is held. */
export interface LeaseSettings {
  readonly profile: 'fast' | 'wan' | 'fenced';
  readonly onLoss: 'stop' | 'freeze' | 'keep';
  readonly fence: 'none' | 'panic' | 'watchdog' | 'command';
  readonly fenceCommand: readonly string[];
  readonly lockDelayMs: number;
  readonly onDaemonDown: 'stay' | 'move';
  /** When a better candidate may take over from a healthy holder: never (null), or after it was better for so long. */
  readonly preemptAfterMs: number | null;
  /** `lease freeze`: no automatic acquisition, handover or restart; renewal and fencing go on. */
  readonly isFrozen: boolean;
}

/** A directory of one role's hosts, active on one of them at a time. */
export interface Storage {
  readonly id: ObjectId;
  readonly name: string;
  readonly source: string;
  readonly role: string;
  /** `local`: a directory of each host. `sync`: the active host's, copied to the other hosts of the role. */
  readonly driver: 'local' | 'sync';
  /** Absolute path on the hosts. */
  readonly path: string;
  /** All hosts see the same directory under it. Absent: each has its own. */
  readonly isShared?: true;
  readonly begin?: StorageBegin;
  /** The replication method that it starts with. Absent: snapshots where all hosts support them. */
  readonly replication?: 'snapshots' | 'rsync';
  /** Shortest time between two replicated versions. Absent: one second. */
  readonly intervalMs?: number;
  /** Hourly and daily snapshots to keep. Absent: 24 and 7. */
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly isExclusive: boolean;
  readonly lease?: LeaseSettings;
  readonly placement: Service['placement'];
  /** As of a service. */
  readonly needs?: number;
}

/** An operator's word on which host has the files of a storage: as if that had run on it last. */
export interface StorageBegin {
  readonly host: HostId;
  /** See `StorageFact`: higher than all that were known when it was said. */
  readonly use: number;
}

export interface Role {
  readonly id: ObjectId;
  readonly name: string;
  readonly source: string;
  /** 0: none required. */
  readonly minHosts: number;
  /** A host with this role carries no other. */
  readonly isDedicated: boolean;
}
