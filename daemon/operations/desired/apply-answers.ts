/** Notes of `apply` and `plan` on a file, as programs parse them. A contract: add fields, never change or drop one. */

/** Consequences of an apply for things that are there already, where no step tells them. */
export interface ApplyNotes {
  /** '<kind> <name>' of what this source made and the file has no longer; it stays without `prune`. */
  readonly absent: readonly string[];
  /** Services of the file that somebody has stopped. */
  readonly stopped: readonly string[];
  readonly unused: readonly UnusedFiles[];
  /** Services that share a network and may be on different hosts. Absent: none, or the daemon does not say. */
  readonly apart?: readonly ApartServices[];
  /** Storage that does not begin on the host that was named for it. Absent: none, or the daemon does not say. */
  readonly settled?: readonly SettledStorage[];
  /** Fields that the file leaves out, and that stay all the same. Absent: none, or the daemon does not say. */
  readonly foreign?: readonly ForeignFields[];
  /** Of a plan or a dry run. Absent: none, it is being done, or the daemon does not say. */
  readonly unseenImages?: readonly UnseenImage[];
  /** One for each replicated storage. Absent: none, or the daemon does not say. */
  readonly replication?: readonly ReplicationNote[];
}

export interface ReplicationNote {
  readonly storage: string;
  /** 'snapshots' or 'rsync'. */
  readonly method: string;
  /** The storage has never been active, so `method` is a prediction. */
  readonly isNew: boolean;
  /** Why it uses rsync, or another method than its file says; null: neither is the case. */
  readonly reason: string | null;
  /** The storage's services also mount NFS or CIFS volumes, which are not replicated. */
  readonly hasNetworkVolumes?: boolean;
}

/** An object of another file, as `apply`, `plan` and `diff` tell of it. */
export interface ForeignFields {
  /** 'service site'. */
  readonly object: string;
  /** Source that it belongs to. */
  readonly source: string;
  /** 'resources/memoryBytes'. */
  readonly fields: readonly string[];
}

export interface ApartServices {
  readonly network: string;
  /** In the file. */
  readonly service: string;
  readonly other: string;
}

/** There before somebody named a host on which it should begin. */
export interface SettledStorage {
  readonly storage: string;
  /** On which it is active, or its files are. */
  readonly hosts: readonly string[];
  /** The host that was named. */
  readonly beginOn: string;
  /** Other hosts have its files too. */
  readonly isCopied: boolean;
}

/** Files that services wrote, and none uses any more. */
export interface UnusedFiles {
  /** On the hosts of the storage. */
  readonly path: string;
  /** The service that has another directory in its place, and which. */
  readonly service?: string;
  readonly instead?: string;
}

/** An image that services are to run, and that neither the cluster nor this host has. No registry was asked for it. */
export interface UnseenImage {
  readonly image: string;
  /** Services that are to run it. */
  readonly services: readonly string[];
  /** All that waits until these run, directly or not. */
  readonly waiting: readonly WaitingService[];
  /** False: this host's engine was not asked either. */
  readonly isLookedFor: boolean;
}

/** An image that the command line would build before it applies; no daemon knows of it. */
export interface ImageToBuild {
  readonly service: string;
  readonly image: string;
  /** Where its sources are, for people. */
  readonly from: string;
  /** The image is looked for at its registry first. */
  readonly isFallback: boolean;
}

/** `image find`: for those who build images here that are nowhere. */
export interface ImagesFound {
  /** Of this host's engine. Null: the daemon runs without one. */
  readonly endpoint: string | null;
  /** Images that can be fetched. */
  readonly found: readonly {
    readonly image: string;
    readonly at: 'host' | 'cluster' | 'registry';
  }[];
}

export interface WaitingService {
  readonly service: string;
  /** One of those that its file names. */
  readonly waitsFor: string;
}

/** A project that was applied from a directory of this host: a new one may be the same under another name. */
export interface FormerProject {
  readonly name: string;
  readonly directory: string;
  /** Without the project's name in front. */
  readonly services: readonly string[];
  /** By these names, without tags and without the project's name in front. Absent: a host of an earlier release has answered. */
  readonly images?: Readonly<Record<string, string>>;
}
