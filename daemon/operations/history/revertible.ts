/**
 * Decides which of an operator's changes can be reverted without breaking the work of others. If the operator created
 * an object that others have since changed, it is kept, along with the services, role, storage, image and port numbers
 * that it needs. A deleted object is not restored if another object now has its name.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { pointerOf, segmentsOf, withPuts, type LeafReader } from '../../../crdt/document/leaves.ts';
import { isProblem, objectFromLeaves } from '../../../crdt/kinds/object.ts';
import { postponesIsolation } from '../../../crdt/file/project-settings.ts';
import { levelPointer } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { ChangeBy } from '../../node-api.ts';
import { serviceReferencesOf } from '../../../crdt/file/templates.ts';
import { imagePointer } from '../../../crdt/stored-images.ts';

type Workloads = Pick<EnvView, 'services' | 'storage' | 'roles'>;

/** The field that counts restarts. Restarting an object does not count as changing it. */
const restarts = '/restarts';

export function revertible(
  changes: readonly ChangeBy[],
  reader: LeafReader,
  work: Workloads,
): readonly ChangeBy[] {
  const byObject = Map.groupBy(
    changes.filter(({ object }) => object !== 'names' && object !== 'settings'),
    ({ object }) => object as ObjectId,
  );
  const made = new Set<ObjectId>();
  const lost = new Set<ObjectId>();
  for (const [object, own] of byObject) {
    const kind = own.find(({ pointer }) => pointer === '/kind');
    const isGone = kind?.now === null || own.some(isRemoval);
    if (kind?.before === null) made.add(object);
    else if (isGone && !isNameFree(object, own, changes, reader)) lost.add(object);
  }
  const toRemove = new Set(
    [...made].filter((object) => !isShared(object, byObject.get(object) ?? [], reader)),
  );
  // A service that returns to its earlier dependencies no longer needs its current ones.
  const reverted = (service: Service): Service => {
    const own = made.has(service.id) ? undefined : byObject.get(service.id);
    if (own === undefined) return service;
    const puts = own.map(({ object, pointer, before }) => ({ object, pointer, value: before }));
    const found = objectFromLeaves(
      'service',
      service.id,
      withPuts(reader.leaves(service.id), puts),
    );
    return isProblem(found) ? service : found;
  };
  const needed = keepNeeded(toRemove, work, (service) => servicesNeededBy(reverted(service)));
  const isKept = (object: unknown): boolean =>
    made.has(object as ObjectId) && !toRemove.has(object as ObjectId);
  const left = changes.filter(({ object, pointer, now, before }) => {
    if (object === 'settings')
      return (
        pointer !== levelPointer &&
        !postponesIsolation(pointer, now) &&
        !(before === null && needed.has(nameOf(pointer)))
      );
    if (object === 'names') return !lost.has(before as ObjectId) && !isKept(now);
    return !lost.has(object) && !(before === null && isKept(object));
  });
  return [...left, ...[...toRemove].flatMap((id) => restartsOf(byObject.get(id)!, reader))];
}

function isRemoval({ pointer, now }: ChangeBy): boolean {
  return pointer === '/deleted' && now === true;
}

/**
 * Whether a deleted object can be restored under its name, which requires that no other object has that name after the
 * revert.
 */
function isNameFree(
  object: ObjectId,
  own: readonly ChangeBy[],
  changes: readonly ChangeBy[],
  reader: LeafReader,
): boolean {
  const before = (pointer: string): string =>
    String(own.find((one) => one.pointer === pointer)?.before ?? reader.leaf(object, pointer));
  const pointer = pointerOf(before('/kind'), before('/name'));
  const entry = changes.find((one) => one.object === 'names' && one.pointer === pointer);
  return (entry === undefined ? reader.leaf('names', pointer) : entry.before) === object;
}

/** Whether the object has a field whose current value was set by another operator. */
function isShared(object: ObjectId, own: readonly ChangeBy[], reader: LeafReader): boolean {
  const theirs = new Set([restarts, ...own.map(({ pointer }) => pointer)]);
  return [...reader.leaves(object)].some(
    ([pointer, value]) => value !== null && !theirs.has(pointer),
  );
}

/**
 * Removes the host ID from the path of a host setting. All assignments of a role then have the same key, so a role that
 * is still needed is kept on all of its hosts.
 */
function nameOf(pointer: string): string {
  const [group, , ...rest] = segmentsOf(pointer);
  return group === 'hosts' ? pointerOf(...rest) : pointer;
}

/**
 * Deletes from the `toRemove` set every object that the remaining services and storage depend on. Returns the keys (see
 * `nameOf`) of the settings that must be kept for them.
 */
function keepNeeded(
  toRemove: Set<ObjectId>,
  { services, storage, roles }: Workloads,
  dependenciesOf: (service: Service) => readonly string[],
): ReadonlySet<string> {
  const needed = new Set<string>();
  const staying = [...services.values()].filter(({ id }) => !toRemove.has(id));
  // The list grows during the loop, because dependencies have dependencies of their own.
  for (const service of staying) {
    for (const name of dependenciesOf(service)) {
      const other = services.get(name);
      if (other !== undefined && toRemove.delete(other.id)) staying.push(other);
    }
  }
  for (const { name, image: reference, source, follows, ports } of staying) {
    const followed = follows === undefined ? undefined : storage.get(follows);
    if (followed !== undefined) toRemove.delete(followed.id);
    for (const tag of [{ reference }, { reference, project: source }])
      needed.add(imagePointer(tag)).add(imagePointer(tag, 'exposed'));
    needed.add(pointerOf('addresses', name));
    for (const port of ports) needed.add(pointerOf('numbers', name, port.name));
  }
  const keeping = [...staying, ...[...storage.values()].filter(({ id }) => !toRemove.has(id))];
  for (const { role } of keeping) {
    const found = roles.get(role);
    if (found !== undefined) toRemove.delete(found.id);
    needed.add(pointerOf('roles', role));
  }
  return needed;
}

function servicesNeededBy({ dependsOn, waitFor, env, command }: Service): readonly string[] {
  const refs = serviceReferencesOf([...Object.values(env), ...command]);
  return [...dependsOn, ...refs].map(({ service }) => service).concat(Object.keys(waitFor ?? {}));
}

/**
 * Returns the change that clears the restart counter of an object that is being removed. If another operator restarted
 * the object, the counter would otherwise be left behind as its only field.
 */
function restartsOf(own: readonly ChangeBy[], reader: LeafReader): readonly ChangeBy[] {
  const first = own[0]!;
  const now = reader.leaf(first.object, restarts);
  if (now === null || own.some(({ pointer }) => pointer === restarts)) return [];
  return [{ ...first, pointer: restarts, now, before: null }];
}
