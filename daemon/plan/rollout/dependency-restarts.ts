/** Makes a service restart together with the services in its `restartWith`. All functions in this module are pure. */
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import { revisionOf } from './revisions.ts';
import { imageOf } from './rollout-records.ts';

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
    const result = { ...service, dependencyRevisions: revisions.join() };
    completed.set(service.name, result);
    return result;
  };
  return services.map(complete);
}
