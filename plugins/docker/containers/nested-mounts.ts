/**
 * Keeps a container from starting while another one could replace a directory that it mounts with a link, or the other
 * way round. An operator cannot configure such mounts, but an image can declare a volume inside one, and the
 * containers of two configurations can run at the same time.
 */
import { posix } from 'node:path';
import type { DesiredInstance, DesiredMount } from '../../api.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import { queryContainers } from '../engine/calls.ts';
import type { Engine } from '../engine/engine.ts';
import { label } from '../labels.ts';

type Mount = Pick<DesiredMount, 'source' | 'target' | 'isReadOnly'>;

interface MountUser {
  readonly service: string;
  readonly spec: string | undefined;
  readonly mounts?: readonly Mount[];
}

export class NestedMounts {
  readonly #engine: Engine;
  /** The instances that have passed the check, by their `spec`. The engine lists them only once they have started. */
  readonly #admitted = new Map<string, MountUser>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  follow(instances: readonly DesiredInstance[]): void {
    const wanted = new Set(instances.flatMap(({ spec, isEnabled }) => (isEnabled ? spec : [])));
    for (const spec of this.#admitted.keys()) if (!wanted.has(spec)) this.#admitted.delete(spec);
  }

  /** Returns why the instance cannot start now, or null. Its mounts must be complete. */
  async admit(instance: DesiredInstance): Promise<string | null> {
    const running = (await queryContainers(this.#engine, { all: false })).flatMap(
      ({ Labels, Mounts }): MountUser[] => {
        const [service, spec] = [Labels[label.service], Labels[label.spec]];
        const mounts = Mounts.map(({ Source, Destination, RW }) => ({
          source: Source,
          target: Destination,
          isReadOnly: !RW,
        }));
        return service === undefined ? [] : [{ service, spec, mounts }];
      },
    );
    const others = [...running, ...this.#admitted.values()].filter(
      ({ spec }) => spec !== instance.spec,
    );
    // The engine restarts a container without this check, so the container must not control its own mounts either.
    for (const other of instance.restart === 'no' ? others : [instance, ...others]) {
      const problem = nestingOf(instance, other);
      if (problem !== null) return problem;
    }
    this.#admitted.set(instance.spec, instance);
    return null;
  }
}

export function nestingOf(
  { mounts: own = [] }: Pick<DesiredInstance, 'mounts'>,
  { service, mounts = [] }: Omit<MountUser, 'spec'>,
): string | null {
  for (const mount of own) {
    const storage = mount.part?.storage ?? mount.source;
    const other = mounts.find(
      (one) =>
        isAtOrBelow(one.source, storage) &&
        (canReplace(mounts, one, mount.source) || canReplace(own, mount, one.source)),
    );
    if (other !== undefined)
      return `refuses to mount ${mount.source} while a container of ${service} mounts ${other.source}, because one could replace the other with a link`;
  }
  return null;
}

/** Whether a container with `all` mounts can replace a path through one of them. It cannot replace a mount point. */
function canReplace(all: readonly Mount[], outer: Mount, path: string): boolean {
  if (outer.isReadOnly || !path.startsWith(`${outer.source}/`)) return false;
  const name = path.slice(outer.source.length + 1);
  return name.includes('/') || !all.some(({ target }) => target === posix.join(outer.target, name));
}
