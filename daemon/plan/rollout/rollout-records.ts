/**
 * Records in each plan the spec that a service had before its last rollout, so that the cluster or an operator can roll
 * back without naming a version. All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { DecidedInputs } from '../../../crdt/decided.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import type { PlanInputs, ServiceChange } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { isJob } from '../render/render-settings.ts';
import { withContainerSettingsOf, revisionOf } from './revisions.ts';
import { describeVersionChanges } from '../explain/version-diff.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** The first feature level at which plans record the previous versions of services. */
export const changesLevel = 5;

type Decided = Pick<DecidedInputs, 'services' | 'images' | 'changes'>;

interface RolloutContext {
  readonly sha256: (bytes: Uint8Array) => Uint8Array;
  /** The number to assign to a rollout that starts now. */
  readonly number: number;
  /** Whether any instance of the service is ready at this revision, according to its host's latest report. */
  isServing(service: ObjectId, revision: string): boolean;
  /** Whether more instances of this revision fail their health check than are ready. Omitted if unknown. */
  isMostlyUnhealthy?(service: ObjectId, revision: string): boolean;
  /** Whether the service is starting with only this revision and no instance has failed. Omitted if unknown. */
  isComingUp?(service: ObjectId, revision: string): boolean;
  /** Whether the service's open rollout has finished. If omitted, only the status in the plan is used. */
  isComplete?(service: ObjectId): boolean;
}

/** Returns the rollout records for the next plan. `committed` is the active plan, or null if there is none. */
export function rolloutsAfter(
  next: Decided,
  committed: Decided | null,
  known: RolloutContext,
): readonly ServiceChange[] {
  if (committed === null) return [];
  const before = new Map(committed.services.map((service) => [service.id, service]));
  const changes = new Map((committed.changes ?? []).map((change) => [change.service, change]));
  const revision = (service: Service, { images }: Decided): string =>
    revisionOf(service, imageOf(service, images), known.sha256);
  return next.services
    .flatMap((service): ServiceChange[] => {
      const was = before.get(service.id);
      if (was === undefined) return initialRollout(service, next, known);
      const change = changes.get(service.id);
      if (revision(service, next) === revision(was, committed) && !isRetried(change, was, service))
        return change === undefined ? [] : [change];
      const former = rolloutRecordFor(was, change, committed, known);
      if (former === null) return initialRollout(service, next, known);
      const isRestart = isSameVersion({ service, image: imageOf(service, next.images) }, former);
      const earlier = isRestart ? rollbackTargetOf(change, was, committed.images) : null;
      const made = earlier === null ? former : { ...former, earlier };
      // Treat the service as long-running if it was already being updated gradually or has a ready instance. During a
      // rollback, it may briefly have no ready instance.
      const serves = (): boolean =>
        usesRolloutSteps(was, change) ||
        known.isServing(was.id, revision(was, committed)) ||
        known.isServing(was.id, revisionOf(former.former, former.formerImage, known.sha256));
      const isInTurns =
        was.isEnabled && (!isJob(service) || (mayBeLongRunning(service, next) && serves()));
      return [isInTurns ? made : { ...made, isDone: true }];
    })
    .toSorted((a, b) => compareText(a.service, b.service));
}

/**
 * Whether the service's instances are replaced gradually. Jobs and stopped services are not, because they handle no
 * traffic. A service that is allowed to exit (such as any Compose service without a restart policy) is replaced
 * gradually only if it was running when it was changed, which shows in its rollout being unfinished or rolled back.
 */
export function usesRolloutSteps(
  service: Service,
  change: ServiceChange | null | undefined,
): boolean {
  if (!service.isEnabled || !isJob(service)) return service.isEnabled;
  if (service.run !== undefined || change == null || change.isFirst === true) return false;
  return change.isDone !== true || change.isBack === true;
}

/** Whether the service may be long-running. False if it runs on a schedule or other services wait for it to exit. */
function mayBeLongRunning({ name, run }: Service, { services }: Decided): boolean {
  return run === undefined && services.every(({ waitFor }) => waitFor?.[name] !== 'done');
}

/**
 * Whether new update settings should retry a failed rollout, which may succeed with a different `before` command or a
 * longer timeout.
 */
