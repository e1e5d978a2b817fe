/**
 * Tracks instances that are moving to this host while another host still handles their traffic. A container without a
 * health check normally counts as ready as soon as it runs, so the other host would stop its copy too early. These
 * instances are reported as starting until they are really ready.
 */
import type { DesiredInstance, PluginContext } from '../../api.ts';
import { type Engine, pause } from '../engine/engine.ts';
import { listenMsMax } from '../status/listeners.ts';
import { checkReadiness } from './container-readiness.ts';

const pollMs = 200;

interface Parts {
  readonly engine: Engine;
  readonly context: Pick<PluginContext, 'clock'>;
  readonly onChange: () => void;
}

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
  expect(instance: DesiredInstance, address: string | null): void {
    if (instance.isComing !== true || this.#starting.has(instance.instance)) return;
    const arrival = new AbortController();
    this.#starting.set(instance.instance, arrival);
    void this.#watch(instance, address ?? '', arrival.signal).finally(() => {
      if (this.#starting.get(instance.instance) !== arrival) return;
      this.#starting.delete(instance.instance);
      this.#parts.onChange();
    });
  }

  /** Stops monitoring instances that are no longer desired here, or whose traffic no longer goes to their previous host. */
  follow(instances: readonly DesiredInstance[]): void {
    const coming = new Set(
      instances.flatMap(({ instance, isComing }) => (isComing === true ? [instance] : [])),
    );
    for (const [instance, arrival] of this.#starting) if (!coming.has(instance)) arrival.abort();
  }

  stop(): void {
    for (const arrival of this.#starting.values()) arrival.abort();
  }

  /** Polls until the instance is ready or the wait times out. Never rejects. */
  async #watch(instance: DesiredInstance, address: string, signal: AbortSignal): Promise<void> {
    const { engine, context } = this.#parts;
    const container = instance.containerName;
    const expected = { address, ports: [] };
    const untilMs =
      context.clock.monotonicMs() + (instance.replacement?.healthTimeoutMs ?? listenMsMax);
    while (!signal.aborted && context.clock.monotonicMs() < untilMs) {
      // Keep polling if the engine does not respond or has not created the container yet.
      const result = await checkReadiness(engine, instance, { container, expected }).catch(
        () => null,
      );
      if (result?.fault === null) return;
      await pause(pollMs, signal);
    }
  }
}
