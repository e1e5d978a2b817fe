/** Response types for projects, shared by the daemon and its clients. */
import type { StoredVariables } from '../../crdt/compose/variables.ts';
import type { UnmanagedVolume } from '../../plugins/container-runtime.ts';
import type { Obstacle, Protection } from './protection.ts';
import type { FormerProject } from './apply.ts';
import type { ServiceState, WorkState } from './service.ts';
import type { FilePermissions } from '../../crdt/compose/project-files.ts';
import type { ProjectUser } from '../../crdt/projects/users.ts';
import { type DeploymentSummary } from './deployment.ts';

/** The cluster details that a client needs to turn a Compose project of a given name into desired state. */
export interface ProjectGround {
  /** The environment's feature level, which determines the fields that hosts support. Omitted by older releases. */
  readonly level?: number;
  /** The existing project with this name, or null if there is none. */
  readonly project: {
    readonly role: string;
    readonly mayMove: boolean;
    readonly source: string;
    /** The host and directory from which the project was last applied. Omitted if unknown. */
    readonly origin?: {
      readonly host: string;
      readonly isSelf: boolean;
      readonly directory: string;
    };
    /** The enabled Compose profiles. Services without a profile are always included. Omitted if there are none. */
    readonly profiles?: readonly string[];
    /** The remembered `--secret` and `--plain` flags, such as 'plain API_KEY'. Omitted if there are none. */
    readonly secretChoices?: readonly string[];
    /** The image of each service without its tag, keyed by the service's name in the file. Omitted by older releases. */
    readonly images?: Readonly<Record<string, string>>;
    /** Whether files were uploaded to the cluster with the project. Omitted by older releases. */
    readonly hasFiles?: boolean;
    /** The host that holds the project's lease. Omitted if the project has no lease or no host holds it. */
    readonly runsOn?: string;
  } | null;
  /** What each Compose project has that Docker would share by name or path. Omitted by older releases. */
  readonly resources?: readonly ProjectResources[];
  /** The host directories that `project import-dir` has copied into the project. Omitted by older releases. */
  readonly imported?: readonly string[];
  /** Set if the private network is off, so that only declared ports work between hosts. */
  readonly isPlainNetwork?: true;
  /** Set if `apply` accepts the parameter `empty`. Omitted by older releases. */
  readonly takesEmpty?: true;
  /** The source of each secret that has a value and whose name starts with the project's. Omitted if there are none. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** The project's stored variables. Omitted by older releases. */
  readonly stored?: StoredVariables;
  readonly roles: readonly { readonly name: string; readonly hosts: readonly string[] }[];
  readonly hosts: readonly {
    readonly name: string;
    readonly roles: readonly string[];
    readonly isSelf: boolean;
    readonly isAlive: boolean;
    /** Why the host cannot hold leases, or null if it can. */
    readonly leaseFault: string | null;
    /**
     * Set if this host is the only lease voter in a two-host environment. Reported only for a project that does not
     * exist yet.
     */
    readonly isSoleVoter?: true;
    /**
     * The number of projects that the host runs. Omitted by older releases, and for a host that should get no new one
     * because it is drained, has no container engine or has another CPU architecture than the host that responds.
     */
    readonly projects?: number;
    /** Whether the host already has files in the directory where a new project would store its data. */
    readonly hasFiles: boolean;
    /** When an earlier storage stopped using those files, by that host's clock. Omitted if it is unknown. */
    readonly filesUsedUntilMs?: number;
    /** Set if another host took over after this one had written those files. */
    readonly hasOutdatedFiles?: true;
    /**
     * The requested directories and devices that the host is missing. Omitted if none were requested or the host did
     * not report them.
     */
    readonly lacks?: readonly string[];
    /** Ports that services use on this host only, such as '8123/tcp'. Omitted by older releases. */
    readonly ports?: readonly string[];
  }[];
  /** The exposed ports of the requested images, for those that are known to expose any. */
  readonly declared?: Readonly<Record<string, readonly string[]>>;
  /** Whether each requested image defines a health check. Images that are not available on this host are omitted. */
  readonly checks?: Readonly<Record<string, boolean>>;
  /** The `USER` of the same images, or '' for root. Omitted by older releases. */
  readonly users?: Readonly<Record<string, string>>;
  /**
   * Non-empty volumes in this host's container engine that Trellis does not manage. Omitted if the project already
   * exists or the engine could not be queried.
   */
  readonly volumes?: readonly UnmanagedVolume[];
  /** Other projects that were last applied from this host. Omitted if the project already exists. */
  readonly others?: readonly FormerProject[];
  /** Like `others`, for the other hosts. Omitted by older releases. */
  readonly othersElsewhere?: readonly FormerProject[];
  /** The directory names of a new project's volumes that already contain files on this host. */
  readonly begun?: readonly string[];
}

export interface ProjectResources {
  readonly project: string;
  /** The directory from which the project was last applied, or null unless that was on this host. */
  readonly directory: string | null;
  /** The mounted volumes. `name` is null unless the Compose file sets one. */
  readonly volumes: readonly { readonly key: string; readonly name: string | null }[];
  /** The directories on this host of which the project has a writable copy. */
  readonly copied: readonly string[];
  /** The host that the project is pinned to, and the paths that it mounts there. */
  readonly pinnedTo: string | null;
  readonly hostPaths: readonly string[];
  /** The project's own networks, and its containers' names other than the service names. */
  readonly networks: readonly string[];
  readonly aliases: readonly string[];
  /** All names of its containers in lowercase, and the `hostname`s among them that Docker resolves for the whole host. */
  readonly names: readonly string[];
  readonly hostnames: readonly string[];
}

export interface ProjectRow {
  /** The name of a Compose project, or the path of another file. `project stop` accepts both. */
  readonly name: string;
  /** The worst state of its services. Older releases omit it. */
  readonly state?: ServiceState;
  /** The host where the project's storage is active, followed by all other hosts that run its instances. */
  readonly hosts: readonly string[];
  readonly services: readonly { readonly name: string; readonly condition: WorkState }[];
  /** Omitted until the project has been planned, and by older releases. */
  readonly protection?: Protection;
  /** The latest deployment. Omitted if none is recorded. */
  readonly deployment?: DeploymentSummary;
  /** The projects that join one of its networks or depend on one of its services. Omitted if there are none. */
  readonly users?: readonly ProjectUser[];
  /** The projects that it uses. Omitted if there are none. */
  readonly uses?: readonly string[];
}

export interface ProjectDetails extends ProjectRow {
  /** The reasons of `protection` as sentences. Null until the project has been planned. */
  readonly obstacles: readonly Obstacle[] | null;
  /** Set if the project is from before feature level 10, and `project isolate` has not been run. */
  readonly awaitsIsolation?: true;
}

/** The salt in the hashes of a project's files, which prevents guessing their contents from a hash. */
export interface ProjectSalt {
  /** The salt, or null if none of the project's files has one. */
  readonly salt: string | null;
  /** The hashes of all files that the project has uploaded to the cluster. */
  readonly names: readonly string[];
  /** The owner and mode of the files that containers may write to, by hash. Omitted by older releases. */
  readonly permissions?: Readonly<Record<string, Required<FilePermissions>>>;
}
