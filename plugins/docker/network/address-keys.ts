/**
 * Tracks the containers that an instance has side by side during a replacement. The active one has the instance's own
 * name, the new one that is still being checked ends in `.next`, and a draining one ends in `.old`. The names alone
 * show the replacement's progress, so a restarted daemon can resume it.
 *
 * A container keeps its IP address and hosts file for life, even when it is renamed. Both are stored under an address
 * key (`place` in the code), such as 'site-0.2', and an instance's containers take turns using its keys.
 */
import type { DesiredInstance } from '../../api.ts';
import { type Self, containerNameOf, isOurs, label } from '../labels.ts';

interface Labelled {
  readonly names: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

type Role = 'serving' | 'next' | 'old';

/** The maximum number of containers per instance: two draining, one active and one new. */
const placesMax = 4;

export function nextNameOf(containerName: string): string {
  return `${containerName}.next`;
}

/**
 * Returns the name for a replaced container. Set `taken` if an earlier one is still draining under the plain `.old`
 * name.
 */
export function oldNameOf(containerName: string, id: string, taken: boolean): string {
  return `${containerName}.old${taken ? `.${id.slice(0, 8)}` : ''}`;
}

/**
 * Determines from a container's name whether it is its instance's active, new or replaced container. Null if it was
 * renamed or copied, or is not managed by Trellis.
 */
export function roleOf({ names, labels }: Labelled, self: Self): Role | null {
  if (!isOurs(labels, self)) return null;
  const own = containerNameOf(self, labels[label.instance] ?? '');
  if (names.includes(own)) return 'serving';
  if (names.includes(nextNameOf(own))) return 'next';
  return names.some((name) => name.startsWith(`${own}.old`)) ? 'old' : null;
}

/** Returns 'next' if the name is that of a new container, 'old' for a replaced one, or null for the active container. */
export function replacementRoleOf(name: string): 'next' | 'old' | null {
  const word = roleSuffix.exec(name)?.[1];
  if (word === undefined) return null;
  return word.startsWith('old') ? 'old' : 'next';
}

/** Returns the name of the instance's active container, given the name of any of its containers. */
export function servingNameOf(name: string): string {
  return name.replace(roleSuffix, '');
}

const roleSuffix = /\.(next|before|old(\.[0-9a-f]+)?)$/;

/** Returns the instance name for a key under which a container's IP address is stored, such as 'site-0' for 'site-0.2'. */
export function instanceOf(place: string): string {
  return place.replace(/\.\d+$/, '');
}

export class AddressKeys {
  readonly #self: Self;
  /** For each instance, the key under which the IP address of its current or future active container is stored. */
  readonly #serving = new Map<string, string>();
  /** The configuration hash of each instance's active container. */
  readonly #specs = new Map<string, string>();
  /** For each instance, the keys of the IP addresses that its existing containers use. */
  readonly #taken = new Map<string, Set<string>>();

  constructor(self: Self) {
    this.#self = self;
  }

  follow(containers: readonly Labelled[]): void {
    for (const known of [this.#serving, this.#specs, this.#taken]) known.clear();
    const next = new Map<string, string>();
    for (const container of containers) {
      const role = roleOf(container, this.#self);
      if (role === null) continue;
      const instance = container.labels[label.instance] ?? '';
      const place = container.labels[label.place] ?? instance;
      this.#taken.set(instance, (this.#taken.get(instance) ?? new Set<string>()).add(place));
      if (role === 'next') next.set(instance, place);
      if (role !== 'serving') continue;
      this.#serving.set(instance, place);
      this.#specs.set(instance, container.labels[label.spec] ?? '');
    }
    // An instance without an active container must not reuse the address of one that is still draining.
    for (const instance of this.#taken.keys())
      if (!this.#serving.has(instance))
        this.#serving.set(instance, next.get(instance) ?? this.free(instance) ?? instance);
  }

  /** Returns the key under which the IP address of an instance's current or future active container is stored. */
  of(instance: string): string {
    return this.#serving.get(instance) ?? instance;
  }

  /**
   * Returns an unused key under which to store the IP address of one more container, or null if the instance already
   * has too many containers.
   */
  free(instance: string): string | null {
    for (let number = 1; number <= placesMax; number++) {
      const place = number === 1 ? instance : `${instance}.${number}`;
      if (this.#taken.get(instance)?.has(place) !== true) return place;
    }
    return null;
  }

  /** Returns the keys of all IP addresses that an instance's containers use or are about to use. */
  all({
    instance: name,
    replacement,
    spec,
  }: Pick<DesiredInstance, 'instance' | 'replacement' | 'spec'>): readonly string[] {
    const isNewFirst = replacement?.isNewFirst === true && replacement.mayBegin;
    const isChanged = this.#specs.has(name) && this.#specs.get(name) !== spec;
    const isBefore = replacement?.before !== undefined && this.#specs.has(name);
    const next = (isNewFirst && isChanged) || isBefore ? this.free(name) : null;
    const known = [this.of(name), ...(this.#taken.get(name) ?? [])];
    return [...new Set(next === null ? known : [...known, next])];
  }
}
