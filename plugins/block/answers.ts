/** Response types of the `pool` commands. They are a stable API: add fields, but never change or remove one. */

export interface PoolRow {
  readonly name: string;
  readonly host: string;
  readonly path: string;
  readonly sizeBytes: number;
  readonly reservedBytes: number;
  /** What the pool can still reserve. */
  readonly freeBytes: number;
  /** Why the pool makes no offer, or '' if it does. */
  readonly problem: string;
}

export interface VolumeCopyRow {
  readonly id: string;
  readonly pool: string;
  readonly host: string;
  readonly isOnline: boolean;
  /** A `left` copy belongs to no volume any longer. The state is `unknown` if no online host can tell. */
  readonly state: 'fresh' | 'complete' | 'rebuilding' | 'behind' | 'left' | 'unknown';
}

export interface IscsiVolumeRow {
  readonly name: string;
  readonly sizeBytes: number;
  /** A `detached` volume is on no host at the moment, and an `unused` one has lost its storage or its diskless host. */
  readonly state: 'in sync' | 'degraded' | 'rebuilding' | 'waiting' | 'detached' | 'unused';
  /** The host that uses the volume, or ''. */
  readonly host: string;
  readonly details: string;
  readonly copies: readonly VolumeCopyRow[];
}

export interface PoolList {
  readonly pools: readonly PoolRow[];
  readonly volumes: readonly IscsiVolumeRow[];
}

export interface BlockAnswer {
  /** What was done or, in a dry run, what would be done. */
  readonly plan: readonly string[];
}
