/** Response types for resource usage. */
import type { UnheardHost } from './unheard-host.ts';

/**
 * One value for each time step, oldest first. Null marks a missing sample, such as one from before the
 * host's daemon started.
 */
export type LoadSeries = readonly (number | null)[];

interface LoadTimes {
  readonly host: string;
  /** The start of the first time step (ISO 8601), according to the host's clock. */
  readonly start: string;
  readonly stepMs: number;
}

export type UsageName =
  | 'cores'
  | 'memoryBytes'
  | 'diskBytes'
  | 'networkIn'
  | 'networkOut'
  | 'diskRead'
  | 'diskWrite';

/** Recorded usage and availability. Every list has one value for each time step, oldest first. */
export interface UsageHistory {
  /** The start of the first time step (ISO 8601). */
  readonly start: string;
  /** Five minutes for a period of up to 48 hours, and otherwise one hour. */
  readonly stepMs: number;
  /** The resources that have records. Network and disk traffic are in bytes per second. */
  readonly usage: readonly {
    readonly name: UsageName;
    readonly mean: LoadSeries;
    readonly peak: LoadSeries;
  }[];
  /** How long the host or service was up or down. The rest of a step is unknown. */
  readonly upMs: readonly number[];
  readonly downMs: readonly number[];
  /** The failovers of the service, or to the host, oldest first. `host` took over. Older releases omit this field. */
  readonly failovers?: readonly { at: string; service: string; host: string }[];
  /** The hosts whose records could not be read. */
  readonly unread: readonly string[];
}

export interface HostLoadAnswer extends LoadTimes {
  /** Only with `sinceMs`. The other series then have its means, and the total disk space is 0. */
  readonly history?: UsageHistory;
  /** Average CPU usage in each time step, in cores. For example, 1.5 means one and a half cores. */
  readonly cores: LoadSeries;
  /** Memory usage at the end of each time step. */
  readonly memoryBytes: LoadSeries;
  /** Disk usage of the file system that contains the state directory. */
  readonly diskBytes: LoadSeries;
  /** The host's total capacity. */
  readonly total: {
    readonly cores: number;
    readonly memoryBytes: number;
    readonly diskBytes: number;
  };
}

export interface InstanceLoad extends LoadTimes {
  /** The instance name, in the form '<service>-<slot>'. */
  readonly instance: string;
  readonly cores: LoadSeries;
  readonly memoryBytes: LoadSeries;
}

export interface ServiceLoadAnswer {
  readonly service: string;
  readonly instances: readonly InstanceLoad[];
  /** Only with `sinceMs`, in place of `instances`. It covers all instances together. */
  readonly history?: UsageHistory;
  /** Hosts that run the service but did not respond. */
  readonly unheard: readonly UnheardHost[];
}
