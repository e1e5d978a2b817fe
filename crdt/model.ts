/**
 * The read-only cluster model used by the planner, plugins, CLI and API: an environment's settings and objects, which
 * `view.ts` builds from its document, and its hosts. These types are never stored directly.
 */
import type { Problem } from './document/problem.ts';
import type { HostId, NodeId } from './ids.ts';
import type { ObjectMaps } from './kinds/kinds.ts';
import type { ImageEntry } from './objects.ts';
import type { PluginSettings } from './plugin-schema.ts';

/**
 * An environment's settings and its objects by name. If two objects were concurrently created with the same name, the
 * one that the stored name index points to is listed, and the other is reported as a problem.
 */
export interface EnvView extends ObjectMaps, PluginSettings {
  readonly env: string;
  readonly hosts: ReadonlyMap<HostId, HostSettings>;
  readonly images: ReadonlyMap<string, ImageEntry>;
  /**
   * Maps '<service>/<port>' to its cluster port, a number from 20000 to 29999 that every host forwards to the service.
   * It includes ports that only the image declares.
   */
  readonly numbers: ReadonlyMap<string, number>;
  /**
   * Maps each service to the index of its IP address; see `service-address.ts`. Omitted until every host supports
   * service addresses.
   */
  readonly addresses?: ReadonlyMap<string, number>;
  readonly autoApply: 'off' | 'safe';
  /** Set if the regular services of a dead host wait until an operator drains it. */
  readonly failover?: 'manual';
  /** The hosts that an operator chose to vote on leases, sorted, or null if they are chosen automatically. */
  readonly voters: readonly HostId[] | null;
  /**
   * Whether the environment is frozen, so that no exclusive service is acquired, handed over or restarted
   * automatically.
   */
  readonly isFrozen: boolean;
  /** The feature level that a host needs to change this environment; see `levels.ts`. Defaults to the first level. */
  readonly needs?: number;
  /** The maintenance window for steps that cause downtime; see `window-text.ts`. If omitted, they can run at any time. */
  readonly window?: string;
  /** Set if plans should need a second operator's approval. Hosts go by `PlanInputs.approval`, not by this setting. */
  readonly approval?: 'plans';
  readonly problems: readonly Problem[];
}

/**
 * The settings of a host that operators have changed. The initial values come from the signed record with which the
 * host joined the cluster.
 */
export interface HostSettings {
  readonly name?: string;
  /**
   * Changes to the host's roles: true adds a role and false removes it. Roles that are not listed stay as they were
   * when the host joined.
   */
  readonly roles: Readonly<Record<string, boolean>>;
  readonly meta: Readonly<Record<string, string>>;
  readonly isDrained: boolean;
  /** Whether the host is frozen, so that it acquires no leases automatically. Defaults to false. */
  readonly isFrozen?: boolean;
  /**
   * The options with which the host is being drained. If omitted, the drain lasts until an operator ends it, and its
   * start time is unknown.
   */
  readonly drain?: DrainOptions;
}

export interface DrainOptions {
  /** The host's boot ID when the drain started. The drain ends when the host reboots. */
  readonly boot?: string;
  /** When the drain was requested, by the wall clock of the host that handled the request. */
  readonly sinceMs?: number;
  /** Set if the drain ignores maintenance windows. */
  readonly isNow?: true;
}

/**
 * A host as seen by the planner and other components, combining its membership record, its settings and the status it
 * last published.
 */
export interface HostView {
  readonly id: HostId;
  readonly node: NodeId;
  readonly name: string;
  readonly env: string;
  /** Effective roles, sorted. */
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** Metadata that the host reported about itself when it joined and that no operator has confirmed. */
  readonly ownMeta?: Readonly<Record<string, string>>;
  /** When the host joined, by the clock of the member that admitted it. */
  readonly joinedAtWallMs?: number;
  /** Whether the host is alive, suspect, dead or has left. All components use this same value. */
  readonly liveness: Liveness;
  readonly isDrained: boolean;
  /** The host's CPU and memory, or null until its inventory has been received. */
  readonly capacity: { readonly cpu: number; readonly memoryBytes: number } | null;
  /** The size of the container engine's file system. Omitted if it is unknown. */
  readonly diskBytes?: number;
  /** The host's advertised address, or null if it is not known yet. */
  readonly address: string | null;
  /** The feature level of the host's release; see `levels.ts`. Omitted if the host has not reported it. */
  readonly level?: number;
  /** The CPU architectures that the host can run, by Docker's names, such as ['amd64', '386']. Omitted if unknown. */
  readonly processors?: readonly string[];
}

/** A host's SWIM membership status. `left` means that it left voluntarily, and `dead` that it stopped responding. */
export type Liveness = 'alive' | 'suspect' | 'dead' | 'left';

export function isOnline({ liveness }: HostView): boolean {
  return liveness === 'alive' || liveness === 'suspect';
}
