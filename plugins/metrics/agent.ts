/** Samples usage and availability on this host, and answers queries for the history and the metrics. */
import type { HostId } from '../../crdt/ids.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { logsKey } from '../logs/service.ts';
import { vaultHosts } from '../secrets/service.ts';
import { hostAvailability, serviceAvailability } from './availability.ts';
import { environmentMetrics, publishEveryMs, usageFacts, usageTopic } from './exporter.ts';
import { readHistory } from './history.ts';
import { Recorder, sourceOf, type Availability } from './records.ts';
import { failedOver } from '../../daemon/health/load/failovers.ts';
import type { Metric } from '../../daemon/health/load/prometheus.ts';
import type { MetricsService } from '../../daemon/health/load/metrics-service.ts';
import { situationOf } from '../../daemon/health/situation.ts';
import { findHost } from '../../daemon/operations/find-host.ts';
import type { UsageHistory } from '../../daemon/answers/load.ts';
import { worldOf } from '../../daemon/health/state/lease-view.ts';
import { serviceStates } from '../../daemon/health/services/service-states.ts';

const tickMs = 5_000;
/** After a longer pause of the daemon, the time in between is unknown. */
const pauseMsMax = 30_000;
const scrapedForMs = 15 * 60_000;
/** In a larger environment, a query reads only the current observers and the hosts that can run the object. */
const searchedHostsMax = 50;

export class MetricsAgent implements MetricsService {
  readonly #context: HostContext;
  readonly #recorders: readonly Recorder[];
  #stopListening = (): void => {};
  /** Null if the cluster has changed since they were computed. */
  #serviceStates: readonly (readonly [string, Availability])[] | null = null;
  #scrapedMs = -Infinity;
  #publishedMs = -Infinity;
  /** The failovers before this time have been recorded. */
  #recordedMs: number;

  constructor(context: HostContext) {
    this.#context = context;
    this.#recordedMs = context.clock.wallMs();
    const write = (source: string, record: object): void =>
      context.find(logsKey)?.append('records', { source, text: JSON.stringify(record) });
    this.#recorders = [new Recorder('5m', write), new Recorder('1h', write)];
  }

  start(): void {
    const { member, timers } = this.#context;
    this.#stopListening = member.node.onChange(timers.listener(() => (this.#serviceStates = null)));
    this.#schedule();
  }

  stop(): void {
    this.#stopListening();
    for (const one of this.#recorders) one.flush();
  }

  history(kind: 'host' | 'service', name: string, periodMs: number): Promise<UsageHistory> {
    const { node } = this.#context.member;
    const { clock } = this.#context;
    const role = node.envView().services.get(name)?.role ?? '';
    const own =
      kind === 'host'
        ? [findHost(node, name)]
        : node.hosts().filter(({ roles }) => roles.includes(role));
    const hosts = [...new Set([...own.map(({ id }) => id), ...this.#observers()])];
    return readHistory(this.#context.find(logsKey)!, {
      object: `${kind}/${kind === 'host' ? own[0]!.id : name}`,
      ...(node.hosts().length > searchedHostsMax && { hosts }),
      periodMs,
      nowMs: clock.wallMs(),
    });
  }

  scrape(): readonly Metric[] {
    const { member, clock, leases } = this.#context;
    this.#scrapedMs = clock.monotonicMs();
    this.#publish();
    // A daemon that has just started would report the other hosts as down.
    return this.#context.isSynced()
      ? environmentMetrics(situationOf(member.node, clock.wallMs(), leases.link), clock.wallMs())
      : [];
  }

  #observers(): readonly HostId[] {
    const { member, leases } = this.#context;
    return (vaultHosts(member.node, leases.link) ?? []).slice(0, 3).map(({ id }) => id);
  }

  #schedule(): void {
    const { clock, timers } = this.#context;
    const sinceMs = clock.monotonicMs();
    // Ticks are aligned with the steps of the records.
    timers.after(1.5 * tickMs - ((clock.wallMs() + tickMs / 2) % tickMs), () => {
      const ms = Math.round(clock.monotonicMs() - sinceMs);
      this.#schedule();
      timers.once(() => {
        if (ms <= pauseMsMax) this.#sample(ms);
        this.#recordFailovers();
        this.#publish();
      });
    });
  }

  #sample(ms: number): void {
    const { node } = this.#context.member;
    const { clock, load } = this.#context;
    const { host, services } = load.latest();
    const usage = new Map([...services].map(([name, values]) => [`service/${name}`, values]));
    usage.set(`host/${node.self.host}`, host);
    const isObserver = this.#context.isSynced() && this.#observers().includes(node.self.host);
    const states = isObserver ? this.#observe() : null;
    for (const one of this.#recorders)
      one.add({ wallMs: Math.round(clock.wallMs()), ms, usage, states });
  }

  #recordFailovers(): void {
    const { member, clock, leases } = this.#context;
    const [fromMs, untilMs] = [this.#recordedMs, Math.floor(clock.wallMs())];
    this.#recordedMs = untilMs;
    const logs = this.#context.find(logsKey);
    for (const event of member.node.events()) {
      const { host, atWallMs: atMs } = event;
      if (host !== member.node.self.host || atMs < fromMs || atMs >= untilMs) continue;
      for (const service of failedOver(event, worldOf(member.node, leases.link)))
        for (const object of [`service/${service}`, `host/${host}`])
          logs?.append('records', { source: sourceOf('failover', object), text: service, atMs });
    }
  }

  #observe(): ReadonlyMap<string, Availability> {
    const { node } = this.#context.member;
    const { clock, leases } = this.#context;
    this.#serviceStates ??= serviceStates(worldOf(node, leases.link)).map((one) => [
      `service/${one.row.name}`,
      serviceAvailability(node, one),
    ]);
    const nowMs = clock.wallMs();
    return new Map([
      ...node.hosts().map((one) => [`host/${one.id}`, hostAvailability(node, one, nowMs)] as const),
      ...this.#serviceStates,
    ]);
  }

  #publish(): void {
    const { node } = this.#context.member;
    const { clock, load } = this.#context;
    const nowMs = clock.monotonicMs();
    const isScraped = nowMs - this.#scrapedMs < scrapedForMs;
    if (nowMs - this.#publishedMs < publishEveryMs(node) - tickMs / 2) return;
    if (!isScraped && !usageFacts(node).some(({ value }) => value.isScraped)) return;
    this.#publishedMs = nowMs;
    const { host, capacity, services } = load.latest();
    const atMs = Math.round(clock.wallMs());
    const fact = { v: 1, atMs, isScraped, host, capacity, services: Object.fromEntries(services) };
    node.publishFact(usageTopic, fact);
  }
}
