/**
 * Keeps one hour of resource usage for this host and its instances, sampled every 30 s. The history is in memory only
 * and is lost when the daemon restarts. It is keyed by instance name, so it survives the replacement of a container.
 */
import { setImmediate as breathe } from 'node:timers/promises';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Log, Timer } from '../../base/ports.ts';
import { ContainerUsages, type ContainerUsage } from './container-usage.ts';
import { readHostUsage, type HostUsage } from './host-usage.ts';
import { Samples, stepMs } from './samples.ts';
import { ratesOf } from './io-counters.ts';
import { usageNames, type Usage } from '../../answers/usage.ts';

/** The maximum number of instances tracked, including those that stopped within the last hour. */
const instancesMax = 600;

export interface RunningInstance {
  /** The instance name, in the form '<service>-<slot>'. */
  readonly instance: string;
  readonly service: string;
  readonly containerId: string;
}

export interface LoadHistoryOptions {
  readonly stateDir: string;
  readonly running: () => readonly RunningInstance[];
  readonly clock: Clock;
  readonly log: Log;
  /** Replaces the kernel's usage figures in tests. */
  readonly readHost?: () => HostUsage;
  readonly containers?: Pick<ContainerUsages, 'read'>;
}

/**
 * Samples at intervals of `stepMs`, oldest first. Null marks a missing sample, such as one from before the daemon
 * started.
 */
export type Series = readonly (number | null)[];

interface InstanceSeries {
  readonly service: string;
  readonly cores: Samples;
  readonly memory: Samples;
  /** The previous sample, used to compute the CPU usage since then. */
  last: (ContainerUsage & { readonly containerId: string; readonly atMs: number }) | null;
  latest?: Usage;
}

export class LoadHistory {
  readonly #options: LoadHistoryOptions;
  readonly #containers: Pick<ContainerUsages, 'read'>;
  readonly #createdMs: number;
  readonly #host = { cores: new Samples(), memory: new Samples(), disk: new Samples() };
  readonly #instances = new Map<string, InstanceSeries>();
  #last: HostUsage | null = null;
  #lastMs = 0;
  #latest: Usage = {};
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: LoadHistoryOptions) {
    this.#options = options;
    this.#containers = options.containers ?? new ContainerUsages();
    this.#createdMs = options.clock.monotonicMs();
  }

  start(): void {
    void this.#sample();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** The wall-clock time of the first sample in each series. */
  startMs(): number {
    const { clock } = this.#options;
    const sinceStepMs = (clock.monotonicMs() - this.#createdMs) % stepMs;
    return Math.round(clock.wallMs() - sinceStepMs - 3_600_000);
  }

  host(): { cores: Series; memory: Series; disk: Series; now: HostUsage | null } {
    const step = this.#step();
    const { cores, memory, disk } = this.#host;
    return {
      cores: cores.until(step),
      memory: memory.until(step),
      disk: disk.until(step),
      now: this.#last,
    };
  }

  service(name: string): readonly { instance: string; cores: Series; memory: Series }[] {
    const step = this.#step();
    return [...this.#instances]
      .filter(([, { service, memory }]) => service === name && !memory.isOver(step))
      .map(([instance, { cores, memory }]) => ({
        instance,
        cores: cores.until(step),
        memory: memory.until(step),
      }));
  }

  /** Returns the last sample of the host, and of each service that is running on it. */
  latest(): { host: Usage; capacity: Usage; services: ReadonlyMap<string, Usage> } {
    const services = new Map<string, Usage>();
    const running = new Map(
      this.#options.running().map(({ instance, service }) => [instance, service]),
    );
    for (const [instance, service] of running) {
      const [total, own] = [services.get(service) ?? {}, this.#instances.get(instance)?.latest];
      for (const name of usageNames)
        if (own?.[name] !== undefined) total[name] = (total[name] ?? 0) + own[name];
      services.set(service, total);
    }
    const last = this.#last;
    const capacity = last && {
      cores: last.cores,
      memoryBytes: last.memory.totalBytes,
      diskBytes: last.disk.totalBytes,
    };
    return { host: { ...this.#latest }, capacity: capacity ?? {}, services };
  }

  #step(): number {
    return Math.floor((this.#options.clock.monotonicMs() - this.#createdMs) / stepMs);
  }

  async #sample(): Promise<void> {
    const { clock, log } = this.#options;
    try {
      this.#sampleHost();
      await this.#sampleInstances();
    } catch (error) {
      log.warn('load.not-measured', { reason: reasonOf(error) });
    }
    if (this.#isStopped) return;
    const leftMs = stepMs - ((clock.monotonicMs() - this.#createdMs) % stepMs);
    this.#timer = clock.setTimer(leftMs, () => void this.#sample());
  }

  #sampleHost(): void {
    const now = (this.#options.readHost ?? (() => readHostUsage(this.#options.stateDir)))();
    const step = this.#step();
    const before = this.#last?.ticks;
    const atMs = this.#options.clock.monotonicMs();
    const rates = ratesOf(this.#last?.io, now.io, atMs - this.#lastMs);
    this.#latest = { memoryBytes: now.memory.usedBytes, diskBytes: now.disk.usedBytes, ...rates };
    [this.#last, this.#lastMs] = [now, atMs];
    this.#host.memory.set(step, now.memory.usedBytes);
    this.#host.disk.set(step, now.disk.usedBytes);
    if (before === undefined || now.ticks.all <= before.all) return;
    const share = (now.ticks.busy - before.busy) / (now.ticks.all - before.all);
    this.#latest.cores = Math.max(0, share) * now.cores;
    this.#host.cores.set(step, this.#latest.cores);
  }

  async #sampleInstances(): Promise<void> {
    const step = this.#step();
    for (const [name, { memory }] of this.#instances)
      if (memory.isOver(step)) this.#instances.delete(name);
    for (const running of this.#options.running()) {
      if (this.#isStopped) return;
      await this.#sampleInstance(running, step);
      await breathe();
    }
  }

  async #sampleInstance(
    { instance, service, containerId }: RunningInstance,
    step: number,
  ): Promise<void> {
    const usage = await this.#containers.read(containerId);
    if (usage === null) return;
    const known = this.#instances.get(instance);
    if (known === undefined && this.#instances.size >= instancesMax) return;
    const series: InstanceSeries = known ?? {
      service,
      cores: new Samples(),
      memory: new Samples(),
      last: null,
    };
    const atMs = this.#options.clock.monotonicMs();
    const { last } = series;
    series.latest = { memoryBytes: usage.memoryBytes };
    // The CPU counter resets to zero when a container restarts.
    if (last?.containerId === containerId && usage.cpuMs >= last.cpuMs && atMs > last.atMs) {
      const cores = (usage.cpuMs - last.cpuMs) / (atMs - last.atMs);
      series.cores.set(step, cores);
      Object.assign(series.latest, { cores }, ratesOf(last.io, usage.io, atMs - last.atMs));
    }
    series.memory.set(step, usage.memoryBytes);
    series.last = { ...usage, containerId, atMs };
    this.#instances.set(instance, series);
  }
}
