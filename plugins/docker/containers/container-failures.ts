/** Reports container problems as instance failures, in the log, and in the instance's status. */
import { PluginError, type ItemFailure, type DesiredInstance } from '../../api.ts';
import { type Foreign, type Stray, type Observed, type Wanted, indexByName } from './diff.ts';
import { permanentCodes, reasonOf, conflict, failureReason } from '../engine/errors.ts';
import { label } from '../labels.ts';
import { unmanagedContainerError } from './lifecycle.ts';
import type { Batch } from './tasks.ts';
import { unpublished } from '../network/published.ts';
import type { ReconcilerParts } from './reconciler-parts.ts';
import { nameOf } from '../engine/calls.ts';

type Parts = Pick<ReconcilerParts, 'context' | 'network' | 'hosts' | 'tracker'>;

export class ContainerFailures {
  readonly #parts: Parts;
  /** The IDs of renamed containers that the last scan found, which have already been logged. */
  #strays: ReadonlySet<string> = new Set();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  reportForeign({ wanted, container, isOfCluster }: Foreign, batch: Batch): void {
    const error = unmanagedContainerError(wanted.instance.containerName, container.id);
    batch.failures.push({
      ...this.toFailure(wanted.instance.instance, error),
      isTransient: isOfCluster,
    });
  }

  /**
   * Logs each manually renamed container once. If such a container prevents Trellis from managing its instance, the
   * instance is also reported as failed.
   */
  reportStrays(strays: readonly Stray[], batch: Batch): void {
    for (const { container, inPlaceOf } of strays) {
      const name = nameOf(container);
      if (!this.#strays.has(container.id))
        this.#parts.context.log.warn('docker.renamed-container-left-alone', {
          container: name,
          instance: container.labels[label.instance],
        });
      if (inPlaceOf === null) continue;
      const { instance, containerName } = inPlaceOf.instance;
      const reason = `container ${name} was renamed manually and is running in place of ${containerName}, so Trellis does not modify it`;
      const todo = `stop it, or rename it back to ${containerName}`;
      batch.failures.push(this.toFailure(instance, conflict(reason, todo)));
    }
    this.#strays = new Set(strays.map(({ container }) => container.id));
  }

  toFailure(item: string, error: unknown): ItemFailure {
    const { network, hosts, context, tracker } = this.#parts;
    network.doubt();
    hosts.doubt();
    const reason = reasonOf(error);
    const coded =
      error instanceof PluginError ? error : new PluginError('INTERNAL', { reason }, reason);
    const { code, message, details } = coded;
    const said = typeof details['said'] === 'string' ? { said: details['said'] } : {};
    context.log.debug('docker.item-failed', { item, failure: code, reason: message, ...said });
    if (item !== 'engine')
      tracker.settle(item, { state: 'failed', reason: failureReason(coded), ...said });
    return { item, code, message, details, isTransient: !permanentCodes.has(code) };
  }
}

/**
 * Reports running containers whose ports were published on a different host address. They are not recreated
 * automatically.
 */
export function unpublishedPorts(
  wanted: readonly Wanted[],
  containers: readonly Observed[],
): ItemFailure[] {
  const byName = indexByName(containers);
  return wanted.flatMap(({ instance, bind }) => {
    const container = byName.get(instance.containerName);
    if (container?.state !== 'running') return [];
    const missing = unpublished(container.labels[label.bind], bind);
    if (missing.length === 0) return [];
    const reason = `${instance.instance} is not reachable at ${missing.join(', ')} because its container was created for a different address`;
    return [needsRestart(instance, reason)];
  });
}

/** Reports a problem that only recreating the instance's container can fix. */
export function needsRestart({ instance, service }: DesiredInstance, reason: string): ItemFailure {
  const todo = `run \`trellis service restart ${service}\` to recreate it`;
  const message = `${reason}; ${todo}`;
  const details = { reason, todo };
  return { item: instance, code: 'CONFLICT', message, details, isTransient: false };
}
