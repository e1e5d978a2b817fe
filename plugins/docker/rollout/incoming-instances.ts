/**
 * Tracks instances that are moving to this host while another host still handles their traffic. A container without a
 * health check normally counts as ready as soon as it runs, so the other host would stop its copy too early. These
 * instances are reported as starting until they are really ready.
 */
import type { DesiredInstance } from '../../api.ts';
import { listenMsMax } from '../status/listeners.ts';
import { checkReadiness } from './container-readiness.ts';
import type { BaseParts } from '../parts.ts';

const pollMs = 200;

type Parts = Pick<BaseParts, 'engine' | 'context' | 'onChange'>;

export class IncomingInstances {
  readonly #parts: Parts;
  /** The readiness watches in progress, by instance name. */
  readonly #starting = new Map<string, AbortController>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether the instance's new container is not ready yet while another host still handles its traffic. */
  isStarting(instance: string): boolean {
    return this.#starting.has(instance);
  }

  /**
   * Starts monitoring the readiness of an instance that is moving to this host. Call this before its container is
   * created.
   */
  expect(instance: DesiredInstance, address: string): void {
    if (instance.isComing !== true || this.#starting.has(instance.instance)) return;
    const arrival = new AbortController();
    this.#starting.set(instance.instance, arrival);
    this.#parts.context.timers.once(() =>
      this.#watch(instance, address, arrival.signal).finally(() => {
        if (this.#starting.get(instance.instance) !== arrival) return;
        this.#starting.delete(instance.instance);
        this.#parts.onChange();
      }),
    );
  }

  /** Stops monitoring instances that are no longer desired here, or whose traffic no longer goes to their previous host. */
  follow(instances: readonly DesiredInstance[]): void {
    const coming = new Set(
      instances.flatMap(({ instance, isComing }) => (isComing === true ? [instance] : [])),
    );
    for (const [instance, arrival] of this.#starting) if (!coming.has(instance)) arrival.abort();
  }

  /** Polls until the instance is ready or the wait times out. Never rejects. */
  async #watch(instance: DesiredInstance, address: string, canceled: AbortSignal): Promise<void> {
    const { engine, context } = this.#parts;
    const target = { container: instance.containerName, expected: { address, ports: [] } };
    const timeoutMs = instance.replacement?.healthTimeoutMs ?? listenMsMax;
    const signal = AbortSignal.any([canceled, context.timers.stopped]);
    // Keep polling if the engine does not respond or has not created the container yet.
    const isReady = async (): Promise<boolean> =>
      (await checkReadiness(engine, instance, target).catch(() => null))?.fault === null;
    await context.timers.poll({ everyMs: pollMs, timeoutMs, signal }, isReady).catch(() => null);
  }
}
