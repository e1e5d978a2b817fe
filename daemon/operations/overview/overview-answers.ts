/**
 * Shapes of the answers about the cluster as a whole, its alerts and its events: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { EventEntry } from '../../node-api.ts';
import type { ExclusiveRow, QuorumAnswer } from '../leases/lease-answers.ts';
import type { HostState } from '../hosts/host-answers.ts';
import type { UnheardHost } from '../unheard-host.ts';
import type { ServiceRow } from '../services/service-answers.ts';
import type { EditAnswer } from '../edit-answers.ts';

export interface AlertAckAnswer extends EditAnswer {
  /** Ids of the alerts. */
  readonly acknowledged: readonly string[];
}

export interface StatusAnswer {
  /** Nothing differs. */
  readonly ok: boolean;
  readonly cluster: string;
  readonly env: string;
  readonly services: readonly ServiceRow[];
  readonly hosts: readonly {
    readonly name: string;
    readonly state: HostState;
    readonly spare: boolean;
  }[];
  readonly conflicts: number;
  /** Parts of the documents that cannot be used. */
  readonly problems: readonly string[];
  readonly alarms: readonly EventRow[];
  /** Alerts that are not over, acknowledged or not. */
  readonly alerts: readonly AlertRow[];
  /** Exclusive services that should run. */
  readonly exclusive: readonly ExclusiveRow[];
  readonly quorum: QuorumAnswer;
  readonly unplaceable: readonly string[];
  /** Inputs of the plan have changed since it was committed. */
  readonly planIsStale: boolean;
  /** One line for each difference. */
  readonly differences: readonly string[];
  /** One line for each storage of which files were set aside, which is no difference. Absent: none, or an earlier release. */
  readonly setAside?: readonly string[];
  /** One line for each long copy in progress, and for each failover whose previous primary is away. Absent: none, or an earlier release. */
  readonly replication?: readonly string[];
  /** One line for each drained host on which something stays, or that may have been forgotten. Absent: none, or an earlier release. */
  readonly drains?: readonly string[];
  /** One line for each move that waits for a window, and for each overbooked host. Absent: none, or an earlier release. */
  readonly placing?: readonly string[];
}

export interface EventRow {
  readonly at: string;
  readonly host: string;
  readonly seq: number;
  readonly kind: string;
  readonly severity: EventEntry['severity'];
  readonly text: string;
  readonly details?: EventEntry['details'];
}

/** Something that happened at a moment: `cluster/moment`. */
export interface MomentRow {
  readonly at: string;
  /** An event of a host, an edit of an operator, or the end of an instance's program. */
  readonly what: 'event' | 'edit' | 'end';
  /** Null: it was changed for all. */
  readonly host: string | null;
  readonly severity: EventEntry['severity'];
  readonly text: string;
  /** Of an event. */
  readonly kind?: string;
  /** Of an edit. */
  readonly operator?: string;
  readonly hash?: string;
  /** Of an end. */
  readonly instance?: string;
  readonly exitCode?: number | null;
}

export interface MomentAnswer {
  readonly from: string;
  readonly until: string;
  /** Oldest first. */
  readonly rows: readonly MomentRow[];
  /** Rows that are missing, farther from the moment than those that are here. */
  readonly leftOut: number;
  /** Of these hosts only the last end of each instance is known. */
  readonly unheard: readonly UnheardHost[];
}

/** As `GET /api/v1/events` sends it: the entry as it is kept, and what `EventRow` has besides. */
export interface FollowedEvent {
  /** Id of the host. */
  readonly host: string;
  readonly hostName: string;
  readonly seq: number;
  /** Milliseconds since 1970, by the clock of that host. */
  readonly atWallMs: number;
  /** The same as ISO 8601. */
  readonly at: string;
  readonly kind: string;
  readonly severity: EventEntry['severity'];
  readonly text: string;
  readonly details?: EventEntry['details'];
}

export interface AlertRow {
  /** '<kind>:<subject>'; what `alert ack` takes. */
  readonly id: string;
  readonly kind: string;
  readonly severity: 'warn' | 'alarm';
  readonly subject: string;
  readonly text: string;
  /** The next step for a person. */
  readonly todo: string;
  /** ISO 8601, of the earliest host that reported it. */
  readonly since: string;
  /** Hosts that report it. */
  readonly reportedBy: readonly string[];
  /** Null: nobody has seen it yet. */
  readonly acknowledged: { readonly at: string; readonly operator: string | null } | null;
}
