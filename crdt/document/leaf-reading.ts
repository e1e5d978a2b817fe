/**
 * Converts an object's typed fields to the flat values stored in the replicated configuration, and validates those
 * values when reading them back.
 */
import { compareText } from '../codec.ts';
import type { ObjectId } from '../ids.ts';
import { pointerOf, segmentsOf, type LeafValue } from './leaves.ts';
import type { Problem } from './problem.ts';

export class LeafSet {
  readonly map = new Map<string, LeafValue>();

  set(pointer: string, value: LeafValue | undefined): void {
    if (value !== undefined && value !== null) this.map.set(pointer, value);
  }
}

/** Reads typed values from an object's stored fields, which are untrusted, and remembers the first validation error. */
export class Reading {
  readonly #leaves: ReadonlyMap<string, LeafValue>;
  readonly #names = new Map<string, Set<string>>();
  #wrong: string | null = null;

  constructor(leaves: ReadonlyMap<string, LeafValue>) {
    this.#leaves = leaves;
    for (const [pointer, value] of leaves) {
      if (value === null) continue;
      const [group, name, third] = segmentsOf(pointer);
      if (group === undefined || name === undefined) continue;
      this.#note(group, name);
      if (third !== undefined) this.#note(`${group}/${name}`, third);
    }
  }

  #note(group: string, name: string): void {
    const names = this.#names.get(group);
    if (names === undefined) this.#names.set(group, new Set([name]));
    else names.add(name);
  }

  /** Returns the sorted keys that exist below a path, such as the port names below '/ports'. */
  named(...group: readonly string[]): string[] {
    return [...(this.#names.get(group.join('/')) ?? [])].toSorted(compareText);
  }

  missing(pointer: string): string {
    this.refuse(`${pointer} is missing`);
    return '';
  }

  /** Marks the object as unusable. Only the first reason is kept. */
  refuse(why: string): void {
    this.#wrong ??= why;
  }

  text(pointer: string): string | undefined {
    return this.value(pointer, (value) => typeof value === 'string') as string | undefined;
  }

  number(pointer: string): number | undefined {
    const isGood = (value: LeafValue) => Number.isFinite(value) && (value as number) >= 0;
    return this.value(pointer, isGood) as number | undefined;
  }

  /**
   * Reads a non-negative integer. A fraction is rejected here, because it would be copied into the plan and make hosts
   * reject the entire plan.
   */
  whole(pointer: string): number | undefined {
    const isGood = (value: LeafValue) => Number.isSafeInteger(value) && (value as number) >= 0;
    return this.value(pointer, isGood) as number | undefined;
  }

  flag(pointer: string): boolean | undefined {
    return this.value(pointer, (value) => typeof value === 'boolean') as boolean | undefined;
  }

  texts(pointer: string): readonly string[] | undefined {
    const isGood = (value: LeafValue) =>
      Array.isArray(value) && value.every((item) => typeof item === 'string');
    return this.value(pointer, isGood) as readonly string[] | undefined;
  }

  /** Reads a map of strings, sorted by key. */
  textMap(...group: readonly string[]): Record<string, string> {
    return Object.fromEntries(
      this.named(...group).flatMap((name) => {
        const value = this.text(pointerOf(...group, name));
        return value === undefined ? [] : [[name, value]];
      }),
    );
  }

  oneOf<T extends string>(pointer: string, choices: readonly T[]): T | undefined {
    return this.value(pointer, (value) => choices.includes(value as T)) as T | undefined;
  }

  problem(object: ObjectId, subject: string): Problem | null {
    if (this.#wrong === null) return null;
    return { kind: 'poison', object, detail: `${subject}: ${this.#wrong}` };
  }

  /** Reads a stored field. Returns undefined if it is absent or has a value that this release cannot use. */
  value(pointer: string, isGood: (value: LeafValue) => boolean): LeafValue | undefined {
    const value = this.#leaves.get(pointer) ?? null;
    if (value === null) return undefined;
    if (isGood(value)) return value;
    this.#wrong ??= `${pointer} contains ${JSON.stringify(value).slice(0, 60)}, which this version cannot use`;
    return undefined;
  }
}
