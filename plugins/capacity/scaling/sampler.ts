/** Measures the load of autoscaled services on this host. */
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { CapacityFact } from '../fact.ts';
import { scaledServices } from '../automation.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { requestCounts } from '../../sites/service.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { ContainerUsages } from '../../../daemon/health/load/container-usage.ts';

/** Programs often use far more CPU while they start. */
const warmupMs = 60_000;

interface Counter {
  readonly value: number;
  readonly atMs: number;
}

export class Sampler {
  readonly #context: HostContext;
  readonly #containers = new ContainerUsages();
  #counters: ReadonlyMap<string, Counter> = new Map();

  constructor(context: HostContext) {
    this.#context = context;
  }

  async sample(inputs: PlanInputs): Promise<Pick<CapacityFact, 'cores' | 'requests'>> {
    const { clock, member } = this.#context;
    const { node } = member;
    const scales = new Map(scaledServices(inputs).map(({ name, scale }) => [name, scale]));
    const counters = new Map<string, Counter>();
    const rateOf = (key: string, value: number): number | null => {
      const [last, atMs] = [this.#counters.get(key), clock.monotonicMs()];
      counters.set(key, { value, atMs });
      // Counters start over when a program restarts.
      if (last === undefined || value < last.value || atMs === last.atMs) return null;
      return Number(((1_000 * (value - last.value)) / (atMs - last.atMs)).toPrecision(3));
    };
    const cores: Record<string, number> = {};
    for (const one of node.fact(instancesTopic, node.self.node)?.value.instances ?? []) {
      if (scales.get(one.service)?.cpu === undefined || one.state !== 'running') continue;
      const usage = await this.#containers.read(one.containerId);
      const rate = usage && rateOf(one.containerId, usage.cpuMs / 1_000);
      if (rate !== null && clock.wallMs() - one.sinceMs >= warmupMs) cores[one.instance] = rate;
    }
    const requests: Record<string, number> = {};
    const sites = new Set(
      inputs.sites?.flatMap(({ name, service }) => (scales.get(service)?.requests ? name : [])),
    );
    const counts = sites.size === 0 ? [] : await this.#context.find(requestCounts)?.counts();
    for (const { site, requests: total } of counts ?? []) {
      const rate = sites.has(site) ? rateOf(site, total) : null;
      if (rate !== null) requests[site] = rate;
    }
    this.#counters = counters;
    return { cores, requests };
  }
}
