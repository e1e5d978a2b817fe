/**
 * Types for the notes that `apply` and `plan` return about a file. These are a stable API: add fields, but never change
 * or remove one.
 */
import type { Obstacle, Protection } from './protection.ts';

/** Side effects that applying a file has on existing services and storage, and that the plan's steps do not show. */
export interface ApplyNotes {
  /**
   * Objects ('<kind> <name>') that an earlier version of the file created but that are no longer in it. They are kept
   * unless `prune` is set.
   */
  readonly absent: readonly string[];
  /** Services in the file that an operator has stopped. */
  readonly stopped: readonly string[];
  readonly unused: readonly UnusedFiles[];
  /**
   * Services that share a network but may run on different hosts. Omitted if there are none or the daemon does not
   * report them.
   */
  readonly apart?: readonly ApartServices[];
  /**
   * Storage that is not initialized on the requested host because it already exists. Omitted if there is none or the
   * daemon does not report it.
   */
  readonly settled?: readonly SettledStorage[];
  /**
   * Fields that the file omits but that keep their values. Omitted if there are none or the daemon does not report
   * them.
   */
  readonly foreign?: readonly ForeignFields[];
  /**
   * Images that were not found in the cluster or on this host, for a plan or dry run. Omitted if there are none, in a
   * real apply, or if the daemon does not report them.
   */
  readonly unseenImages?: readonly UnseenImage[];
  /** One note for each replicated storage. Omitted if there are none or the daemon does not report them. */
  readonly replication?: readonly ReplicationNote[];
  /** Set for a Compose project, unless the daemon is too old to report it. */
  readonly survival?: Survival;
  /** The verdict from which `survival` is derived. Older releases omit it. */
  readonly protection?: Protection;
  /** Set for a Compose project. Older releases omit it. */
  readonly outline?: ProjectOutline;
}

/** What a client needs to describe a project briefly, and to leave out what the user already knows. */
export interface ProjectOutline {
  readonly project: string;
  readonly services: readonly string[];
  readonly isNew: boolean;
  /** Whether the verdict differs from that of the deployed project, or has a new reason. */
  readonly isVerdictNew: boolean;
  /** The plan's warnings that only repeat the verdict. */
  readonly verdictWarnings: readonly string[];
  /** Whether the verdict is about one of several environments, and not about the whole cluster. */
  readonly hasEnvironments: boolean;
}

export interface Survival {
  /** Whether the project keeps running after the loss of any one host, once its replicas are in sync. */
  readonly survives: boolean;
  /** Whether more than one host stores the project's storage. */
  readonly isReplicated: boolean;
  readonly obstacles: readonly Obstacle[];
}

export interface ReplicationNote {
  readonly storage: string;
  /** The replication method: 'snapshots' or 'rsync'. */
  readonly method: string;
  /** True if the storage has not been used on any host yet, so that `method` is only a prediction. */
  readonly isNew: boolean;
  /** Why the storage uses rsync or a different method than its file specifies. Null if neither applies. */
  readonly reason: string | null;
  /** The storage's services also mount NFS or CIFS volumes, which are not replicated. */
  readonly hasNetworkVolumes?: boolean;
}

/**
 * Fields of an object that the applied file omits but that keep their values, because the object belongs to another
 * file. Reported by `apply`, `plan` and `diff`.
 */
export interface ForeignFields {
  /** The object's kind and name, such as 'service site'. */
  readonly object: string;
  /** The source (file or project) that the object belongs to. */
  readonly source: string;
  /** Field paths, such as 'resources/memoryBytes'. */
  readonly fields: readonly string[];
}

export interface ApartServices {
  readonly network: string;
  /** The service in the applied file. */
  readonly service: string;
  readonly other: string;
}

/** Storage that was requested to be created on a specific host but already exists, so the request had no effect. */
export interface SettledStorage {
  readonly storage: string;
  /** The hosts on which the storage is active or has its files. */
  readonly hosts: readonly string[];
  /** The host that was requested for initialization. */
  readonly beginOn: string;
  /** Whether other hosts also have a replica of the files. */
  readonly isCopied: boolean;
}

/** A data change: files that a service has written and no longer finds, or a written file that is replaced. */
export interface UnusedFiles {
  /** The path of the files on the storage's hosts. */
  readonly path: string;
  /** The service that now mounts a different directory instead. `instead` is that directory. */
  readonly service?: string;
  readonly instead?: string;
  /** The size of the files, or null if it is unknown. Older releases omit this and `text`. */
  readonly bytes?: number | null;
  /** Describes the change, and how to keep the data. */
  readonly text?: string;
}

/** An image that services need and that is neither in the cluster nor on this host. Registries were not checked for it. */
export interface UnseenImage {
  readonly image: string;
  /** The services that use the image. */
  readonly services: readonly string[];
  /** All services that cannot start until the services that use the image have started, directly or indirectly. */
  readonly waiting: readonly WaitingService[];
  /** Whether this host's container engine was checked for the image. */
  readonly isLookedFor: boolean;
}

/** An image that the CLI would build before applying the file. Only the CLI uses this type; daemons never send it. */
export interface ImageToBuild {
  readonly service: string;
  readonly image: string;
  /** The location of the image's sources, for display. */
  readonly from: string;
  /** Whether the image is built only if it cannot be found in its registry. */
  readonly isFallback: boolean;
}

/** Response of `image find`, which clients use to decide which missing images to build on this host. */
export interface ImagesFound {
  /** The endpoint of this host's container engine, or null if the daemon runs without one. */
  readonly endpoint: string | null;
  /** The CPU architecture that most hosts have, such as 'amd64'. */
  readonly architecture?: string | null;
  /** The images that are available, and where each was found. */
  readonly found: readonly {
    readonly image: string;
    readonly at: 'host' | 'cluster' | 'registry';
    /** The version that the cluster stores. Omitted if it is unknown. */
    readonly stored?: StoredVersion;
    /** The versions that projects have instead, by project. */
    readonly projects?: Readonly<Record<string, StoredVersion>>;
    /** The VOLUME paths of an image on this host. Only other hosts are told. */
    readonly volumes?: readonly string[];
  }[];
}

export interface StoredVersion {
  readonly imageId: string;
  readonly createdMs: number;
}

export interface WaitingService {
  readonly service: string;
  /** The dependency that this service is waiting for, as listed in its file. */
  readonly waitsFor: string;
}

/**
 * A project that was previously applied from a directory on this host. Used to detect that a new project is the same
 * one under a different name.
 */
export interface FormerProject {
  readonly name: string;
  readonly directory: string;
  /** Service names without the project name prefix. */
  readonly services: readonly string[];
  /**
   * The image of each service, without its tag and without the project name prefix. Omitted by hosts that run an older
   * release.
   */
  readonly images?: Readonly<Record<string, string>>;
}
