/**
 * Response types for cluster status, alerts and events, shared with the CLI. These types are public API: add fields,
 * but never change or remove one.
 */
import type { EventEntry } from '../node-api.ts';
import type { ExclusiveRow, QuorumAnswer } from './lease.ts';
import type { HostState } from './host.ts';
import type { UnheardHost } from './unheard-host.ts';
import type { ServiceRow } from './service.ts';
import type { EditAnswer } from './edit.ts';
import type { Finding } from './finding.ts';
import type { Protection } from './protection.ts';

export interface AlertAckAnswer extends EditAnswer {
  /** The IDs of the acknowledged alerts and findings. */
  readonly acknowledged: readonly string[];
}

export interface StatusAnswer {
  /** Whether the cluster matches its desired state. */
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
  /** Descriptions of invalid parts of the configuration, which are ignored. */
  readonly problems: readonly string[];
  readonly alarms: readonly EventRow[];
  /** All active alerts, including acknowledged ones. */
  readonly alerts: readonly AlertRow[];
  /** The exclusive services that should be running. */
  readonly exclusive: readonly ExclusiveRow[];
  readonly quorum: QuorumAnswer;
  /** Whether each project survives the loss of a host. Older releases omit it. */
  readonly protection?: readonly Protection[];
  readonly unplaceable: readonly string[];
  /** Whether the configuration or the hosts have changed since the plan was committed. */
  readonly planIsStale: boolean;
  /** Set if the environment has several hosts and could encrypt their traffic, but does not. */
  readonly encryption?: 'off';
  /** One line for each difference between the desired and the actual state. */
  readonly differences: readonly string[];
  /** The same differences, grouped by cause. Omitted if there is none, and by older releases. */
  readonly findings?: readonly Finding[];
  /** What could not fail over now, and the hosts that have yielded. Omitted if there is none, and by older releases. */
  readonly failover?: readonly {
    readonly subject: string;
    readonly summary: string;
    readonly text: string;
  }[];
  /**
   * One line for each storage with files that Trellis moved aside instead of deleting. This does not affect `ok`.
   * Omitted if there is none, and by older releases.
   */
  readonly setAside?: readonly string[];
  /** The storage that `setAside` is about, by name or, if it was removed, by path. Omitted by older releases. */
  readonly quarantined?: readonly string[];
  /**
   * One line for each long-running storage copy, and for each storage failover whose previous primary host is still
   * offline. Omitted if there is none, and by older releases.
   */
  readonly replication?: readonly string[];
  /**
   * One line for each drained host that still runs instances or has been drained for a long time. Omitted if there is
   * none, and by older releases.
   */
  readonly drains?: readonly string[];
  /**
   * One line for each instance whose move is waiting for a maintenance window, and for each host whose resources are
   * overcommitted. Omitted if there is none, and by older releases.
   */
  readonly placing?: readonly string[];
  /** Why projects do not follow their Git repositories. This does not affect `ok`. */
  readonly deployments?: readonly string[];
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

/** One entry in the timeline that `cluster/moment` returns. */
export interface MomentRow {
  readonly at: string;
  /** The type of entry: a host event, a configuration change (`edit`) or a container exit (`end`). */
  readonly what: 'event' | 'edit' | 'end';
  /** The host, or null for a configuration change, which applies to all hosts. */
  readonly host: string | null;
  readonly severity: EventEntry['severity'];
  readonly text: string;
  /** The event kind. Present only for events. */
  readonly kind?: string;
  /** The operator who made the change. Present only for configuration changes. */
  readonly operator?: string;
  readonly hash?: string;
  /** The instance that exited. Present only for container exits. */
  readonly instance?: string;
  readonly exitCode?: number | null;
}

export interface MomentAnswer {
  readonly from: string;
  readonly until: string;
  /** The timeline entries, oldest first. */
  readonly rows: readonly MomentRow[];
  /** The number of entries omitted because of the row limit. */
  readonly leftOut: number;
  /** Hosts that did not respond. For these, only the last exit of each instance is included. */
  readonly unheard: readonly UnheardHost[];
}

/** An event as streamed by `GET /api/v1/events`. */
export interface FollowedEvent extends EventRow {
  /** The ID of the host that emitted the event. */
  readonly host: string;
  readonly hostName: string;
  /** The Unix time in milliseconds, according to that host's clock. */
  readonly atWallMs: number;
  /** The event time in ISO 8601 format. */
  readonly at: string;
}

export interface AlertRow {
  /** The alert ID, in the form '<kind>:<subject>'. Pass it to `alert ack`. */
  readonly id: string;
  readonly kind: string;
  readonly severity: 'warn' | 'alarm';
  readonly subject: string;
  readonly text: string;
  /** The recommended next step for the operator. */
  readonly todo: string;
  /** When the alert was first raised on any host (ISO 8601). */
  readonly since: string;
  /** The hosts that report the alert. */
  readonly reportedBy: readonly string[];
  /** Who acknowledged the alert and when, or null if it is unacknowledged. */
  readonly acknowledged: { readonly at: string; readonly operator: string | null } | null;
}
