/** Finds services that are waiting for their dependencies (`waitFor`, or `depends_on` in a Compose file). */
import type { Service } from '../../../crdt/objects.ts';
import type { WaitingService } from '../../answers/apply.ts';

/** Returns all services that depend on the `stuck` services, direct dependents first. */
export function dependentsOf(
  services: Iterable<Service>,
  stuck: readonly string[],
): readonly WaitingService[] {
  const enabled = [...services].filter(({ isEnabled }) => isEnabled);
  const known = new Set(stuck);
  const waiting: WaitingService[] = [];
  let next = stuck;
  while (next.length > 0) {
    const found = enabled.flatMap(({ name, waitFor = {} }): WaitingService[] => {
      const waitsFor = known.has(name)
        ? undefined
        : next.find((other) => Object.hasOwn(waitFor, other));
      return waitsFor === undefined ? [] : [{ service: name, waitsFor }];
    });
    next = found.map(({ service }) => service);
    for (const name of next) known.add(name);
    waiting.push(...found);
  }
  return waiting;
}
