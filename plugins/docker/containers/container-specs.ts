/**
 * Remembers the configurations that containers were created from. After a service changes, its old containers keep
 * serving for a while with their original ports, health check and revision.
 */
import type { DesiredInstance } from '../../api.ts';
import { label, type Labels } from '../labels.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

export type ContainerSpec = Pick<DesiredInstance, 'revision' | 'ports' | 'health'>;

/** How many configurations are remembered per instance: the running one, the one being rolled out, and the previous one. */
const keptMax = 3;

export class ContainerSpecs {
  readonly #known = new Map<string, Map<string, ContainerSpec>>();

  follow(instances: readonly DesiredInstance[]): void {
    const wanted = new Set(instances.map(({ instance }) => instance));
    for (const instance of this.#known.keys())
      if (!wanted.has(instance)) this.#known.delete(instance);
    for (const one of instances) {
      const known = this.#known.get(one.instance) ?? new Map<string, ContainerSpec>();
      known.delete(one.spec);
      known.set(one.spec, one);
      for (const spec of [...known.keys()].slice(0, -keptMax)) known.delete(spec);
      this.#known.set(one.instance, known);
    }
  }

  /**
   * Returns the configuration that a container was created from. Null if that is unknown, which can happen if the
   * service has changed since an earlier release or daemon process created the container.
   */
  of(labels: Labels): ContainerSpec | null {
    const known = this.#known.get(labels[label.instance] ?? '')?.get(labels[label.spec] ?? '');
    return known ?? readServes(labels);
  }
}

export function servesText({ ports, health }: Pick<DesiredInstance, 'ports' | 'health'>): string {
  return JSON.stringify({ ports, health });
}

function readServes(labels: Labels): ContainerSpec | null {
  const { [label.serves]: text, [label.revision]: revision } = labels;
  // The label may be missing, or may have been edited manually.
  const { ports, health } = (jsonOrNull(text ?? null) ?? {}) as Partial<ContainerSpec>;
  return Array.isArray(ports) ? { ports, ...definedFields({ health, revision }) } : null;
}
