/**
 * Shapes of the answers about hosts and roles: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { InventoryFact } from '../../../crdt/facts/inventory-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { InstanceRow } from '../services/service-answers.ts';
import type { EditAnswer } from '../edit-answers.ts';

/** For people and JSON; SWIM's status is one of several inputs. */
export type HostState = 'joining' | 'ready' | 'suspect' | 'dead' | 'draining' | 'drained' | 'left';

export interface HostRow {
  readonly id: string;
  readonly name: string;
  readonly state: HostState;
  /** A ready host without roles. */
  readonly spare: boolean;
  readonly env: string;
  readonly roles: readonly string[];
  readonly addresses: readonly string[];
  readonly version: string | null;
  /** Milliseconds since it was last heard of here; 0 for this host; null: never in this run of the daemon. */
  readonly lastSeenMs: number | null;
  readonly meta: HostView['meta'];
  /** The host's own fact; null until it has arrived. */
  readonly inventory: unknown;
  readonly isSelf: boolean;
  /** 'absent', or 'hung': it does not answer. Absent: it does, or nobody knows. */
  readonly engineFault?: 'absent' | 'hung';
}

export interface HostDetails extends HostRow {
  readonly node: string;
  readonly engine: string | null;
  /** Metadata that the host gave when it joined, and that nobody has confirmed with `host set`. */
  readonly ownMeta: Readonly<Record<string, string>>;
  /** Takes nothing exclusive by itself. */
  readonly frozen: boolean;
  readonly apiPort: number | null;
  readonly peerPort: number | null;
  readonly instances: readonly InstanceRow[];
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
  readonly name: string;
  readonly minHosts: number;
  readonly dedicated: boolean;
  /** Names; live ones only in `live`. */
  readonly hosts: readonly string[];
  readonly live: number;
  readonly services: readonly string[];
  /** False: used or carried, but created by nobody. */
  readonly exists: boolean;
}

export interface HostRemovedAnswer extends EditAnswer {
  /** Name of the host that is no member any more, whether it had settings to change or not. Absent with `dryRun`. */
  readonly removed?: string;
}

/** Work on a host that is being drained. */
export interface LeftWork {
  /** 'site-0'. */
  readonly instance: string;
  /** Completes 'site-0 …': 'stays: no other host can take it'. */
  readonly reason: string;
  /** False: it is on its way. */
  readonly stays: boolean;
  /** Next step, where the instance should leave and will not without a person. Absent: nobody is needed, or an earlier release. */
  readonly todo?: string;
}

export interface DrainAnswer extends EditAnswer {
  /** With `follow` or `wait`: what is there still. */
  readonly left?: readonly LeftWork[];
}

export interface LackingParts {
  /** Absent: nobody can tell, as in a container, which does not see the files of its host. */
  readonly lacks?: readonly string[];
}
