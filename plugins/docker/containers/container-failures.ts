/** Reports container problems as instance failures, in the log, and in the instance's status. */
import { PluginError, type ItemFailure, type DesiredInstance } from '../../api.ts';
import type { Foreign, Stray, Observed, Wanted } from './diff.ts';
import { permanentCodes, reasonOf, conflict, failureReason } from '../engine/errors.ts';
import { label } from '../labels.ts';
import { unmanagedContainerError } from './lifecycle.ts';
import { nameOf } from '../engine/list-containers.ts';
import type { Batch } from './tasks.ts';
import { unpublished } from '../network/published.ts';
import type { ReconcilerParts } from './reconciler-parts.ts';

type Parts = Pick<ReconcilerParts, 'context' | 'network' | 'hosts' | 'situations'>;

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
    this.#parts.network.doubt();
    this.#parts.hosts.doubt();
    const coded =
      error instanceof PluginError
        ? error
        : new PluginError('INTERNAL', { reason: reasonOf(error) }, reasonOf(error), error);
    const said = typeof coded.details['said'] === 'string' ? { said: coded.details['said'] } : {};
    this.#parts.context.log.debug('docker.item-failed', {
      item,
      failure: coded.code,
      reason: coded.message,
      ...said,
    });
    if (item !== 'engine')
      this.#parts.situations.settle(item, {
        state: 'failed',
        reason: failureReason(coded),
        ...said,
      });
    return {
      item,
      code: coded.code,
      message: coded.message,
      details: coded.details,
      isTransient: !permanentCodes.has(coded.code),
    };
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
  const byName = new Map(
    containers.flatMap((one) => one.names.map((name) => [name, one] as const)),
  );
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
