/**
 * Determines whether a lease's containers could start on this host now, from the desired state and the last observed
 * state. No side effects.
 */
import { missingDevice } from '../containers/host-resources.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import { joinedIds, joinedText, needsOneOf } from '../containers/joined-containers.ts';
import { label } from '../labels.ts';
import { bindMismatch } from '../network/published.ts';
import type { Reason } from '../../../crdt/reason.ts';
import type { Observed } from '../containers/diff.ts';
import type { Obstacle, StandbyChecks } from './standby-checks.ts';
import { secretWait } from '../containers/start-order.ts';

export type SeenContainer = Pick<Observed, 'id' | 'labels' | 'state'> & { isRunning: boolean };

export interface Known {
  view(): DesiredView | null;
  seen(instance: string): SeenContainer | null;
  missingSecrets?(instance: DesiredInstance): readonly string[];
  /** Returns why a host path of the instance is not what it was, or null. */
  pathProblem?(instance: DesiredInstance): string | null;
  /** Returns why the instance's container cannot be created, or null if no problem is known. */
  faultOf(instance: string): string | null;
  /** Returns how long creating the container has been failing across all attempts, or 0 if it is not failing. */
  failingMs(instance: string): number;
  readonly standby?: Pick<StandbyChecks, 'defectOf' | 'obstacleOf'>;
  readonly bindOf: (instance: DesiredInstance, view: DesiredView) => string;
}

export function instancesOf(lease: string, view: DesiredView): DesiredInstance[] {
  return view.instances.filter(({ exclusive }) => exclusive?.lease === lease);
}

/**
 * Implements `ExclusiveControl.isReadyButForFaults`. A container whose creation has been failing for `faultMs` is no
 * longer waited for.
 */
export function isReadyButForFaults(
  lease: string,
  parts: Omit<Known, 'faultOf'>,
  faultMs: number,
  isThere?: (path: string) => boolean,
): boolean {
  const view = parts.view();
  if (view === null) return false;
  const wanted = instancesOf(lease, view).filter(({ isEnabled }) => isEnabled);
  const blocked = wanted.filter((instance) => parts.pathProblem?.(instance));
  const missing = wanted.filter((instance) => {
    const seen = parts.seen(instance.instance);
    return seen === null || blocked.includes(instance) || !isUpToDate(instance, seen, view, parts);
  });
  const failing = missing.filter(
    (one) => blocked.includes(one) || parts.failingMs(one.instance) >= faultMs,
  );
  const isHeldBack = wanted.some(({ exclusive }) => exclusive?.heldBackBy !== undefined);
  // A GPU does not appear later as an image or a disk may, so the project would stay incomplete on this host.
  const lacksGpu = failing.some(
    ({ settings: { gpus } = {} }) =>
      gpus !== undefined && missingDevice({ gpus }, isThere) !== null,
  );
  return (
    !isHeldBack &&
    !lacksGpu &&
    missing.length < wanted.length &&
    missing.every((one) => failing.includes(one) || needsOneOf(one, failing))
  );
}

/**
 * Implements `ExclusiveControl.unpreparedReason`. `later` is the reason why this host has postponed creating the
 * lease's containers, if it has.
 */
export function unpreparedReason(
  lease: string,
  parts: Known & { readonly later: string | undefined },
): Reason<'preparing' | 'secrets' | 'create-failed' | 'held-back' | 'host-path'> | Obstacle | null {
  const view = parts.view();
  const wanted = view === null ? [] : instancesOf(lease, view);
  // A lease may cover only a storage and have no instances.
  const isKnown = wanted.length > 0 || view?.storage?.some((storage) => storage.lease === lease);
  if (view === null || isKnown !== true)
    return { code: 'preparing', text: 'this host has not been assigned as a standby for it' };
  for (const instance of wanted) {
    if (!instance.isEnabled) continue;
    const seen = parts.seen(instance.instance);
    const isThere =
      seen !== null && isUpToDate(instance, seen, view, parts) && !parts.standby?.defectOf(seen.id);
    const missing = seen?.isRunning === true ? [] : (parts.missingSecrets?.(instance) ?? []);
    if (missing.length > 0)
      return { code: 'secrets', text: `${instance.instance} ${secretWait(missing).text}` };
    const path = seen?.isRunning === true ? null : (parts.pathProblem?.(instance) ?? null);
    if (path !== null) return { code: 'host-path', text: path };
    const obstacle = parts.standby?.obstacleOf(instance.instance) ?? null;
    if (obstacle !== null) return obstacle;
    const fault = isThere ? null : parts.faultOf(instance.instance);
    if (fault !== null)
      return { code: 'create-failed', text: `cannot create ${instance.instance}: ${fault}` };
    const later = isThere ? undefined : parts.later;
    if (later !== undefined) return { code: 'preparing', text: later };
    if (seen === null)
      return { code: 'preparing', text: `${instance.containerName} has not been created yet` };
    // A container that predates the lease is replaced in a rollout step, and only the lease holder gets one.
    const awaitsStep =
      seen.isRunning && !(label.lease in seen.labels) && instance.replacement?.mayBegin === false;
    if (!isThere && !awaitsStep)
      return { code: 'preparing', text: `${instance.containerName} is being recreated` };
  }
  // This reason comes last, because it does not always keep a host from acquiring the lease.
  for (const { isEnabled, service, exclusive } of wanted)
    if (isEnabled && exclusive?.heldBackBy !== undefined)
      return {
        code: 'held-back',
        text: `${service} may still be running on ${exclusive.heldBackBy} with an older configuration that does not use this lease`,
      };
  return null;
}

/**
 * Whether the container was created from the instance's current configuration, and is still attached to the current
 * containers of any services whose namespaces it shares.
 */
export function isUpToDate(
  instance: DesiredInstance,
  { labels }: SeenContainer,
  view: DesiredView,
  known: Pick<Known, 'seen' | 'bindOf'>,
): boolean {
  const others = joinedIds(instance, view, (other) => known.seen(other.instance)?.id ?? null);
  return (
    others !== null &&
    (labels[label.joined] ?? '') === joinedText(others) &&
    labels[label.spec] === instance.spec &&
    bindMismatch(labels[label.bind], { instance, bind: known.bindOf(instance, view) }) === null
  );
}
