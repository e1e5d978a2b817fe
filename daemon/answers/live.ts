/**
 * Types of the rows in the live stream, by topic and ID. A row is resent only when it changes, so rows contain
 * timestamps rather than ages. These types are public API: add fields, but never change or remove one.
 */
import type { ConflictRow } from './history.ts';
import type { EventRow } from './overview.ts';
import type { LeftWork, HostRow } from './host.ts';
import type { ChangeAnswer } from './rollout.ts';
import type { InstanceRow, ServiceRow } from './service.ts';
import type { LeaseRow } from './lease.ts';
import type { Finding } from './finding.ts';

/** A summary of the cluster. The topic has a single row with the ID 'cluster'. */
export interface LiveCluster {
  readonly name: string;
  readonly env: string;
  /** The environments that this host can show, starting with its own. Omitted if the cluster has only one. */
  readonly environments?: readonly string[];
  /** The name of the host that sends this stream. */
  readonly host: string;
  readonly version: string;
  readonly hosts: number;
  readonly hostsSeen: number;
  /** Whether `trellis status` succeeds. Older releases omit it. */
  readonly ok?: boolean;
  readonly quorum: {
    readonly mode: 'none' | 'single' | 'pair' | 'majority';
    readonly has: boolean;
    /** How many more voters can fail without losing quorum, or -1 if quorum is already lost. */
    readonly survives: number;
    readonly ifOneMoreGoes: string;
  };
  /** Other reachable hosts that serve the web UI, best first. Addresses have the form 'address:port'. */
  readonly peers: readonly {
    readonly host: string;
    readonly address: string;
    /** The host's environment, which is the one that its web UI shows. */
    readonly env?: string;
  }[];
  /** The number of plan steps that have not been applied yet. */
  readonly stepsWaiting: number;
  /** The hash of the most recent configuration change that this host knows of, or null if there is none. */
  readonly newestEdit: string | null;
  /** Why this host was removed from the cluster, or null if it is a member. */
  readonly removed: string | null;
}

export interface LiveMark {
  readonly slot: string;
  /** The host of the instance, or null if it has not been placed. */
  readonly host: string | null;
  /** The condition of the instance, with the same values as `InstanceRow.condition`. */
  readonly condition: string;
}

export interface LiveService extends ServiceRow {
  /**
   * The service's latest rollout, if it is in progress or was rolled back automatically. Lists at most 200 slots. Older
   * releases omit it.
   */
  readonly change?: ChangeAnswer;
  /**
   * The number and state of the service's latest rollout; `service/show` has the details. Omitted if there was none,
   * and by older releases.
   */
  readonly lastChange?: { readonly number: number; readonly isDone: boolean };
  /** One entry for each desired instance, up to 200. `desired` has the full count. */
  readonly marks: readonly LiveMark[];
  readonly exclusive: boolean;
  /** The Compose project or file that defines the service. */
  readonly source: string;
  /** Set if `source` is a Compose project. Omitted by older releases. */
  readonly isCompose?: true;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
  }[];
}

export interface LiveHost extends Omit<HostRow, 'isWitness' | 'lastSeenMs' | 'inventory' | 'meta'> {
  /** When the host became unreachable (ISO 8601), or null if it is reachable. */
  readonly silentSince: string | null;
  readonly instances: number;
  readonly cores: number | null;
  readonly memoryBytes: number | null;
  readonly system: string | null;
  /** Metadata set by operators, such as the host's location. */
  readonly meta: Readonly<Record<string, string>>;
  /**
   * The progress of moving services off this host, if an operator has drained it and it is reachable. Older releases
   * omit this field.
   */
  readonly drain?: LiveDrain;
}

export interface LiveDrain {
  /** When the drain began (ISO 8601), or null if unknown. */
  readonly since: string | null;
  /** Whether the drain ends automatically when the host reboots. */
  readonly endsWithBoot: boolean;
  /** The instances that remain on the host, up to 200. */
  readonly left: readonly LeftWork[];
}

export interface LiveRows {
  readonly cluster: LiveCluster;
  readonly findings: Finding;
  readonly services: LiveService;
  readonly hosts: LiveHost;
  /** The leases, without the `expiresInMs` countdown. */
  readonly leases: Omit<LeaseRow, 'expiresInMs'>;
  readonly conflicts: ConflictRow;
  /** The 200 most recent events. */
  readonly events: EventRow;
  /**
   * The instances of the requested service or host. The first message of a call contains all of them. `ageMs` and
   * `steadyMs` are always 0.
   */
  readonly instances: InstanceRow;
}

export type Topic = keyof LiveRows;

export type Rows<T extends Topic> = Readonly<Record<string, LiveRows[T]>>;

/** One message of the live stream. */
export interface LiveMessage {
  /** A cursor. Pass it in a later call to resume the stream from this message. */
  readonly mark: string;
  /**
   * Whether this message is a full snapshot that replaces all earlier rows. For `instances`, the first message of every
   * call is a full snapshot.
   */
  readonly isWhole: boolean;
  /** The time on the sending host (ISO 8601). */
  readonly at: string;
  readonly set: { readonly [T in Topic]?: Rows<T> };
  readonly gone: { readonly [T in Topic]?: readonly string[] };
}
