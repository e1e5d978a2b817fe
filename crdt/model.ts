/**
 * A cluster as planner, plugins and surfaces see it: an environment's settings and objects, made from its document by `view.ts`, and
 * its hosts. Plain, typed, read-only values; nothing here is stored as such.
 */
import type { Problem } from './document/problem.ts';
import type { FirewallSettings } from './firewall-settings.ts';
import type { Hash, HostId, NodeId } from './ids.ts';
import type { ObjectMaps } from './kinds/kinds.ts';
import type { SiteSettings } from './sites/site.ts';

/** `roles`, `services`, `storage`: by name; of two live objects with one name the index's winner is listed, the other is a problem. */
export interface EnvView extends ObjectMaps {
  readonly env: string;
  readonly hosts: ReadonlyMap<HostId, HostSettings>;
  readonly images: ReadonlyMap<string, ImageEntry>;
  /** '<service>/<port>' to the cluster-wide number, 20000 to 29999. Also of ports that only images declare. */
  readonly numbers: ReadonlyMap<string, number>;
  /** By service: the place of its own address, see `service-address.ts`. Absent: not every host knows of such addresses. */
  readonly addresses?: ReadonlyMap<string, number>;
  readonly autoApply: 'off' | 'safe';
  /** Voters that an operator has chosen, sorted; null: chosen by the holder of the planner's lease. */
  readonly voters: readonly HostId[] | null;
  /** Freeze of the whole environment: no automatic acquisition, handover or restart of anything exclusive. */
  readonly isFrozen: boolean;
  /** Level that a host must know to change anything here, see `levels.ts`. Absent: the first. */
  readonly needs?: number;
  /** When steps that cost an outage may be taken, see `window-text.ts`. Absent: at any time. */
  readonly window?: string;
  /** Absent: nothing is set. */
  readonly siteSettings?: SiteSettings;
  /** Absent: `firewallDefaults`. */
  readonly firewall?: FirewallSettings;
  readonly problems: readonly Problem[];
}

/** Settings that operators gave a host; the member record has the initial values. */
export interface HostSettings {
  readonly name?: string;
  /** true: added, false: taken away, absent: as the member record says. */
  readonly roles: Readonly<Record<string, boolean>>;
  readonly meta: Readonly<Record<string, string>>;
  readonly isDrained: boolean;
  /** Takes nothing exclusive by itself while set. Absent: false. */
  readonly isFrozen?: boolean;
  /** Absent: the drain lasts until somebody ends it, and nobody knows since when. */
  readonly drain?: DrainTerms;
}

/** Terms of a drain, as an operator has set them. */
export interface DrainTerms {
  /** Boot identifier that the host had: the drain is over when it has another one. */
  readonly boot?: string;
  /** By the wall clock of the host where it was asked for. */
  readonly sinceMs?: number;
  /** Nothing waits for a maintenance window. */
  readonly isNow?: true;
}

/** An image that the cluster itself holds. */
export interface ImageEntry {
  /** As services name it, e.g. 'demo/site:7.1'. */
  readonly reference: string;
  /** Blob with the image manifest (OCI), which names config and layers. */
  readonly manifest: Hash;
  /** The engine's image id: 'sha256:…' of the config. */
  readonly imageId: string;
  readonly sizeBytes: number;
  /** System and processor that it is for, such as 'linux/arm64'. Absent: nobody has said. */
  readonly platform?: string;
  /** Declared by the image, as '5432/tcp'. Absent: nobody has looked. */
  readonly ports?: readonly string[];
}

/** One host as the planner and everybody else sees it: roster, settings and facts put together. */
export interface HostView {
  readonly id: HostId;
  readonly node: NodeId;
  readonly name: string;
  readonly env: string;
  /** Effective roles, sorted. */
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** Metadata that the host said of itself when it joined, where nobody has confirmed it. */
  readonly ownMeta?: Readonly<Record<string, string>>;
  /** The one liveness function. */
  readonly liveness: Liveness;
  readonly isDrained: boolean;
  /** Null until its inventory has arrived. */
  readonly capacity: { readonly cpu: number; readonly memoryBytes: number } | null;
  /** Advertised address, null until known. */
  readonly address: string | null;
  /** Level of its release, see `levels.ts`. Absent: the host has not said. */
  readonly level?: number;
  /** Processors whose programs the host runs, as images name them: ['amd64', '386']. Absent: not known. */
  readonly processors?: readonly string[];
}

/** SWIM status. `left` is voluntary, `dead` is inferred. */
export type Liveness = 'alive' | 'suspect' | 'dead' | 'left';
