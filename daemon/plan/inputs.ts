/** Builds the part of a plan's inputs that operators control. */
import { compareText } from '../../crdt/codec.ts';
import { containerSettings } from '../../crdt/containers/container-settings.ts';
import { hasDetachedMounts } from '../../crdt/exclusive-errors.ts';
import { firstLevel } from '../../crdt/levels.ts';
import { decidedOf, type DecidedInputs } from '../../crdt/decided.ts';
import { signOnSecretPrefix } from '../../crdt/files/secrets.ts';
import { differsFromDefaults } from '../../crdt/kinds/lease.ts';
import {
  listedIn,
  objectKinds,
  objectsOf,
  tableOf,
  listsOf,
  type ConfigObject,
  type ObjectKind,
  type ObjectLists,
  type ObjectOf,
} from '../../crdt/kinds/kinds.ts';
import { isKnownField } from '../../crdt/kinds/object.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { Service, Storage, ImageEntry } from '../../crdt/objects.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { withPartsOf } from '../../crdt/shared-parts.ts';
import { withGiven } from './files/resolve-values.ts';
import { withDependencyRevisions, withSpreadDependencies } from './rollout/dependency-restarts.ts';
import { imageKey, imageOf } from '../../crdt/stored-images.ts';

/**
 * Converts the desired state into plan inputs. `committed` contains the inputs of the active plan, or null if there is
 * none.
 */
export function decidedInputs(
  view: EnvView,
  committed: DecidedInputs | null,
  sha256: (bytes: Uint8Array) => Uint8Array,
): DecidedInputs {
  const declared = <K extends ObjectKind>(kind: K): readonly ObjectOf<K>[] =>
    objectsToPlan(objectsOf(view, kind), view.problems, listedIn(committed ?? {}, kind)).filter(
      ({ name }) => kind !== 'secret' || !name.startsWith(signOnSecretPrefix),
    );
  const held = leasesToPlan(view, declared('service'), committed);
  const numbers = numbersOf(held.services, view, committed?.numbers ?? []);
  const { services: resolved, ...lacking } = withGiven(
    {
      services: held.services,
      values: declared('value'),
      configFiles: declared('file'),
      secrets: declared('secret'),
      numbers,
    },
    committed?.services ?? [],
  );
  const images = imagesOf(resolved, view);
  const mayRestart = (view.needs ?? firstLevel) >= containerSettings.restartWith.level;
  const marked = withSpreadDependencies(resolved, mayRestart ? (committed?.services ?? []) : []);
  const services = withDependencyRevisions(marked, images, sha256);
  const objects = listsOf((kind) => {
    const own = kind === 'service' ? services : kind === 'storage' ? held.storage : declared(kind);
    return withUnknownFields(kind, own, listedIn(committed ?? {}, kind));
  });
  const decided = {
    ...unknownLists(committed),
    ...(objects as ObjectLists),
    images,
    numbers,
    ...lacking,
    ...(view.approval === undefined ? {} : { approval: committed?.approval ?? 0 }),
  };
  return withPartsOf<DecidedInputs>(decided, committed);
}

/**
 * The lists in a plan's inputs that this release knows. Any list not named here is assumed to come from a newer release
 * and is copied unchanged from the previous plan, so forgetting one would bring back entries that operators have
 * removed.
 */
const lists = new Set([
  'numbers',
  'images',
  'lacking',
  'approval',
  ...objectKinds.map((kind) => tableOf(kind).section),
]);

/** Copies from the active plan any lists that were added by a newer release and that this host does not understand. */
function unknownLists(committed: DecidedInputs | null): object {
  if (committed === null) return {};
  const decided = decidedOf(committed as PlanInputs);
  return Object.fromEntries(Object.entries(decided).filter(([name]) => !lists.has(name)));
}

/** Copies from the committed plan any object fields that this release does not understand. */
function withUnknownFields(
  kind: ObjectKind,
  objects: readonly ConfigObject[],
  committed: readonly ConfigObject[],
): readonly ConfigObject[] {
  const more = new Map<string, object>();
  for (const object of committed) {
    const unknown = Object.entries(object).filter(([field]) => !isKnownField(kind, field));
    if (unknown.length > 0) more.set(object.id, Object.fromEntries(unknown));
  }
  if (more.size === 0) return objects;
  return objects.map((object) => ({ ...more.get(object.id), ...object }));
}

