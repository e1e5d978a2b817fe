/** Drives sampling, scaling and renting on one host. It is loaded only once the environment uses one of them. */
import type { HostContext } from '../../daemon/process/plugin.ts';
import { Sampler } from './scaling/sampler.ts';
import { Scaler } from './scaling/scaler.ts';
import { Manager } from './renting/manager.ts';
import { Release } from './renting/release.ts';
import { type CapacityFact, emptyFact, capacityTopic, sampleMs } from './fact.ts';
import { isRented } from '../../crdt/rented-hosts.ts';

export class CapacityAgent {
  readonly #context: HostContext;
  readonly #sampler: Sampler;
  readonly #scaler: Scaler;
  readonly #manager: Manager;
  readonly #release: Release;
  /** The time makes each sample a new status, so that other hosts can tell an unchanged load from a silent host. */
  #fact: CapacityFact & { readonly atMs: number } = { ...emptyFact, atMs: -sampleMs };

  constructor(context: HostContext) {
    this.#context = context;
    this.#sampler = new Sampler(context);
    this.#scaler = new Scaler(context.member.node);
    this.#manager = new Manager(context);
    this.#release = new Release(context);
  }

  async step(): Promise<void> {
    const { clock, leases, member } = this.#context;
    const { node } = member;
    const [inputs, nowMs] = [node.committedPlan()?.inputs, Math.round(clock.monotonicMs())];
    const self = node.hosts().find(({ id }) => id === node.self.host);
    if (inputs === undefined || self === undefined) return;
    if (nowMs - this.#fact.atMs >= sampleMs) {
      // If sampling fails, the previous samples must not be published again.
      this.#fact = { ...emptyFact, atMs: nowMs };
      this.#fact = { ...this.#fact, ...(await this.#sampler.sample(inputs)) };
    }
    const renting = isRented(self)
      ? { blocker: await this.#release.step(self) }
      : { roles: this.#manager.step() };
    node.publishFact(capacityTopic, { ...this.#fact, ...renting });
    this.#scaler.step(nowMs, leases.plannerLease() !== null);
  }
}
