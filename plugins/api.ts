/**
 * The contract between the daemon and whatever touches a host. A leaf: it imports only types of `crdt/` and of the leaves beside it.
 *
 * Level-triggered on purpose: in a gossip system edges get lost and merged, and a plugin that counts edges is wrong on
 * the first partition. A plugin gets the whole desired slice of this host, makes the world match it and may be called
 * again at any time.
 */
import type { ContainerSettings } from '../crdt/containers/container-settings.ts';
import type { ClusterId, Hash, HostId, ObjectId } from '../crdt/ids.ts';
import type { StoragePart } from '../crdt/containers/mount-text.ts';
import type { InstanceEnd, VolumeFact } from '../crdt/facts/instances-fact.ts';
import type {
  Dependency,
  HealthCheck,
  PortReach,
  ServicePort,
  StorageBegin,
} from '../crdt/objects.ts';
import type { Slot } from '../crdt/plan.ts';
import type { DesiredBalancer, SiteName, SiteRequest } from './balancer-api.ts';
import type { InstanceFiles, ViewFiles } from './files-api.ts';
import type { DesiredFirewall } from './firewall-api.ts';

export const pluginApiVersion = 1;

/** For example 'containers/1'. */
export type Capability = string;

export interface Plugin<Config = unknown> {
  /** kebab-case, unique on a node; prefixes logs, metrics and state keys. */
  readonly name: string;
  readonly apiVersion: typeof pluginApiVersion;
  readonly provides: readonly Capability[];
  /** Unmet, or a cycle: the node refuses to boot. */
  readonly requires: readonly Capability[];
  /** Pure. Rejects bad input by throwing an Error whose message names the field. */
  parseConfig(raw: unknown): Config;
  /** Must settle within 10 s. A throw disables this plugin; the node keeps running. */
  start(context: PluginContext, config: Config): Promise<RunningPlugin>;
}

