/** Polls this host's services that have no container, and keeps them in their desired state. Without any, it is idle. */
import { isContainer } from '../../crdt/containers/host-services.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import { Prober } from '../docker/status/health.ts';
import { HostInstance } from './instance.ts';
import { z } from 'zod';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

const pollMs = 1_000;

/** The fields of an instance that are used before the first desired state arrives. */
const usedFields = z.object({
  instance: z.string(),
  image: z.string().refine((image) => !isContainer({ image })),
  ports: z.array(z.object({})),
});

const appliedState = defineState({
  name: 'host-services.json',
  shape: z.object({
    applied: z.array(z.custom<DesiredInstance>((one) => usedFields.safeParse(one).success)),
  }),
  empty: { applied: [] },
  ifDamaged: {
    report:
      'systemd units of services that were recently changed, moved or removed may need a manual restart or stop',
  },
});

export class Supervisor {
  /** False until the instances that were running before this daemon started have been checked. */
  isSettled: boolean;
  readonly #context: PluginContext;
  readonly #onChange: () => void;
  readonly #state: StateFile<typeof appliedState.empty>;
  readonly #prober: Prober;
  readonly #instances = new Map<string, HostInstance>();
  #view: DesiredView | null = null;
  #facts: readonly InstanceFact[] = [];
  #isScheduled = false;
  #polling: Promise<unknown> = Promise.resolve();

  constructor(context: PluginContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    this.#state = new StateFile(appliedState, context);
    // The next poll reports a change of health.
    this.#prober = new Prober(context, () => undefined);
    for (const one of this.#state.now.applied) this.#add(one);
    this.isSettled = this.#instances.size === 0;
  }

  start(): void {
    this.#schedule(0);
  }

  follow(view: DesiredView): void {
    this.#view = view;
    this.#schedule(0);
  }

  facts(): readonly InstanceFact[] {
    return this.#facts;
  }

  async stop(): Promise<void> {
    await this.#polling;
  }

  async purge(): Promise<void> {
    await this.stop();
    for (const { driver } of this.#instances.values()) await driver.release();
    await this.#state.remove();
  }

  #add(desired: DesiredInstance): void {
    this.#instances.set(
      desired.instance,
      new HostInstance(desired, this.#context.clock, this.#prober),
    );
  }

  #desired(): readonly DesiredInstance[] {
    return this.#view?.instances.filter((one) => !isContainer(one)) ?? [];
  }

  #schedule(delayMs: number): void {
    if (this.#isScheduled || this.#instances.size + this.#desired().length === 0) return;
    this.#isScheduled = true;
    this.#context.timers.after(delayMs, async () => {
      const poll = this.#poll();
      this.#polling = Promise.allSettled([poll]);
      await poll;
      this.#isScheduled = false;
      this.#schedule(pollMs);
    });
  }

  async #poll(): Promise<void> {
    const warn = (error: unknown): void =>
      this.#context.log.warn('host-service.failed', { reason: reasonOf(error) });
    for (const one of this.#desired()) if (!this.#instances.has(one.instance)) this.#add(one);
    await Promise.all([...this.#instances].map(([name, one]) => this.#step(name, one).catch(warn)));
    const all = [...this.#instances.values()];
    await this.#state.save({ applied: all.map(({ applied }) => applied) }).catch(warn);
    const targets = all.flatMap((one) => {
      const target = one.healthTarget();
      return target === null ? [] : [[one.applied.instance, target] as const];
    });
    this.#prober.watch(new Map(targets));
    const before = JSON.stringify([this.#facts, this.isSettled]);
    this.#facts = all.map((one) => one.fact());
    this.isSettled ||= this.#prober.isSettled();
    if (JSON.stringify([this.#facts, this.isSettled]) !== before) this.#onChange();
  }

  async #step(name: string, one: HostInstance): Promise<void> {
    await one.inspect();
    if (this.#view === null || this.#view.isEarly === true) return;
    const { keep, leaving = [] } = this.#view;
    const desired = this.#desired().find(({ instance }) => instance === name);
    if (desired !== undefined) return one.converge(desired);
    if (keep.includes(name) && !leaving.some(({ instance }) => instance === name)) return;
    // Another instance may have taken over the same unit.
    if (!this.#desired().some(({ image }) => image === one.applied.image))
      await one.driver.release();
    this.#instances.delete(name);
  }
}
