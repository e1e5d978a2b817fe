/**
 * Keeps a container from starting while another one could replace a directory that it mounts with a link, or the other
 * way round. An operator cannot configure such mounts, but the containers of two configurations can run at the same time.
 */
import type { DesiredInstance, DesiredMount } from '../../api.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import { queryContainers } from '../engine/calls.ts';
import type { Engine } from '../engine/engine.ts';
import { label } from '../labels.ts';

type Mount = Pick<DesiredMount, 'source' | 'isReadOnly'>;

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
        const mounts = Mounts.map(({ Source, RW }) => ({ source: Source, isReadOnly: !RW }));
        return service === undefined ? [] : [{ service, spec, mounts }];
      },
    );
    const others = [...running, ...this.#admitted.values()].filter(
      ({ spec }) => spec !== instance.spec,
    );
    for (const own of instance.mounts ?? [])
      for (const { service, mounts = [] } of others) {
        const storage = own.part?.storage ?? own.source;
        const other = mounts.find(
          (one) => isAtOrBelow(one.source, storage) && (controls(one, own) || controls(own, one)),
        );
        if (other !== undefined)
          return `refuses to mount ${own.source} while a container of ${service} mounts ${other.source}, because one could replace the other with a link`;
      }
    this.#admitted.set(instance.spec, instance);
    return null;
  }
}

function controls(outer: Mount, inner: Mount): boolean {
  return !outer.isReadOnly && inner.source.startsWith(`${outer.source}/`);
}