/**
 * Returns the cluster port number of each service port. A service whose stored configuration is currently invalid keeps
 * the numbers from the committed plan, unless they have been reassigned.
 */
function numbersOf(
  services: readonly Service[],
  view: EnvView,
  committed: DecidedInputs['numbers'],
): DecidedInputs['numbers'] {
  const held = new Set(services.map(({ name }) => name).filter((name) => !view.services.has(name)));
  const taken = new Set(view.numbers.values());
  const kept = committed.filter(
    ([port, number]) =>
      held.has(port.split('/')[0] ?? '') && !view.numbers.has(port) && !taken.has(number),
  );
  return [...view.numbers, ...kept].toSorted(([a], [b]) => compareText(a, b));
}

/**
 * Returns the objects to plan with, sorted by ID. If an object's stored configuration is invalid, the version in the
 * committed plan is used, because omitting it would stop running containers. It is omitted only if another object has
 * taken its name.
 */
function objectsToPlan<T extends Pick<ConfigObject, 'id' | 'name'>>(
  readable: ReadonlyMap<string, T>,
  problems: EnvView['problems'],
  committed: readonly T[],
): readonly T[] {
  const unreadable = unreadableOf(problems);
  const held = committed.filter(({ id, name }) => unreadable.has(id) && !readable.has(name));
  return [...readable.values(), ...held].toSorted((a, b) => compareText(a.id, b.id));
}

/**
 * Returns a consistent set of services and storage to plan with. If concurrent changes leave a service without its
 * storage, both keep their versions from the committed plan; a service with no such version is omitted until it is
 * fixed. The `lease freeze` flag is removed, because it takes effect immediately and must not depend on a plan.
 */
function leasesToPlan(
  view: EnvView,
  services: readonly Service[],
  committed: DecidedInputs | null,
): { readonly services: readonly Service[]; readonly storage: readonly Storage[] } {
  const unreadable = unreadableOf(view.problems);
  const before = new Map((committed?.storage ?? []).map((one) => [one.name, one]));
  const storage = new Map(view.storage);
  for (const one of before.values())
    if (unreadable.has(one.id) && !storage.has(one.name)) storage.set(one.name, one);
  const previous = new Map((committed?.services ?? []).map((one) => [one.id, one]));
  const kept = services.flatMap((service): readonly Service[] => {
    const was = previous.get(service.id);
    const losesVolumes = was !== undefined && hasDetachedMounts(service, storage);
    if (hasItsStorage(service, storage) && !losesVolumes) return [service];
    if (was === undefined || !hasItsStorage(was, before)) return [];
    const followed = was.follows === undefined ? undefined : before.get(was.follows);
    // Use the storage from the committed plan too. Any storage that now has the same name belongs to a different role,
    // and this service may never have used it.
    if (followed !== undefined) storage.set(followed.name, followed);
    return [was];
  });
  return {
    services: kept.map(withoutFreeze),
    storage: [...storage.values()].map(withoutFreeze).toSorted((a, b) => compareText(a.id, b.id)),
  };
}

function hasItsStorage(service: Service, storage: ReadonlyMap<string, Storage>): boolean {
  return service.follows === undefined || storage.get(service.follows)?.role === service.role;
}

function withoutFreeze<T extends Service | Storage>(object: T): T {
  if (object.lease?.isFrozen !== true) return object;
  const { lease, ...rest } = object;
  return (
    differsFromDefaults(lease) ? { ...rest, lease: { ...lease, isFrozen: false } } : rest
  ) as T;
}

function unreadableOf(problems: EnvView['problems']): ReadonlySet<string> {
  return new Set(problems.flatMap(({ kind, object }) => (kind === 'poison' ? [object ?? ''] : [])));
}

function imagesOf(services: readonly Service[], view: EnvView): readonly ImageEntry[] {
  const held = new Set(services.flatMap((service) => imageOf(service, view.images) ?? []));
  return [...held].toSorted((a, b) => compareText(imageKey(a), imageKey(b)));
}