function isRetried(change: ServiceChange | undefined, was: Service, service: Service): boolean {
  if (change === undefined) return false;
  const mayHaveHalted = change.isDone !== true && was.update?.onFailure === 'halt';
  const mayHaveFailed = change.isDone !== true && change.isFirst === true;
  // The rollout may not have failed at all and may still be progressing. If it has a `before` command, retry only when
  // that command changes, so that a longer timeout does not run it a second time.
  const trialOf = ({ update }: Service) => update?.before ?? update?.healthTimeoutMs;
  return change.isBack === true
    ? !isSameValue(was.update, service.update)
    : (mayHaveHalted || mayHaveFailed) && !isSameValue(trialOf(was), trialOf(service));
}

export type RollbackTarget = NonNullable<ServiceChange['earlier']>;

/**
 * Returns the version that a rollback would restore, or null if there is none. Restarts are skipped because they change
 * nothing that could be reverted.
 */
export function rollbackTargetOf(
  change: ServiceChange | undefined,
  service: Service,
  images: readonly ImageEntry[] | undefined,
): RollbackTarget | null {
  if (change === undefined || change.isFirst === true) return null;
  const now = { service, image: imageOf(service, images) };
  const found = previousVersionsOf(change).find((one) => !isSameVersion(now, one));
  if (found === undefined) return null;
  return { number: found.number, former: found.former, formerImage: found.formerImage };
}

/** Returns all previous specs stored in a rollout record, newest first. */
export function previousVersionsOf(change: ServiceChange): readonly RollbackTarget[] {
  return change.earlier === undefined ? [change] : [change, change.earlier];
}

function isSameVersion(
  { service, image }: { readonly service: Service; readonly image: ImageEntry | undefined },
  { former, formerImage }: RollbackTarget,
): boolean {
  return describeVersionChanges(
    { service, image: image ?? null },
    { service: withContainerSettingsOf(former, service), image: formerImage },
  ).every((word) => word === 'restart');
}

/**
 * Marks the unfinished rollouts of the named services as immediate, so that each host replaces its instances without
 * waiting for its turn. Returns the inputs unchanged if there are no such rollouts.
 */
export function replacedAtOnce(inputs: PlanInputs, names: readonly string[]): PlanInputs {
  const { services, changes = [] } = inputs;
  const named = new Set(services.flatMap(({ id, name }) => (names.includes(name) ? id : [])));
  const isSlow = ({ service, isNow, isDone }: ServiceChange): boolean =>
    named.has(service) && isNow !== true && isDone !== true;
  if (!changes.some(isSlow)) return inputs;
  return {
    ...inputs,
    changes: changes.map((change) => (isSlow(change) ? { ...change, isNow: true } : change)),
  };
}

/**
 * Creates a rollout record for a new service with a `before` command, so that the command also runs for the first
 * version.
 */
function initialRollout(
  service: Service,
  { images }: Decided,
  { number }: RolloutContext,
): ServiceChange[] {
  if (service.update?.before === undefined) return [];
  const formerImage = imageOf(service, images) ?? null;
  return [{ service: service.id, number, former: service, formerImage, isFirst: true }];
}

/**
 * Returns a rollout record with the version to roll back to, or null if there is none. A version qualifies only if all
 * its instances have been ready, or if it is the first version and is still starting.
 */
function rolloutRecordFor(
  was: Service,
  change: ServiceChange | undefined,
  committed: Decided,
  known: RolloutContext,
): ServiceChange | null {
  const revision = revisionOf(was, imageOf(was, committed.images), known.sha256);
  const isGood =
    change === undefined
      ? (isJob(was) && !mayBeLongRunning(was, committed)) ||
        // Accept a version that is still starting as a rollback target. After a reboot, one that has worked for a year
        // looks the same as one that is starting for the first time.
        known.isComingUp?.(was.id, revision) === true ||
        (known.isServing(was.id, revision) && known.isMostlyUnhealthy?.(was.id, revision) !== true)
      : change.isBack !== true && (change.isDone === true || known.isComplete?.(was.id) === true);
  const made = { service: was.id, number: known.number };
  if (isGood) return { ...made, former: was, formerImage: imageOf(was, committed.images) ?? null };
  if (change === undefined || change.isFirst === true) return null;
  return { ...made, former: change.former, formerImage: change.formerImage };
}

export function rolloutOf(
  { id }: Pick<Service, 'id'>,
  { changes }: Pick<Decided, 'changes'>,
): ServiceChange | undefined {
  return changes?.find(({ service }) => service === id);
}
