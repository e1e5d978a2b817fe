/** Reports container problems as instance failures, in the log, and in the instance's status. */
import { PluginError, type ItemFailure, type DesiredInstance } from '../../api.ts';
import { type Observed, type Wanted, indexByName, type Difference } from './diff.ts';
import { permanentCodes, reasonOf, failureReason } from '../engine/errors.ts';
import { conflict } from '../../shared/network-rules.ts';
import { label } from '../labels.ts';
import { unmanagedContainerError } from './lifecycle.ts';
import { unpublished } from '../network/published.ts';
import type { ReconcilerParts } from './reconciler-parts.ts';
import { nameOf } from '../engine/calls.ts';
import { hostError } from '../../shared/host-error.ts';

export function toFailure(parts: ReconcilerParts, item: string, error: unknown): ItemFailure {
  const { network, hosts, context, tracker } = parts;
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
  const outage = code === 'ENGINE_UNREACHABLE' && { outage: parts.engine.returns };
  return {
    item,
    code,
    message,
    details: { ...details, ...outage },
    isTransient: !permanentCodes.has(code),
  };
}

/** Reports the instances that an unmanaged or manually renamed container keeps Trellis from managing. */
export function obstacleFailures(parts: ReconcilerParts, found: Difference): ItemFailure[] {
  const failures = found.foreign.map(({ wanted: { instance }, container, isOfCluster }) => {
    const error = unmanagedContainerError(instance.containerName, container.id);
    return { ...toFailure(parts, instance.instance, error), isTransient: isOfCluster };
  });
  for (const { container, inPlaceOf } of found.strays) {
    if (inPlaceOf === null) continue;
    const { instance, containerName } = inPlaceOf.instance;
    const reason = `container ${nameOf(container)} was renamed manually and is running in place of ${containerName}, so Trellis does not modify it`;
    const todo = `stop it, or rename it back to ${containerName}`;
    failures.push(toFailure(parts, instance, hostError(reason, todo)));
  }
  return failures;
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
  return conflict(instance, reason, `run \`trellis service restart ${service}\` to recreate it`);
}
