/** Normalizes plan inputs so that the same inputs in any order produce the same hash and the same plan. */
import { compareText, encode } from '../../crdt/codec.ts';
import {
  listedIn,
  listsOf,
  type ConfigObject,
  type ObjectKind,
  type ObjectLists,
} from '../../crdt/kinds/kinds.ts';
import type { Service } from '../../crdt/objects.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { imageKey } from '../../crdt/stored-images.ts';

/** Returns the inputs with all lists sorted and deduplicated. */
export function canonicalInputs(inputs: PlanInputs): PlanInputs {
  return {
    v: 1,
    env: inputs.env,
    ...(listsOf((kind) => canonicalObjects(kind, inputs)) as ObjectLists),
    ...(inputs.voters === undefined ? {} : { voters: [...new Set(inputs.voters)].toSorted() }),
    ...(inputs.counts && { counts: inputs.counts }),
    hosts: uniqueBy(inputs.hosts, (host) => host.id).map((host) => {
      const roles = uniqueBy(host.roles, (role) => role);
      return roles === host.roles ? host : { ...host, roles };
    }),
    ...(inputs.images === undefined ? {} : { images: uniqueBy(inputs.images, imageKey) }),
    numbers: inputs.numbers.toSorted((a, b) => compareText(a[0], b[0]) || a[1] - b[1]),
    previous: uniqueBy(inputs.previous, (placement) => `${placement.service}/${placement.slot}`),
  };
}

function canonicalObjects(kind: ObjectKind, inputs: PlanInputs): readonly ConfigObject[] {
  if (kind === 'role') return uniqueBy(inputs.roles, (role) => role.name);
  if (kind !== 'service') return uniqueBy(listedIn(inputs, kind), (object) => object.id);
  return uniqueBy(inputs.services, (service) => service.id).map(canonicalService);
}

/**
 * Sorts and deduplicates a service's ports and dependencies. If they already are, as is usual, the same object is
 * returned, so that caches keyed by object identity keep working.
 */
function canonicalService(service: Service): Service {
  const ports = uniqueBy(service.ports, (port) => port.name);
  const dependsOn = uniqueBy(service.dependsOn, (dependency) => dependency.service);
  const isCanonical = ports === service.ports && dependsOn === service.dependsOn;
  return isCanonical ? service : { ...service, ports, dependsOn };
}

/**
 * Sorts items by key and removes duplicates, keeping the item whose canonical encoding sorts first. An already sorted
 * list is returned unchanged.
 */
function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  const keys = items.map(keyOf);
  if (keys.every((key, index) => index === 0 || (keys[index - 1] ?? '') < key)) return items;
  const byKey = new Map<string, T>();
  for (const [index, item] of items.entries()) {
    const key = keys[index] ?? '';
    const other = byKey.get(key);
    if (other === undefined || compareText(encode(item).join(), encode(other).join()) < 0) {
      byKey.set(key, item);
    }
  }
  return [...byKey].toSorted((a, b) => compareText(a[0], b[0])).map(([, item]) => item);
}
