/**
 * Replaces a container where two cannot run beside each other. The old one gets no more traffic and ends its connections, as long as others
 * can serve meanwhile; then the new one takes its place and has to prove itself there.
 */
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import { PluginError } from '../api.ts';
import type { Observed } from './diff.ts';
import type { Engine } from './engine.ts';
import { reasonOf } from './errors.ts';
import type { Gates } from './gates.ts';
import { label } from './labels.ts';
import type { LastEnds } from './last-ends.ts';
import type { Lifecycle } from './lifecycle.ts';
import { prove } from './proof.ts';
import type { Situations } from './situations.ts';
import type { Traffic } from './traffic.ts';
import type { Tries } from './tries.ts';

/** Other hosts learn in this time that an instance is about to end. */
const leastMs = 2_000;
const rulesMsMax = 10_000;

interface Parts {
  readonly engine: Engine;
  readonly context: PluginContext;
  readonly gates: Pick<Gates, 'isOpen'>;
  readonly lastEnds: Pick<LastEnds, 'isEndedByUs'>;
  readonly lifecycle: Pick<Lifecycle, 'replace'>;
  readonly situations: Situations;
  readonly traffic: Traffic;
  readonly tries: Tries;
  readonly onChange: () => void;
}

export class InPlace {
  readonly #parts: Parts;
  readonly #leaving = new Set<string>();
  readonly #watched = new Set<string>();
  /** New containers that nobody has seen serve yet. */
  readonly #starting = new Set<string>();
  #stopping = new AbortController();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Gives up what is under way; containers stay as they are. */
  stop(): void {
    this.#stopping.abort();
    this.#stopping = new AbortController();
  }

  /** Is the instance about to end, so that others should get its traffic? */
  isLeaving(instance: string): boolean {
    return this.#leaving.has(instance);
  }

  /** Has a new container taken the place of the old one, and does not serve yet? */
  isStarting(instance: string): boolean {
    return this.#starting.has(instance);
  }

  /** Does a new container count as starting, with nobody to find out whether it serves? See `watch`. */
  isUnwatched(instance: string): boolean {
    return this.#starting.has(instance) && !this.#watched.has(instance);
  }

  /** Ends and removes the old container of an instance. False: it is wanted again, and stays. Rejects as the engine does. */
  async giveWay(instance: DesiredInstance, old: Observed, view: DesiredView): Promise<boolean> {
    const { lifecycle, situations, tries, onChange } = this.#parts;
    const { replacement, instance: name } = instance;
    if (replacement === undefined) {
      await lifecycle.replace(instance, old);
      return true;
    }
    try {
      const isServing = old.state === 'running' && !tries.isOfRefused(old.labels);
      if (isServing && hasOthers(instance, old, view)) await this.#leave(instance, old);
      if (!situations.isWanted(instance)) return false;
      if (replacement.mayBegin || replacement.isUnproven === true) await this.#try(instance);
      await lifecycle.replace(instance, old);
      return true;
    } finally {
      // Until it is gone, or stays, nobody is to be sent to it again.
      if (this.#leaving.delete(name)) onChange();
    }
  }

  /** Call before a container is made where there is none: a version that serves nowhere yet has to prove itself there, too. */
  async fillGap(instance: DesiredInstance): Promise<void> {
    if (instance.replacement?.isUnproven !== true || this.#parts.tries.isRefused(instance)) return;
    await this.#try(instance);
  }

  /** Behind a closed gate a container only waits. */
  async #try(instance: DesiredInstance): Promise<void> {
    if (!this.#mayRun(instance)) return;
    await this.#parts.tries.begin(instance);
    this.#starting.add(instance.instance);
  }

  /** Call when the work on an instance has failed: an engine that finds no program in the image will not find one later. */
  async failed(instance: DesiredInstance, error: unknown): Promise<void> {
    const { tries } = this.#parts;
    const isItsFault = error instanceof PluginError && error.code === 'PROGRAM_FAULT';
    if (isItsFault && tries.isOn(instance)) await tries.refuse(instance, error.message);
  }

  #mayRun({ exclusive }: DesiredInstance): boolean {
    return exclusive === undefined || this.#parts.gates.isOpen(exclusive.lease);
  }

  async #leave({ instance, replacement }: DesiredInstance, old: Observed): Promise<void> {
    const { situations, traffic, onChange } = this.#parts;
    this.#leaving.add(instance);
    situations.settle(instance, { state: 'waiting', reason: 'the old one ends its connections' });
    onChange();
    const limits = { leastMs, rulesMsMax, drainMs: replacement?.drainMs ?? 0 };
    await traffic.isGone(old, limits, this.#stopping.signal);
  }

  /** Finds out whether the new containers of these instances serve, where nobody does so yet. */
  watch(instances: readonly DesiredInstance[], containers: readonly Observed[]): void {
    for (const instance of this.#starting)
      if (!instances.some((one) => one.instance === instance && this.#parts.tries.isOn(one)))
        this.#starting.delete(instance);
    for (const instance of instances) {
      if (!this.#parts.tries.isOn(instance) || this.#watched.has(instance.instance)) continue;
      const own = containers.find(({ names }) => names.includes(instance.containerName));
      if (own === undefined || own.labels[label.spec] !== instance.spec) continue;
      if (own.state === 'created' || !this.#mayRun(instance)) continue;
      this.#watched.add(instance.instance);
      void this.#prove(instance, own).finally(() => this.#watched.delete(instance.instance));
    }
  }

  /** Never rejects: a try that is cut short is taken up again at the next look. */
  async #prove(instance: DesiredInstance, own: Observed): Promise<void> {
    const { tries, situations, lastEnds, context } = this.#parts;
    const address = own.labels[label.bind]?.split(' ')[0] ?? '';
    const candidate = {
      instance,
      container: own.id,
      expected: { address, ports: [] },
      // Behind a closed gate a container is asked nothing, and an end that was ordered says nothing of its version.
      isWanted: () =>
        situations.isWanted(instance) && this.#mayRun(instance) && !lastEnds.isEndedByUs(own.id),
      isReady: () => true,
      // Traffic for the new container does not wait for the verdict.
      isAlone: () => false,
      onState: (state: 'starting' | 'watched') => {
        if (state === 'starting') this.#starting.add(instance.instance);
        else this.#starting.delete(instance.instance);
        this.#parts.onChange();
      },
      // The next reconcile starts it again, as any other that has ended.
      onOver: () => Promise.resolve(),
    };
    try {
      const outcome = await prove(candidate, this.#parts, this.#stopping.signal);
      if (outcome === 'unwanted') return;
      if ('refusal' in outcome) await tries.refuse(instance, outcome.refusal);
      else await tries.forget(instance);
      this.#parts.onChange();
    } catch (error) {
      context.log.debug('docker.trial-cut-short', { reason: reasonOf(error) });
    } finally {
      this.#starting.delete(instance.instance);
    }
  }
}

/** Can another instance of the service take the traffic meanwhile? */
function hasOthers({ service }: DesiredInstance, old: Observed, { routes }: DesiredView): boolean {
  const address = old.labels[label.bind]?.split(' ')[0];
  const ports = routes.find((route) => route.service === service)?.ports ?? [];
  return ports.some(
    ({ local, remote }) => remote.length > 0 || local.some((other) => other !== address),
  );
}
