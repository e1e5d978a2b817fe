/**
 * Publishes the status of this host's containers. Every host plans, renders and updates its forwarding rules after each
 * publication, so the progress of many starting containers is sent in batches. Any other change is sent at once.
 */
import { isSameValue } from '../../../crdt/same-value.ts';
import { instancesTopic, type InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { PluginContext } from '../../api.ts';

/** The length of a batch for each busy container after the first. */
const batchMsEach = 1_000;
const batchMsMax = 3_000;
const startingStates = new Set(['pulling', 'waiting', 'created']);

type Context = Pick<PluginContext, 'publish' | 'clock' | 'timers'>;

export class StatusPublisher {
  readonly #context: Context;
  #sent: InstancesFact | null = null;
  #waiting: InstancesFact | null = null;
  #sinceMs = 0;
  #cancel = (): void => {};

  constructor(context: Context) {
    this.#context = context;
  }

  /** `changed` is null if the status is the same as before. `busyCount` is the number of containers being worked on. */
  update(changed: InstancesFact | null, busyCount: number): void {
    const { clock, timers } = this.#context;
    if (this.#waiting === null) this.#sinceMs = clock.monotonicMs();
    const fact = (this.#waiting = changed ?? this.#waiting);
    if (fact === null) return;
    const batchMs = Math.min(batchMsMax, batchMsEach * (busyCount - 1));
    const leftMs = this.#sinceMs + batchMs - clock.monotonicMs();
    this.#cancel();
    if (leftMs > 0 && this.#sent !== null && isOnlyProgress(this.#sent, fact))
      this.#cancel = timers.after(leftMs, () => this.#send(fact));
    else this.#send(fact);
  }

  #send(fact: InstancesFact): void {
    [this.#sent, this.#waiting] = [fact, null];
    this.#context.publish(instancesTopic, { ...fact, atMs: this.#context.clock.wallMs() });
  }
}

/**
 * Whether only regular instances that were still starting have changed, and none has failed. Other hosts wait for news
 * of exclusive instances, and must know at once which volumes have data.
 */
function isOnlyProgress(before: InstancesFact, now: InstancesFact): boolean {
  const started = new Set(
    before.instances.flatMap(({ instance, state }) => (startingStates.has(state) ? [] : instance)),
  );
  const urgent = (fact: InstancesFact): InstancesFact => ({
    ...fact,
    instances: fact.instances.filter(
      ({ instance, state, lease }) =>
        started.has(instance) ||
        Boolean(lease) ||
        !(state === 'running' || startingStates.has(state)),
    ),
  });
  return isSameValue(urgent(before), urgent(now));
}
