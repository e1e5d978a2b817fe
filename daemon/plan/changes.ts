/**
 * Plans keep the description that a service had before its last change, so that the cluster or an operator can take a change back without
 * knowing a version. Pure.
 */
import { compareText } from '../../crdt/codec.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import type { ImageEntry } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import type { PlanInputs, ServiceChange } from '../../crdt/plan.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { isJob } from './render-settings.ts';
import { describedAs, revisionOf } from './revisions.ts';
import { versionNews } from './version-words.ts';

/** From here on plans say what services were before. */
export const changesLevel = 5;

type Decided = Pick<DecidedInputs, 'services' | 'images' | 'changes'>;

interface Known {
  readonly sha256: (bytes: Uint8Array) => Uint8Array;
  /** Of a change that is made now. */
  readonly number: number;
  /** Does any instance of the service serve as this revision, by the last word of its host? */
  isServing(service: ObjectId, revision: string): boolean;
  /** Do more of its instances fail their check than serve? Absent: nobody knows. */
  isMostlyUnhealthy?(service: ObjectId, revision: string): boolean;
  /** Does the service start as this revision alone, and has no instance failed? Absent: nobody knows. */
  isComingUp?(service: ObjectId, revision: string): boolean;
  /** Is an open change of the service complete? Absent: only the plan knows. */
  isComplete?(service: ObjectId): boolean;
}

/** `committed`: the plan in force; null: there is none. */
export function changesAfter(
  next: Decided,
  committed: Decided | null,
  known: Known,
): readonly ServiceChange[] {
  if (committed === null) return [];
  const before = new Map(committed.services.map((service) => [service.id, service]));
  const changes = new Map((committed.changes ?? []).map((change) => [change.service, change]));
  const revision = (service: Service, { images }: Decided): string =>
    revisionOf(service, imageOf(service, images), known.sha256);
  return next.services
    .flatMap((service): ServiceChange[] => {
      const was = before.get(service.id);
      if (was === undefined) return [...firstOf(service, next, known)];
      const change = changes.get(service.id);
      if (revision(service, next) === revision(was, committed) && !isRetried(change, was, service))
        return change === undefined ? [] : [change];
      const former = formerOf(was, { change, committed, known });
      if (former === null) return [...firstOf(service, next, known)];
      const isRestart = isSameVersion({ service, image: imageOf(service, next.images) }, former);
      const earlier = isRestart ? wayBackOf(change, was, committed.images) : null;
      const made = earlier === null ? former : { ...former, earlier };
      // On its way back a server may serve nowhere for a moment.
      const serves = (): boolean =>
        takesTurns(was, change) ||
        known.isServing(was.id, revision(was, committed)) ||
        known.isServing(was.id, revisionOf(former.former, former.formerImage, known.sha256));
      const isInTurns = was.isEnabled && (!isJob(service) || (mayServe(service, next) && serves()));
      return [isInTurns ? made : { ...made, isDone: true }];
    })
    .toSorted((a, b) => compareText(a.service, b.service));
}

/**
 * Jobs end by themselves, and what is stopped serves nobody. A program that may end is a server all the same where it ran when it was
 * changed, as is every one whose Compose file says nothing of restarts: its change is open then, or went back.
 */
export function takesTurns(service: Service, change: ServiceChange | null | undefined): boolean {
  if (!service.isEnabled || !isJob(service)) return service.isEnabled;
  if (service.run !== undefined || change == null || change.isFirst === true) return false;
  return change.isDone !== true || change.isBack === true;
}

/** False: it runs at certain times, or others wait for its end. */
function mayServe({ name, run }: Service, { services }: Decided): boolean {
  return run === undefined && services.every(({ waitFor }) => waitFor?.[name] !== 'done');
}

/** A change that has failed may go well with another command before it, or with more time. */
function isRetried(change: ServiceChange | undefined, was: Service, service: Service): boolean {
  if (change === undefined) return false;
  const mayHaveHalted = change.isDone !== true && was.update?.onFailure === 'halt';
  const mayHaveFailed = change.isDone !== true && change.isFirst === true;
  // Such a change may still be going well: more time alone must not run its command a second time.
  const trialOf = ({ update }: Service) => update?.before ?? update?.healthTimeoutMs;
  return change.isBack === true
    ? !isSameValue(was.update, service.update)
    : (mayHaveHalted || mayHaveFailed) && !isSameValue(trialOf(was), trialOf(service));
}

export type WayBack = NonNullable<ServiceChange['earlier']>;

/** The version that a rollback leads to; null: there is none. A restart changes nothing that could be taken back. */
export function wayBackOf(
  change: ServiceChange | undefined,
  service: Service,
  images: readonly ImageEntry[] | undefined,
): WayBack | null {
  if (change === undefined || change.isFirst === true) return null;
  const now = { service, image: imageOf(service, images) };
  const found = formersOf(change).find((one) => !isSameVersion(now, one));
  if (found === undefined) return null;
  return { number: found.number, former: found.former, formerImage: found.formerImage };
}

/** All descriptions that a change keeps, the newest first. */
export function formersOf(change: ServiceChange): readonly WayBack[] {
  return change.earlier === undefined ? [change] : [change, change.earlier];
}

function isSameVersion(
  { service, image }: { readonly service: Service; readonly image: ImageEntry | undefined },
  { former, formerImage }: WayBack,
): boolean {
  return versionNews(
    { service, image: image ?? null },
    { service: describedAs(former, service), image: formerImage },
  ).every((word) => word === 'restart');
}

/** Every host replaces instances of the named services by itself, as far as a change of them is under way. The same where none is. */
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

/** The command that a change has before it is to run for the first version, too. */
function firstOf(
  service: Service,
  { images }: Decided,
  { number }: Known,
): readonly ServiceChange[] {
  if (service.update?.before === undefined) return [];
  const formerImage = imageOf(service, images) ?? null;
  return [{ service: service.id, number, former: service, formerImage, isFirst: true }];
}

/** Null: there is nothing to go back to. A version that never served on all its places is none, unless it is the first and still starts. */
function formerOf(
  was: Service,
  now: {
    readonly change: ServiceChange | undefined;
    readonly committed: Decided;
    readonly known: Known;
  },
): ServiceChange | null {
  const { change, committed, known } = now;
  const revision = revisionOf(was, imageOf(was, committed.images), known.sha256);
  const isGood =
    change === undefined
      ? (isJob(was) && !mayServe(was, committed)) ||
        // After a reboot nobody can tell a version that has served for a year from one that starts for the first time.
        known.isComingUp?.(was.id, revision) === true ||
        (known.isServing(was.id, revision) && known.isMostlyUnhealthy?.(was.id, revision) !== true)
      : change.isBack !== true && (change.isDone === true || known.isComplete?.(was.id) === true);
  const made = { service: was.id, number: known.number };
  if (isGood) return { ...made, former: was, formerImage: imageOf(was, committed.images) ?? null };
  if (change === undefined || change.isFirst === true) return null;
  return { ...made, former: change.former, formerImage: change.formerImage };
}

/** Lists of images never change once they are made, and are asked about again and again. */
const indexes = new WeakMap<readonly ImageEntry[], ReadonlyMap<string, ImageEntry>>();

/** The image that the cluster holds under the service's name for it. */
export function imageOf(
  { image }: Pick<Service, 'image'>,
  images: readonly ImageEntry[] = [],
): ImageEntry | undefined {
  let index = indexes.get(images);
  if (index === undefined) {
    index = new Map(images.map((entry) => [entry.reference, entry]));
    indexes.set(images, index);
  }
  return index.get(image);
}
