/** Polls this host's services that have no container, and keeps them in their desired state. Without any, it is idle. */
import { join } from 'node:path';
import { isContainer } from '../../crdt/containers/host-services.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import { readJson } from '../shared/atomic-file.ts';
import { reasonOf } from '../shared/reason.ts';
import { JsonStateFile } from '../shared/state-file.ts';
import { Prober } from '../docker/status/health.ts';
import { HostInstance } from './instance.ts';

const pollMs = 1_000;

export class Supervisor {
  /** False until the instances that were running before this daemon started have been checked. */
  isSettled: boolean;
  readonly #context: PluginContext;
  readonly #onChange: () => void;
  readonly #state: JsonStateFile<{ readonly applied: readonly DesiredInstance[] }>;
  readonly #prober: Prober;
  readonly #instances = new Map<string, HostInstance>();
  #view: DesiredView | null = null;
  #facts: readonly InstanceFact[] = [];
  #timer: NodeJS.Timeout | null = null;
  #polling: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(context: PluginContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    const [path, empty] = [join(context.stateDir, 'host-services.json'), { applied: [] }];
    this.#state = new JsonStateFile(path, empty, { ...empty, ...(readJson(path) as object) });
    // The next poll reports a change of health.
    this.#prober = new Prober({ clock: context.clock, onChange: () => undefined });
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
    this.#isStopped = true;
    clearTimeout(this.#timer ?? undefined);
    this.#prober.stop();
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
    if (
      this.#isStopped ||
      this.#timer !== null ||
      this.#instances.size + this.#desired().length === 0
    )
      return;
    this.#timer = setTimeout(() => {
      this.#polling = this.#poll().finally(() => {
        this.#timer = null;
        this.#schedule(pollMs);
      });
    }, delayMs);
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
