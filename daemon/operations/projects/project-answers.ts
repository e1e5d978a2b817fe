/** Answers about projects: what one of some name would stand on. Types only, for the daemon and whoever asks it. */
import type { OthersVolume } from '../../../plugins/api.ts';
import type { FormerProject } from '../desired/apply-answers.ts';
import type { WorkState } from '../services/service-answers.ts';

/** Ground for a project of some name. */
export interface ProjectGround {
  /** Of the environment: hosts know fields up to this one. Absent: a host of an earlier release has answered. */
  readonly level?: number;
  /** As it is now; null: there is none of this name. */
  readonly project: {
    readonly role: string;
    readonly mayMove: boolean;
    readonly source: string;
    /** From where it was applied last. Absent: nobody knows. */
    readonly origin?: {
      readonly host: string;
      readonly isSelf: boolean;
      readonly directory: string;
    };
    /** Profiles whose services the project has, besides services without a profile. Absent: none. */
    readonly profiles?: readonly string[];
    /** Images of its services, without tags, by their names in the file. Absent: a host of an earlier release has answered. */
    readonly images?: Readonly<Record<string, string>>;
    /** Packed files travel with it, see `file salt`. Absent: a host of an earlier release has answered. */
    readonly hasFiles?: boolean;
    /** Host that holds its lease. Absent: none does, or it has none. */
    readonly runsOn?: string;
  } | null;
  readonly roles: readonly { readonly name: string; readonly hosts: readonly string[] }[];
  readonly hosts: readonly {
    readonly name: string;
    readonly roles: readonly string[];
    readonly isSelf: boolean;
    readonly isAlive: boolean;
    /** Why it cannot hold leases; null: it can. */
    readonly leaseFault: string | null;
    /** For a new project: the only voter of two hosts. Absent: no. */
    readonly isSoleVoter?: true;
    /** Something lies where a new project would have its data. */
    readonly hasFiles: boolean;
    /** Of the directories and devices that were asked for. Absent: nobody asked, or the host does not say. */
    readonly lacks?: readonly string[];
    /** Ports that services there have on that host alone: '8123/tcp'. Absent: a host of an earlier release has answered. */
    readonly ports?: readonly string[];
  }[];
  /** Ports of the images that were asked about, where they are known to declare any. */
  readonly declared?: Readonly<Record<string, readonly string[]>>;
  /** Do the images that were asked about bring a health check? Without those that nobody here knows. */
  readonly checks?: Readonly<Record<string, boolean>>;
  /** Volumes with files that this host's engine has from elsewhere. Absent: the project is not new, or nobody knows. */
  readonly volumes?: readonly OthersVolume[];
  /** Other projects that were applied from this host last. Absent: the project is not new. */
  readonly others?: readonly FormerProject[];
  /** Volumes of a new project for which this host has files already, by their directories. */
  readonly begun?: readonly string[];
}

export interface ProjectRow {
  /** Name of a Compose project, or the path of another file: `project stop` takes both. */
  readonly name: string;
  /** Where its storage is active, then all others on which something of it runs. */
  readonly hosts: readonly string[];
  readonly services: readonly { readonly name: string; readonly condition: WorkState }[];
}
