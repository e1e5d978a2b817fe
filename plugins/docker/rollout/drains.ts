/**
 * Stops replaced containers once they have drained, meaning that no forwarding rule on this host points to them and
 * their connections have closed. This runs in the background, and a restarted daemon resumes with the containers that
 * it finds.
 */
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { Observed } from '../containers/diff.ts';
import { reasonOf } from '../engine/errors.ts';
import { label } from '../labels.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import type { DesiredView } from '../../api.ts';
import { nameOf } from '../engine/calls.ts';

const leastMs = 2_000;
const rulesMsMax = 60_000;
const retryMs = 10_000;

type Parts = Pick<ReconcilerParts, 'context' | 'lifecycle' | 'traffic'>;

export class Drains {
  readonly #parts: Parts;
  readonly #running = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Starts draining a container, unless it is already draining. */
  begin(container: Observed, { instances }: DesiredView): void {
    const own = instances.find(({ instance }) => instance === container.labels[label.instance]);
    const drainMs = own?.replacement?.drainMs ?? updateDefaults.drainMs;
    if (!this.#running.has(container.id)) void this.#drain(container, drainMs);
  }

  /** Never rejects. After a failure, a delayed reconcile retries the drain. */
  async #drain(container: Observed, drainMs: number): Promise<void> {
    const { context, lifecycle, traffic } = this.#parts;
    const { stopped } = context.timers;
    const name = nameOf(container);
    this.#running.add(container.id);
    try {
      if (container.state === 'running')
        await traffic.isGone(container, { leastMs, rulesMsMax, drainMs }, stopped);
      stopped.throwIfAborted();
      await lifecycle.retire(container.labels[label.instance] ?? '', container);
      context.log.debug('docker.replaced-ended', { container: name });
    } catch (error) {
      if (stopped.aborted) return;
      context.log.warn('docker.replaced-not-ended', { container: name, reason: reasonOf(error) });
      await context.timers.pause(retryMs, stopped);
      context.timers.after(0, () => context.requestReconcile(`retrying the drain of ${name}`));
    } finally {
      this.#running.delete(container.id);
    }
  }
}
