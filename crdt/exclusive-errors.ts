/**
 * Detects contradictory settings of services and storage that must be active on only one host: between a service and
 * its storage, between services that share a lease, and between the storage directories of one role. The same rules
 * check desired-state files and the result of merging concurrent configuration changes.
 */
import { compareText } from './codec.ts';
import { leaseDefaults, differsFromDefaults } from './kinds/lease.ts';
import { hasHostPreference } from './kinds/placement.ts';
import { type Service, type Storage, policies } from './objects.ts';
import { pathsOverlap } from './storage-path.ts';
import { isSameValue } from './same-value.ts';
import { isProjectStorage } from './projects/ownership.ts';

export interface ExclusiveError {
  readonly object: { readonly kind: 'service' | 'storage'; readonly name: string };
  readonly field: 'follows' | 'count' | 'lease' | 'placement' | 'path' | 'ports';
  readonly words: string;
}

/** The placement policies that are allowed for services that can run on several hosts at once. */
const sharedPolicies = policies.slice(0, 2);

/** Returns all contradictions, sorted by object and field so that input order does not matter. */
export function exclusiveErrors(
  services: Iterable<Service>,
  storage: ReadonlyMap<string, Storage>,
): readonly ExclusiveError[] {
  const faults: ExclusiveError[] = [];
  for (const [name, group] of Map.groupBy(services, ({ follows }) => follows)) {
    const followed = name === undefined ? undefined : storage.get(name);
    for (const service of group) faults.push(...serviceErrors(service, followed));
    if (followed?.isExclusive === true) faults.push(...disagreements(followed, group));
  }
  faults.push(...overlaps([...storage.values()]));
  return faults.toSorted(
    (a, b) =>
      compareText(a.object.kind, b.object.kind) ||
      compareText(a.object.name, b.object.name) ||
      compareText(a.field, b.field) ||
      compareText(a.words, b.words),
  );
}

/**
 * Whether a service of a Compose project mounts parts of the project's storage without following it. That happens if
 * one deployment spreads the service while a concurrent one gives it a volume.
 */
export function hasDetachedMounts(
  { follows, mounts, keeps, source }: Service,
  storage: ReadonlyMap<string, Storage>,
): boolean {
  const own = storage.get(source);
  if (follows !== undefined || own === undefined || !isProjectStorage(own)) return false;
  return Object.keys({ ...mounts, ...keeps }).length > 0;
}

function serviceErrors(service: Service, followed: Storage | undefined): ExclusiveError[] {
  const { follows, placement } = service;
  const faults: ExclusiveError[] = [];
  const report = (field: ExclusiveError['field'], words: string): void => {
    faults.push({ object: { kind: 'service', name: service.name }, field, words });
  };
  if (follows !== undefined && followed === undefined) {
    report('follows', `there is no storage named ${follows}`);
    return faults;
  }
  if (followed !== undefined && followed.role !== service.role)
    report(
      'follows',
      `storage ${followed.name} has role ${followed.role}, but the service has role ${service.role}`,
    );
  const isExclusive = service.isExclusive === true || followed?.isExclusive === true;
  if (isExclusive && !isSingleInstance(service.count))
    report('count', 'an exclusive service has exactly one instance: remove `count`');
  if (!isExclusive && service.lease !== undefined && differsFromDefaults(service.lease))
    report('lease', 'requires `exclusive: true`, or `follows` with exclusive storage');
  if (isExclusive && (placement.prefer ?? followed?.placement.prefer) !== undefined)
    report(
      'placement',
      '`prefer` is not for exclusive services or their storage; use policy score or order',
    );
  if (!isExclusive && !sharedPolicies.includes(placement.policy))
    report(
      'placement',
      `policy ${placement.policy} is only for exclusive services; others can use ${sharedPolicies.join(' or ')}`,
    );
  return faults;
}

function isSingleInstance({ perHost, perRole }: Service['count']): boolean {
  return perRole?.min === 1 && perRole.max === 1 && (perHost === undefined || perHost.max >= 1);
}

/**
 * Reports conflicting lease or placement settings among services and storage that share a lease. An object without such
 * settings inherits them from the others.
 */
function disagreements(storage: Storage, services: readonly Service[]): ExclusiveError[] {
  const sorted = services.toSorted((a, b) => compareText(a.name, b.name));
  const all = [storage, ...sorted].map((one) => {
    const { name, lease = leaseDefaults, placement } = one;
    const { policy, key, hosts = [] } = placement;
    return {
      object: { kind: one === storage ? 'storage' : 'service', name } as const,
      lease: differsFromDefaults(lease) ? { ...lease, isFrozen: false } : null,
      placement: hasHostPreference(placement) ? { policy, key, hosts } : null,
    };
  });
  const mismatches = (field: 'lease' | 'placement'): ExclusiveError[] => {
    const [first, ...others] = all.filter((one) => one[field] !== null);
    if (first === undefined) return [];
    const words = `differs from the setting of ${first.object.kind} ${first.object.name}; they must match, because both share the lease of storage ${storage.name}`;
    return others
      .filter((one) => !isSameValue(one[field], first[field]))
      .map(({ object }) => ({ object, field, words }));
  };
  return [...portClashes(sorted, storage), ...mismatches('lease'), ...mismatches('placement')];
}

function portClashes(services: readonly Service[], storage: Storage): ExclusiveError[] {
  const owners = new Map<string, string>();
  return services.flatMap(({ name, ports }) =>
    ports.flatMap((port): ExclusiveError[] => {
      if (port.host === undefined) return [];
      const key = `${port.host}/${port.protocol}`;
      const owner = owners.get(key);
      owners.set(key, owner ?? name);
      if (owner === undefined || owner === name) return [];
      const words = `${key} is also published by service ${owner}, and both run on the host where storage ${storage.name} is active`;
      return [{ object: { kind: 'service', name }, field: 'ports', words }];
    }),
  );
}

/** Reports storage directories of the same role that are equal or nested, which would be replicated and mounted twice. */
function overlaps(all: readonly Storage[]): ExclusiveError[] {
  const byRole = Map.groupBy(all, ({ role }) => role);
  const faults: ExclusiveError[] = [];
  for (const group of byRole.values()) {
    // Sort the paths with a trailing slash appended, so that each directory comes directly before its subdirectories.
    const sorted = group.toSorted(
      (a, b) => compareText(`${a.path}/`, `${b.path}/`) || compareText(a.name, b.name),
    );
    let outer: Storage | undefined;
    for (const one of sorted) {
      if (outer === undefined || !pathsOverlap(outer.path, one.path)) {
        outer = one;
        continue;
      }
      // Equal paths usually mean that two services, such as two PostgreSQL databases, need the same path in the
      // container. Suggest different host paths with `mounts`.
      const inside =
        one.path === outer.path
          ? `; use a different host path and mount it at the container path: \`mounts: { ${one.path}: files }\``
          : '';
      faults.push({
        object: { kind: 'storage', name: one.name },
        field: 'path',
        words: `${one.path} overlaps ${outer.path} of storage ${outer.name} on hosts of role ${one.role}${inside}`,
      });
    }
  }
  return faults;
}
