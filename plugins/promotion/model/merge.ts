/** Merges changes into an environment, field by field. A value that the changes never had is replaced only by choice. */
import { equalLeaves, type LeafValue } from '../../../crdt/document/leaves.ts';
import {
  compose,
  imagePathOf,
  sorted,
  type Fields,
  type Snapshot,
  type Transition,
  isLocal,
} from './fields.ts';
import { isCovered, ownerOf, travels, isImagePath } from './paths.ts';

export interface MergeInput {
  readonly target: Snapshot;
  /** The target's values of its local variables. */
  readonly own?: Snapshot;
  /** The fields of each change, oldest first. */
  readonly steps: readonly Fields[];
  /** Paths for which the new value wins, and for which the target's value wins. */
  readonly take: ReadonlySet<string>;
  readonly keep: ReadonlySet<string>;
  /** Names the earlier change that the target lacks and that wrote this field, if there is one. */
  dependencyOf?(path: string): string | undefined;
}

export type Obstacle =
  | { readonly kind: 'conflict'; readonly path: string; readonly values: Transition }
  | { readonly kind: 'changed-before-removal' | 'absent'; readonly path: string }
  | { readonly kind: 'dependency'; readonly path: string; readonly change: string };

export interface Merged {
  /** The fields to write, each with the target's current value and the new one. */
  readonly writes: Fields;
  readonly kept: readonly string[];
  readonly obstacles: readonly Obstacle[];
}

export function merge(input: MergeInput): Merged {
  return new Merge(input).run();
}

class Merge {
  readonly #input: MergeInput;
  readonly #all: Fields;
  readonly #writes = new Map<string, Transition>();
  readonly #kept: string[] = [];
  readonly #obstacles: Obstacle[] = [];
  #targetPaths: ReadonlyMap<string, readonly string[]> | undefined;

  constructor(input: MergeInput) {
    this.#input = input;
    this.#all = compose(input.steps);
  }

  run(): Merged {
    const owners = Map.groupBy(this.#all.keys(), ownerOf);
    const images = [...owners.keys()].filter((owner) => isImagePath(owner));
    for (const [owner, paths] of owners) if (!isImagePath(owner)) this.#object(owner, paths);
    const named = new Set(
      [...this.#writes].map(([path, [, to]]) => imagePathOf(path, to, this.#all)),
    );
    if (images.length > 0)
      for (const [path, value] of this.#input.target)
        if (!this.#writes.has(path)) named.add(imagePathOf(path, value, this.#all));
    for (const image of images) if (named.has(image)) this.#image(image);
    return { writes: sorted(this.#writes), kept: this.#kept, obstacles: this.#obstacles };
  }

  #object(owner: string, paths: readonly string[]): void {
    const exists = this.#input.target.has(owner);
    const [existed, willExist] = this.#all.get(owner) ?? [];
    if (willExist === null) {
      if (exists && !this.#keeps(owner)) this.#remove(owner, existed === null);
    } else if (exists) {
      for (const path of paths) if (travels(path)) this.#field(path);
    } else if (this.#keeps(owner)) {
      this.#kept.push(...paths.filter((path) => path !== owner));
    } else if (willExist === undefined) {
      this.#block({ kind: 'absent', path: owner });
    } else {
      for (const path of paths) if (!this.#keeps(path)) this.#write(path);
    }
  }

  #remove(owner: string, isShortLived: boolean): void {
    // An object that the source created and removed again says nothing about the target's object of that name.
    if (isShortLived && !this.#input.take.has(owner)) return;
    this.#targetPaths ??= Map.groupBy(this.#input.target.keys(), ownerOf);
    const paths = this.#targetPaths.get(owner) ?? [];
    const isChanged = paths.some((path) => travels(path) && !this.#isSeen(path));
    if (isChanged && !isCovered(owner, this.#input.take))
      this.#obstacles.push({ kind: 'changed-before-removal', path: owner });
    else for (const path of paths) this.#writes.set(path, [this.#current(path), null]);
  }

  #field(path: string): void {
    const [from, to] = this.#all.get(path)!;
    if (equalLeaves(this.#current(path), to) || this.#keeps(path)) return;
    // The target's value stays the same if the field becomes local, or stops being local and already has the new value.
    if (isLocal(to) || this.#input.own?.get(path) === to) return this.#write(path);
    // The source has never seen the value behind a local field.
    const replacesOwn = to !== null && isLocal(this.#current(path));
    if (!replacesOwn && this.#isSeen(path)) return this.#write(path);
    const isTaken = isCovered(path, this.#input.take);
    if (isTaken && this.#input.dependencyOf?.(path) === undefined) this.#write(path);
    else if (replacesOwn || !equalLeaves(from, to) || isImagePath(path))
      this.#block({ kind: 'conflict', path, values: [this.#current(path), to] });
  }

  #image(path: string): void {
    if (this.#all.get(path)?.[1] === null) return;
    if (this.#input.target.has(path)) this.#field(path);
    else if (!this.#keeps(path)) this.#write(path);
  }

  #current(path: string): LeafValue {
    return this.#input.target.get(path) ?? null;
  }

  /** Whether one of the changes started from the value that the target has. */
  #isSeen(path: string): boolean {
    return this.#input.steps.some((step) => {
      const [from] = step.get(path) ?? [];
      return from !== undefined && equalLeaves(from, this.#current(path));
    });
  }

  #keeps(path: string): boolean {
    const isKept = isCovered(path, this.#input.keep);
    if (isKept) this.#kept.push(path);
    return isKept;
  }

  #write(path: string): void {
    const [from, to] = [this.#current(path), this.#all.get(path)![1]];
    if (!equalLeaves(from, to)) this.#writes.set(path, [from, to]);
  }

  #block(obstacle: Obstacle): void {
    const { path } = obstacle;
    const change = this.#input.dependencyOf?.(path);
    this.#obstacles.push(change === undefined ? obstacle : { kind: 'dependency', path, change });
  }
}