export interface RunningPlugin {
  /** The plugin's work keeps others on this host waiting: while more is to be done, it rests after a slow run. Absent: it does not. */
  readonly isHeavy?: boolean;
  /**
   * Makes the outside world match `view`. Idempotent, coalesced, never called concurrently with itself. One failing
   * item must not block the others: return it in `failures` and it is retried with backoff.
   */
  reconcile(view: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome>;
  /** Called once, in reverse start order; must leave everything running. After 5 s the node exits anyway. */
  stop(): Promise<void>;
  /** Removes everything this plugin owns on the host (`trellis leave`, uninstall). Foreign things stay. */
  purge(signal: AbortSignal): Promise<void>;
}

export interface ReconcileOutcome {
  /** Steps that changed something, for events and tests: [] means the world already matched. */
  readonly changes: readonly string[];
  readonly failures: readonly ItemFailure[];
  /** Items still being worked on (a large image, a long grace period); a reconcile is asked for when they end. */
  readonly pending?: readonly string[];
}

export interface ItemFailure {
  readonly item: string;
  /** A code of the error table, e.g. 'CONTAINER_FOREIGN'. */
  readonly code: string;
  readonly message: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /** False: the same input will fail again (a foreign container on our name); look again only on change or slowly. */
  readonly isTransient: boolean;
}

/**
 * How a plugin rejects: plugins may not import the daemon's error table, so the code travels as a string and the daemon
 * turns it into the ClusterError of that code. `message` is for logs; users see the table's text filled from `details`.
 */
export class PluginError extends Error {
  /** A code of the error table. */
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

export interface PluginContext {
  readonly self: { readonly clusterId: ClusterId; readonly hostId: HostId; readonly env: string };
  readonly clock: { monotonicMs(): number; wallMs(): number };
  readonly log: {
    debug(event: string, values?: Record<string, unknown>): void;
    info(event: string, values?: Record<string, unknown>): void;
    warn(event: string, values?: Record<string, unknown>): void;
    error(event: string, values?: Record<string, unknown>): void;
  };
  /** Directory that is this plugin's alone; survives restarts. */
  readonly stateDir: string;
  /** Asks for a reconcile soon: something changed outside (an engine event). Coalesced. */
  requestReconcile(reason: string): void;
  /** Publishes this plugin's fact (topic = plugin name, at most 256 KiB as JSON). Equal values cost nothing. */
  publish(value: unknown): void;
  readonly blobs: Blobs;
  /**
   * True: nobody has begun this before, on any host of the environment, and nobody else ever will. Numbers of one lease grow. Rejects while
   * no majority of voters answers. Absent: this host is alone.
   */
  readonly once?: (lease: string, number: number) => Promise<boolean>;
}

/** Content-addressed bytes (sha-256) shared by the cluster. */
export interface Blobs {
  has(hash: Hash): boolean;
  /** File with exactly these bytes, verified when it was stored; null when not here. */
  path(hash: Hash): string | null;
  /** Stores a stream under its own hash; atomic, idempotent. Rejects below the disk floor (DISK_FULL). */
  put(bytes: AsyncIterable<Uint8Array> | Uint8Array): Promise<{ hash: Hash; sizeBytes: number }>;
  /** Gets it from whoever has it; resumes a part that is here; concurrent calls share one transfer. */
  fetch(
    hash: Hash,
    options: { signal?: AbortSignal; onProgress?: (doneBytes: number, totalBytes: number) => void },
  ): Promise<string>;
}

/** Questions and orders of operations to the container engine of this host; the docker plugin provides it. */
export interface ContainerRuntime {
  /** Chunks of a container's output, oldest first. `follow` ends with the signal or the container's end. */
  logs(
    containerId: string,
    options: {
      follow: boolean;
      tail?: number;
      sinceMs?: number;
      /** A moment as `startedAt` tells it. */
      since?: string;
      timestamps?: boolean;
      signal: AbortSignal;
    },
  ): AsyncIterable<{ stream: 'stdout' | 'stderr'; bytes: Uint8Array }>;
  /** The same as whole lines, each with its time. */
  lines(
    containerId: string,
    options: {
      follow: boolean;
      tail?: number;
      /** A moment as `startedAt` tells it. */
      since?: string;
      signal: AbortSignal;
    },
  ): AsyncIterable<OutputLine>;
  /**
   * The newest lines of an instance in a span of time, oldest first. Also of its containers that were made anew since, as far as they
   * are kept.
   */
  pastLines(
    of: {
      readonly instance: string;
      /** '': it has none now. */
      readonly containerId: string;
    },
    span: OutputSpan & { readonly tail: number; readonly signal: AbortSignal },
  ): Promise<readonly OutputLine[]>;
  /** Tries of an instance on this host, oldest first: as many as are known, also in containers that were made anew since. */
  runs(instance: string): readonly InstanceRun[];
  /** When a container was started last, by the engine's clock, also when it has ended since; null: never, or it is behind a closed gate. */
  startedAt(containerId: string): Promise<string | null>;
  exec(
    containerId: string,
    options: {
      command: readonly string[];
      isTty: boolean;
      env?: readonly string[];
      /** Absent: those of the container. */
      user?: string;
      workingDir?: string;
      signal: AbortSignal;
    },
  ): Promise<ExecSession>;
  /** Puts a local image into the blob plane. Rejects IMAGE_UNAVAILABLE when the engine does not have it, and may not pull it. */
  pushImage(
    reference: string,
    options: {
      signal: AbortSignal;
      /** From its registry, when the engine does not have it; `anew`: also when it has. Absent: no. */
      mayPull?: boolean | 'anew';
      /** For which it is pulled. Absent: that of this host. */
      platform?: string;
      onProgress: (what: string, doneBytes: number, totalBytes: number) => void;
    },
  ): Promise<{
    reference: string;
    manifest: Hash;
    imageId: string;
    sizeBytes: number;
    /** As `imagePlatform`. */
    platform?: string | null;
    layers: readonly Hash[];
  }>;
  /** Data of images that this host's engine keeps; see `VolumeFact`. */
  volumes(): Promise<readonly VolumeDetails[]>;
  /** Deletes one with all that is in it. Rejects NOT_FOUND, and CONFLICT while a container has it. */
  removeVolume(name: string): Promise<void>;
  /** Volumes with a name and with files that somebody else has made. */
  othersVolumes(): Promise<readonly OthersVolume[]>;
  /** Image id of a local image, null when the engine does not have it. */
  localImageId(reference: string): Promise<string | null>;
  /** Asks its registry, and fetches nothing. Null: the registry does not have it for this host, or does not answer. */
  atRegistry(reference: string): Promise<AtRegistry | null>;
  /** System and processor of a local image, such as 'linux/arm64'; null: the engine does not have it, or it does not say. */
  imagePlatform(reference: string): Promise<string | null>;
  /** Ports that a local image declares, as '8123/tcp'; none where the engine does not have it. */
  imagePorts(reference: string): Promise<readonly string[]>;
  /** Null: the engine does not have it. */
  imageHints(reference: string): Promise<ImageHints | null>;
  /** Does a local image bring a health check? Null: the engine does not have it. */
  imageHealth(reference: string): Promise<boolean | null>;
  /** When this host got what the cluster holds under a name, by its wall clock; null: nobody knows. */
  imageSinceMs(held: { readonly manifest: Hash }): Promise<number | null>;
  /**
   * Compares the image that this host has under a name with the one that the cluster holds under it. Their ids alone do not tell,
   * because engines differ in what an id is. `other`: both are of one time, or nobody knows which of them is older.
   */
  compareImage(
    reference: string,
    held: { readonly manifest: Hash; readonly imageId: string },
  ): Promise<'same' | 'older' | 'newer' | 'other'>;
  engine(): Promise<{
    state: 'ok' | 'absent' | 'hung';
    version?: string;
    apiVersion?: string;
    endpoint: string;
    /** Where images and containers are, as the engine sees its host. */
    dataDir?: string;
    /** Of one that answers, and still cannot do all that is needed. */
    faults?: readonly EngineFault[];
    reason?: string;
  }>;
}

/** An image's own word on how it is run. */
export interface ImageHints {
  /** As '8123/tcp'. */
  readonly ports: readonly string[];
  readonly volumes: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export interface EngineFault {
  readonly text: string;
  readonly todo: string;
}

export interface AtRegistry {
  /** 'sha256:…', of all that the registry has under the name. */
  readonly digest: string;
  /** 'linux/amd64', as far as the registry says. */
  readonly platforms: readonly string[];
}

export interface OutputLine {
  readonly stream: 'stdout' | 'stderr';
  /** Exact moment (`plugins/shared/moments.ts`), by the engine's clock. */
  readonly at: string;
  /** Without its line feed. What is no UTF-8 is replaced, terminal escapes stay. */
  readonly text: string;
  /** Of a line that is too long; the text ends with '…' then. */
  readonly leftOutBytes?: number;
}

/** Exact moments, both exclusive. Null: no bound. */
export interface OutputSpan {
  readonly after: string | null;
  readonly before: string | null;
}

/** One try: from a start of the program to its end. Times are exact moments. */
export interface InstanceRun {
  /** Null: nobody saw it begin. */
  readonly startedAt: string | null;
  /** After all that it has said. Null: it runs. */
  readonly endedAt: string | null;
  /** Null: it runs, or nobody knows. */
  readonly exitCode: number | null;
  /** For people: 'exit code 1', 'stopped by Trellis'. */
  readonly text: string;
  /** Trellis has ended it: that is no failure. */
  readonly isOwn?: true;
}

export interface VolumeDetails extends VolumeFact {
  /** Null: the engine does not say. */
  readonly bytes: number | null;
}

export interface OthersVolume {
  readonly name: string;
  /** In which its files are, as the engine sees its host. */
  readonly directory: string;
  /** Project of Docker Compose, and the volume's name in the file of that; null: made by something else. */
  readonly project: string | null;
  readonly volume: string | null;
}

export interface ExecSession {
  /** Output; with a tty everything is 'stdout'. */
  readonly output: AsyncIterable<{ stream: 'stdout' | 'stderr'; bytes: Uint8Array }>;
  /** Resolves when there is room for more: whoever waits for that loses nothing, however slowly the command reads. */
  write(bytes: Uint8Array): Promise<void>;
  /** Half-close: no more input. */
  end(): void;
  resize(columns: number, rows: number): Promise<void>;
  /** Settles after output has ended. */
  exitCode(): Promise<number>;
}

/** The desired slice of one host. Everything a plugin needs, nothing it has to ask for. */
export interface DesiredView extends ViewFiles {
  readonly clusterId: ClusterId;
  /** First 8 digits of the cluster id: prefix of everything we own. */
  readonly cluster8: string;
  readonly hostId: HostId;
  readonly hostName: string;
  readonly env: string;
  /** Where members reach this host; ports for members are published here. */
  readonly advertise: string;
  /** Address on this host to which service names lead, e.g. '169.254.71.12'; the same on every host of the cluster. */
  readonly virtualAddress: string;
  /** Instances that must run here, in start order (dependencies first). */
  readonly instances: readonly DesiredInstance[];
  /** Instances that this host has but the plan has given to others and which may still run (draining, hand-back). */
  readonly keep: readonly string[];
  /** Kept instances whose traffic others take now: each ends as soon as nobody needs it any more. Absent: none. */
  readonly leaving?: readonly Leaving[];
  /**
   * A daemon that has just started does not know yet what runs here and elsewhere: what it would end or replace for that may be
   * right as it is, and stays until it knows. Absent: it knows.
   */
  readonly isEarly?: boolean;
  /** Storage of this host's roles. Absent: none. */
  readonly storage?: readonly DesiredStorage[];
  /** Every service of the environment with its number and where it can be reached now. */
  readonly routes: readonly ServiceRoute[];
  /** Absent: this host carries no site. */
  readonly balancer?: DesiredBalancer;
  /** Ports that sites lead to, as '<service>/<port>'. Absent: none. */
  readonly balanced?: readonly string[];
  /** Absent: none. */
  readonly siteNames?: readonly SiteName[];
  /** Absent: this host closes nothing. */
  readonly firewall?: DesiredFirewall;
}

export interface DesiredInstance extends InstanceFiles {
  readonly service: string;
  readonly serviceId: ObjectId;
  readonly slot: Slot;
  /** '<service>-<slot>', label `trellis.instance`. */
  readonly instance: string;
  /** 'trellis-<cluster8>-<service>-<slot>'. */
  readonly containerName: string;
  /** As the user wrote it. */
  readonly image: string;
  /** Set when the cluster holds the image: fetch this manifest blob, run this image id. */
  readonly clusterImage: { readonly manifest: Hash; readonly imageId: string } | null;
  readonly command: readonly string[];
  /** Rendered. */
  readonly env: Readonly<Record<string, string>>;
  readonly ports: readonly ServicePort[];
  /** How far fixed ports reach, by port name. No part of the spec. */
  readonly publish?: Readonly<Record<string, PortReach>>;
  readonly resources: { readonly cpu?: number; readonly memoryBytes?: number };
  readonly health?: HealthCheck;
  /** For the health check, by container port. No part of the spec. */
  readonly siteRequests?: Readonly<Record<number, SiteRequest>>;
  readonly dependsOn: readonly Dependency[];
  readonly stopGraceMs: number;
  /** False: present but stopped. An exclusive one that is enabled runs while its gate is open, and only then. */
  readonly isEnabled: boolean;
  /** 'unless-stopped' for work that may run twice. */
  readonly restart: 'unless-stopped' | 'on-failure' | 'no';
  /** Present: runs under a lease. The container is created beforehand, in the gate, and started only while the gate is open. */
  readonly exclusive?: ExclusiveInstance;
  /** Directories of this host that are mounted. */
  readonly mounts?: readonly DesiredMount[];
  /** Part of a storage in which what the image declares as volumes is kept. Absent: wherever the engine keeps volumes. */
  readonly imageVolumes?: { readonly storage: string; readonly directory: string };
  /** Services of this host that must be 'started', 'healthy' or 'done' before it runs for the first time. No part of the spec. */
  readonly waitFor?: Readonly<Record<string, string>>;
  /** When its program is not started again: 'on-error', 'on-error:TIMES' or 'never'; absent: always. No part of the spec. */
  readonly whenEnded?: string;
  /** Present: the service is a job, and runs when it is due. Its container is made for one run, and started once at most. */
  readonly run?: JobTurn;
  /** Hash of all that its service says, the same on every host. Only of jobs: one that runs once is known by it. No part of the spec. */
  readonly work?: string;
  /** How the same work has ended on another host, as far as that has told. Absent: it has not. */
  readonly endedElsewhere?: InstanceEnd;
  /**
   * Names by which it knows services that share a network with it, and their own addresses; null: the engine of this host answers for the
   * name, or nobody does. They come before names of other services. No part of the spec. Absent: there are none.
   */
  readonly networkNames?: Readonly<Record<string, string | null>>;
  /** Further settings of the container, without those above. Absent: none. */
  readonly settings?: ContainerSettings;
  /** Hash of what its service says of its containers, the same on every host. No part of the spec. */
  readonly revision?: string;
  /**
   * The service has changed, and this describes the instance as it was before: the change waits for its turn, or was taken back. No part
   * of the spec.
   */
  readonly isFormer?: true;
  /** Another host serves for it until this one does. No part of the spec. Absent: none does. */
  readonly isComing?: true;
  /** How a container that runs is replaced. Absent: at once, the old one first. No part of the spec. */
  readonly replacement?: Replacement;
  /** Hash of all of the above that shape the container; label `trellis.spec`. A difference recreates it. */
  readonly spec: string;
}

export interface JobTurn {
  /** Names the run. Part of the spec; label `trellis.run`. 0: the container is only made ready. */
  readonly number: number;
  /** False: the run is over, or there was none yet. */
  readonly mayStart: boolean;
}

export interface Leaving {
  /** '<service>-<slot>'. */
  readonly instance: string;
  /** The instance may go on for so long with the connections that it has. */
  readonly drainMs: number;
}

export interface Replacement {
  /** False: a container that runs stays although it does not fit, because others of its service are replaced now. */
  readonly mayBegin: boolean;
  /** A change under way wants this description, and it serves nowhere yet: every container of it is tried. Absent: it is no such one. */
  readonly isUnproven?: true;
  /** The new container serves before the old one ends. False: the two cannot run beside each other. */
  readonly isNewFirst: boolean;
  /** Until the new one serves. */
  readonly healthTimeoutMs: number;
  /** The new one must serve for so long before it gets traffic; 0 where the same has served elsewhere. */
  readonly watchMs: number;
  /** The old one may go on for so long with the connections that it has. */
  readonly drainMs: number;
  /** Number of the service's last change: a version that was refused is tried again by another one. Absent: it never changed. */
  readonly change?: number;
  /** The image that the instance is to have when its turn comes: fetched meanwhile. Absent: that of its description. */
  readonly nextImage?: Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'>;
  /**
   * A command that has to end well in a container of its own before this description is tried anywhere, once for each change. `lease`
   * and `number` name the change. Absent: there is none, or it has ended well.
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
   * Present: part of the storage at this path, made before the container is started if it is missing; while it is empty it
   * begins with `begin`. Absent: all of a storage, which is there.
   */
  readonly part?: {
    readonly storage: string;
    readonly begin: StoragePart['begin'];
    /** A single file, which is replaced whenever `begin` has another content than last time. */
    readonly isBrought?: true;
  };
}

export interface DesiredStorage {
  readonly id: ObjectId;
  readonly name: string;
  readonly driver: 'local' | 'sync';
  /** The method for new storage. Absent: some hosts may run a release without snapshots, so it is rsync. */
  readonly replication?: 'snapshots' | 'rsync';
  /** Shortest time between two replicated versions. Absent: one second. */
  readonly intervalMs?: number;
  /** Automatic snapshots to keep. Absent: the defaults. */
  readonly retention?: {
    readonly hourly?: number | undefined;
    readonly daily?: number | undefined;
  };
  readonly path: string;
  /** Null: it needs none, or this host could not take it up now. */
  readonly lease: string | null;
  /** Held here, under this epoch; null: a replica. */
  readonly epoch: number | null;
  /** An operator's word on whose files count, as if that host had run on it under this number. Absent: none. */
  readonly begin?: StorageBegin;
  /** Hosts that may have a copy. Absent: nobody may copy from here. */
  readonly hosts?: readonly HostId[];
  /** The host that holds the storage, as far as known: a replica copies from there. */
  readonly active: {
    readonly host: HostId;
    readonly address: string;
    readonly apiPort: number;
    readonly epoch: number;
  } | null;
}

export interface ExclusiveInstance {
  /** Name of the lease, e.g. 'service/prod/…'. */
  readonly lease: string;
  /** Parent cgroup without driver's spelling, e.g. 'trellis-x-1a2b3c4d-…'. Part of the spec. */
  readonly gate: string;
  /** Host directory with `epoch` and `lease.json`; mounted read-only at /run/trellis/lease. Part of the spec. */
  readonly leaseDir: string;
  /** Epoch under which it must run now; null: the lease is not held here or its gate is closed, it must not be started. */
  readonly epoch: number | null;
  /**
   * Name of another host that still has the service as it was before it came under this lease, and may run it. It must not be
   * started meanwhile; what runs already goes on. No part of the spec. Absent: there is none.
   */
  readonly heldBackBy?: string;
}

export interface ServiceRoute {
  readonly service: string;
  /** '<service>.<env>.internal', which leads to the cluster's address. */
  readonly name: string;
  /**
   * The service's own address, e.g. '169.254.33.7', the same on every host: its ports answer there under the numbers that they have
   * inside, and its plain name leads there. Absent: not every host of the environment knows of such addresses.
   */
  readonly address?: string;
  readonly ports: readonly RoutePort[];
}

export interface RoutePort {
  readonly name: string;
  readonly protocol: 'tcp' | 'udp';
  /** Cluster-wide number, 20000 to 29999. */
  readonly number: number;
  readonly container: number;
  /**
   * Ports inside those containers that listen on another one, by address: they were made before the service was changed. Absent: there
   * are none.
   */
  readonly inside?: Readonly<Record<string, number>>;
  /** Container addresses of instances on this host that may get traffic now. Sorted. */
  readonly local: readonly string[];
  /** Advertised addresses of other hosts that have a live instance; each forwards `number` to its own. Sorted. */
  readonly remote: readonly string[];
  /**
   * Container addresses of this host's instances for what other hosts send here; absent: `local`. Others decide whether
   * to send, and do so the moment they hear that an instance is well: the way in must be open before. Sorted.
   */
  readonly inbound?: readonly string[];
  /** The fixed port on hosts, where the service has one. */
  readonly fixed?: FixedPort;
  /** Only one may run: whoever was a target before the present one is dead, or stands still for good. */
  readonly isExclusive?: boolean;
}

export interface FixedPort {
  readonly number: number;
  /** `host`: found on the host where an instance runs. */
  readonly reach: 'host' | PortReach;
  /** On every address of a host, not only on the advertised one. */
  readonly isPublic: boolean;
}

/** Rules lead fixed ports to containers, so that the engine need not publish them. The names plugin provides it. */
export interface PortForwarding {
  /** False: this host does not let us, and the engine has to publish it. */
  canForward(port: FixedPort, advertise: string): boolean;
  /** Does a rule of this host lead to this container's address, as far as is known? */
  leadsTo(address: string): boolean;
  /** Call before a container ends to which no rule leads any more: the kernel forgets its closed connections. Never rejects. */
  forgetClosed(address: string, signal: AbortSignal): Promise<void>;
  /** Another program that listens on the port already, as people know it; null: none. */
  takenBy(
    port: FixedPort,
    place: { readonly protocol: 'tcp' | 'udp'; readonly advertise: string },
  ): Promise<string | null>;
}
