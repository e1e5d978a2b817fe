/**
 * Sums samples into the records of the history. Each record is one line of JSON in the log, whose source names its
 * resolution and its object, such as 'metrics/1h/service/shop'. Samples are recorded at both resolutions.
 */
import { usageNames, type Usage } from '../../daemon/answers/usage.ts';
import type { UsageName } from '../../daemon/answers/load.ts';

export const resolutions = { '5m': 300_000, '1h': 3_600_000 } as const;
export type Resolution = keyof typeof resolutions;

/** The object of the records that say how long a host has observed the others. */
export const observer = 'observer';

/** The host that takes over a service writes its name to the 'failover' sources of both. */
export function sourceOf(kind: Resolution | 'failover', object: string): string {
  return `metrics/${kind}/${object}`;
}

/** A record covers `ms` milliseconds of one step, starting at `from`. A daemon that restarts writes two for a step. */
export interface HistoryRecord {
  readonly from: number;
  readonly ms: number;
  /** From the host that runs the object: the mean and the peak of each resource. */
  readonly usage?: { readonly [Name in UsageName]?: readonly [number, number] };
  /** From an observer, about itself: the uptime of all hosts together, which measures how complete its view was. */
  readonly seenMs?: number;
  /** From an observer, only about an object that was not up all the time. The remaining time is unknown. */
  readonly upMs?: number;
  readonly downMs?: number;
}

export type Availability = 'up' | 'down' | 'unknown';

/** The state over the last `ms` milliseconds. Objects are named 'host/ID' or 'service/NAME'. */
export interface Sample {
  readonly wallMs: number;
  readonly ms: number;
  readonly usage: ReadonlyMap<string, Usage>;
  /** Null if this host is not an observer. */
  readonly states: ReadonlyMap<string, Availability> | null;
}

interface UsageSum {
  readonly from: number;
  ms: number;
  readonly resources: { [Name in UsageName]?: { weighted: number; ms: number; peak: number } };
}

export class Recorder {
  readonly #resolution: Resolution;
  readonly #write: (source: string, record: HistoryRecord) => void;
  readonly #usage = new Map<string, UsageSum>();
  readonly #states = new Map<string, Record<Availability, number>>();
  #stepStartMs = 0;
  #observedMs = 0;

  constructor(resolution: Resolution, write: (source: string, record: HistoryRecord) => void) {
    this.#resolution = resolution;
    this.#write = write;
  }

  add({ wallMs, ms, usage, states }: Sample): void {
    const stepMs = resolutions[this.#resolution];
    const stepStartMs = Math.floor((wallMs - ms / 2) / stepMs) * stepMs;
    if (stepStartMs !== this.#stepStartMs) this.flush();
    this.#stepStartMs = stepStartMs;
    for (const [object, values] of usage) {
      const sum = this.#usage.get(object) ?? {
        from: Math.max(stepStartMs, wallMs - ms),
        ms: 0,
        resources: {},
      };
      this.#usage.set(object, sum);
      sum.ms += ms;
      for (const name of usageNames.filter((one) => values[one] !== undefined)) {
        const own = (sum.resources[name] ??= { weighted: 0, ms: 0, peak: 0 });
        own.weighted += values[name]! * ms;
        own.ms += ms;
        own.peak = Math.max(own.peak, values[name]!);
      }
    }
    if (states !== null) this.#observedMs += ms;
    for (const [object, state] of states ?? []) {
      const times = this.#states.get(object) ?? { up: 0, down: 0, unknown: 0 };
      times[state] += ms;
      this.#states.set(object, times);
    }
    if (wallMs >= stepStartMs + stepMs) this.flush();
  }

  flush(): void {
    const write = (object: string, record: HistoryRecord): void =>
      this.#write(sourceOf(this.#resolution, object), record);
    // Three digits compress far better than exact values.
    const round = (value: number): number => Number(value.toPrecision(3));
    for (const [object, { from, ms, resources }] of this.#usage) {
      const pairs = Object.entries(resources).map(
        ([name, one]) => [name, [round(one.weighted / one.ms), round(one.peak)]] as const,
      );
      write(object, { from, ms, usage: Object.fromEntries(pairs) });
    }
    const observed = { from: this.#stepStartMs, ms: this.#observedMs };
    let seenMs = 0;
    for (const [object, { up, down }] of this.#states) {
      if (object.startsWith('host/')) seenMs += up;
      if (up < observed.ms) write(object, { ...observed, upMs: up, downMs: down });
    }
    // This goes last, so that a power cut cannot keep it and lose an outage.
    if (observed.ms > 0) write(observer, { ...observed, seenMs });
    this.#usage.clear();
    this.#states.clear();
    this.#observedMs = 0;
  }
}
