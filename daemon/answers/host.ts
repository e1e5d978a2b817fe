/**
 * Response types for hosts and roles, shared with the CLI. These types are public API: add fields, but never change or
 * remove one.
 */
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import type { InstanceRow } from './service.ts';
import type { EditAnswer } from './edit.ts';

/** The state of a host as shown to users. It combines failure detection with the host's own status. */
export type HostState =
  | 'joining'
  | 'starting'
  | 'ready'
  | 'suspect'
  | 'dead'
  | 'draining'
  | 'drained'
  | 'left';

export interface HostRow {
  readonly id: string;
  readonly name: string;
  readonly state: HostState;
  /** Whether the host is ready but has no roles. */
  readonly spare: boolean;
  /** Set if the host only votes. */
  readonly isWitness?: true;
  readonly env: string;
  readonly roles: readonly string[];
  readonly addresses: readonly string[];
  readonly version: string | null;
  /**
   * Milliseconds since the last message from the host: 0 for the local host, or null if none has arrived since the
   * daemon started.
   */
  readonly lastSeenMs: number | null;
  readonly meta: HostView['meta'];
  /** The hardware and software inventory that the host reports, or null until it arrives. */
  readonly inventory: unknown;
  readonly isSelf: boolean;
  /** Set when the container engine is not available (`absent`) or not responding (`hung`). */
  readonly engineFault?: 'absent' | 'hung';
  /** Conditions that an operator should know about, such as a quarantine. Omitted if there are none. */
  readonly notes?: readonly HostNote[];
}

export interface HostNote {
  /** A word or two that is shown next to the host's state. */
  readonly label: string;
  readonly text: string;
  readonly todo: string;
  /** Set if `host ack` ends the condition: the label of the web UI's button for it. */
  readonly ack?: string;
}

export interface HostDetails extends HostRow {
  readonly node: string;
  readonly engine: string | null;
  /** Metadata that the host supplied when it joined and that no operator has confirmed with `host set`. */
  readonly ownMeta: Readonly<Record<string, string>>;
  /** Whether an operator has frozen the host, which keeps it from automatically taking over exclusive services. */
  readonly frozen: boolean;
  readonly apiPort: number | null;
  readonly peerPort: number | null;
  readonly instances: readonly InstanceRow[];
  /** Further lines by their labels, such as 'hardware', 'installed' and 'updates'. */
  readonly details?: Readonly<Record<string, string>>;
}

export interface WaitedAnswer {
  readonly host: string;
  readonly state: HostState;
  readonly waitedMs: number;
}

export interface RescanAnswer {
  readonly host: string;
  readonly inventory: InventoryFact;
}

export interface RoleRow {
  /** More lines for `role show`, such as rented machines, by their labels. */
  readonly details?: Readonly<Record<string, string>>;
  readonly name: string;
  readonly minHosts: number;
  readonly dedicated: boolean;
  /** The names of all hosts with this role. `live` counts those that are online. */
  readonly hosts: readonly string[];
  readonly live: number;
  readonly services: readonly string[];
  /** False if services or hosts refer to the role but it was never created. */
  readonly exists: boolean;
}

export interface HostRemovedAnswer extends EditAnswer {
  /** The name of the removed host. Omitted in a dry run. */
  readonly removed?: string;
}

export interface SoleCopiesAnswer {
  readonly host: string;
  /** The data that no other online host has, each with its age where known and the next step. */
  readonly copies: readonly {
    readonly what: string;
    readonly details: string;
    readonly todo: string;
  }[];
  /** Whether the cluster has no other host. The last host may leave with its data. */
  readonly isLastHost: boolean;
  /** Writes that a failed primary may have made after its last report. They do not stop its removal. */
  readonly warnings: readonly string[];
}

/** An instance that remains on a host that is being drained. */
export interface LeftWork {
  /** The instance name, such as 'site-0'. */
  readonly instance: string;
  /** Why the instance is still there, as a phrase that follows its name, such as 'stays: no other host can take it'. */
  readonly reason: string;
  /** The code of `reason`, for the reasons that commands act on. */
  readonly code?: 'no-target' | 'frozen' | 'window' | 'job' | 'draining' | 'replacement-starting';
  /** Whether the instance will remain on the host. False if it is being moved. */
  readonly stays: boolean;
  /** What the operator must do for the instance to move. Omitted if no action is needed, and by older releases. */
  readonly todo?: string;
}

export interface DrainAnswer extends EditAnswer {
  /** The instances that remain on the host. Present only with `follow` or `wait`. */
  readonly left?: readonly LeftWork[];
}

export interface LackingParts {
  /**
   * The directories and devices that are missing. Omitted if the daemon cannot see the host's files, as when it runs in
   * a container.
   */
  readonly lacks?: readonly string[];
}
