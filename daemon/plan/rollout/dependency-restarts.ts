/** Makes a service restart when its dependencies change. All functions in this module are pure. */
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import { sharesHost } from '../render/render-settings.ts';
import { revisionOf } from './revisions.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/**
 * Records in each such service the revisions of those dependencies. They are part of its own revision, so it gets a
 * rollout whenever one of them does.
 */
export function withDependencyRevisions(
  services: readonly Service[],
  images: readonly ImageEntry[],
  sha256: (bytes: Uint8Array) => Uint8Array,
): readonly Service[] {
  if (services.every(({ restartWith }) => restartWith === undefined)) return services;
  const byName = new Map(services.map((one) => [one.name, one]));
  const completed = new Map<string, Service>();
  const complete = (service: Service): Service => {
    const known = completed.get(service.name);
    if (known !== undefined || service.restartWith === undefined) return known ?? service;
    // Concurrent edits can form a cycle, which ends here.
    completed.set(service.name, service);
    const revisions = service.restartWith.flatMap((name) => {
      const dependency = byName.get(name);
      if (dependency === undefined) return [];
      return revisionOf(complete(dependency), imageOf(dependency, images), sha256);
    });
    const marks = spreadCount(service) === 0 ? revisions : [spreadCount(service), ...revisions];
    const result = { ...service, dependencyRevisions: marks.join() };
    completed.set(service.name, result);
    return result;
  };
  return services.map(complete);
}

/**
 * Restarts a service when one of its dependencies is spread across hosts. The address that it may have resolved at its
 * start belongs to a container that is about to be removed. `dependencyRevisions` counts these restarts.
 */
export function withSpreadDependencies(
  services: readonly Service[],
  committed: readonly Service[],
): readonly Service[] {
  const byName = (all: readonly Service[]) => new Map(all.map((one) => [one.name, one]));
  const [before, now] = [byName(committed), byName(services)];
  return services.map((service) => {
    const was = before.get(service.name);
    if (was?.id !== service.id) return service;
    const isSpreadNow = Object.keys(service.waitFor ?? {}).some((name) => {
      const [earlier, dependency] = [before.get(name), now.get(name)];
      if (earlier === undefined || dependency?.networks === undefined) return false;
      return sharesHost(was, earlier) && !sharesHost(service, dependency);
    });
    const { dependencyRevisions: mark } = was;
    if (isSpreadNow) return { ...service, dependencyRevisions: `${spreadCount(was) + 1}` };
    return mark === undefined ? service : { ...service, dependencyRevisions: mark };
  });
}

/** The count comes before any revisions, which are longer. */
function spreadCount({ dependencyRevisions = '' }: Service): number {
  return Number(/^\d{1,9}\b/.exec(dependencyRevisions)?.[0] ?? 0);
}
