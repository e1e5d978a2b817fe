/** Response types for resource usage. */
import type { UnheardHost } from '../unreachable-host.ts';

/**
 * One value for each time step of the last hour, oldest first. Null marks a missing sample, such as one from before the
 * host's daemon started.
 */
export type LoadSeries = readonly (number | null)[];

interface LoadTimes {
  readonly host: string;
  /** The start of the first time step (ISO 8601), according to the host's clock. */
  readonly start: string;
  readonly stepMs: number;
}

export interface HostLoadAnswer extends LoadTimes {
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
  /** Hosts that run the service but did not respond. */
  readonly unheard: readonly UnheardHost[];
}
