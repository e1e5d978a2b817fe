/**
 * Allocates service numbers. Every port of a service has a number from 20000 to 29999 that routes to it on every host.
 * The edit that adds the port allocates the number and records it in the settings. If both sides of a network partition
 * allocate the same number, all hosts reassign the same one of the two ports until an edit records a new number.
 */
import { compareText } from '../codec.ts';
import { hash32 } from '../hash32.ts';
import { isHostAddress } from './host-address.ts';
import type { PortReach } from '../objects.ts';

export const numberMin = 20_000;
export const numberMax = 29_999;

/** A range of integers, each of which can be allocated to one owner. */
export interface NumberRange {
  readonly min: number;
  readonly count: number;
}

const serviceNumbers: NumberRange = { min: numberMin, count: numberMax - numberMin + 1 };

/**
 * Returns the first free number at or after the position that `key` hashes to, or null if all are taken. The key of a
 * port is '<service>/<port>'.
 */
export function freeNumber(
  key: string,
  taken: { has(number: number): boolean },
  range: NumberRange = serviceNumbers,
): number | null {
  return probe(range, hash32(key) % range.count, taken);
}

export interface ResolvedNumbers {
  /** The number of every key in `live` that could be assigned one, sorted by key. */
  readonly numbers: ReadonlyMap<string, number>;
  /** Keys that were reassigned because another key had the same recorded number. */
  readonly moved: readonly {
    readonly key: string;
    readonly other: string;
    readonly number: number;
  }[];
  /** Keys that got no number because the range is exhausted. */
  readonly without: readonly string[];
}

interface NumberOptions {
  readonly range?: NumberRange;
  /** Numbers that users chose explicitly. They take priority over allocated numbers. */
  readonly chosen?: ReadonlyMap<string, number>;
}

/**
 * Assigns a unique number to each live key. The result does not depend on input order. If two keys have the same
 * recorded number, the lower key keeps it.
 */
export function resolveNumbers(
  recorded: ReadonlyMap<string, number>,
  live: Iterable<string>,
  { range = serviceNumbers, chosen = new Map<string, number>() }: NumberOptions = {},
): ResolvedNumbers {
  const keys = [...live].toSorted(compareText);
  const owners = new Map<number, string>();
  const numbers = new Map<string, number>();
  const moved: { key: string; other: string; number: number }[] = [];
  for (const key of keys) {
    const number = chosen.get(key);
    if (number === undefined || owners.has(number)) continue;
    owners.set(number, key);
    numbers.set(key, number);
  }
  for (const key of keys) {
    const number = recorded.get(key);
    if (!isInRange(range, number) || numbers.has(key)) continue;
    const other = owners.get(number);
    if (other !== undefined) {
      // Losing a number to an explicitly chosen one is not reported as a conflict.
      if (!chosen.has(other)) moved.push({ key, other, number });
    } else {
      owners.set(number, key);
      numbers.set(key, number);
    }
  }
  const without: string[] = [];
  for (const key of keys) {
    if (numbers.has(key)) continue;
    const wanted = recorded.get(key);
    const start = isInRange(range, wanted) ? wanted - range.min : hash32(key) % range.count;
    const number = probe(range, start, owners);
    if (number === null) {
      without.push(key);
    } else {
      owners.set(number, key);
      numbers.set(key, number);
    }
  }
  const sorted = new Map(keys.flatMap((key) => entryOf(key, numbers.get(key))));
  return { numbers: sorted, moved, without };
}

/**
 * Returns a fixed host port as the port's service number if it is in that range, unless the port is bound to one
 * specific address.
 */
export function chosenNumber(
  { host }: { readonly host?: number | undefined },
  reach: PortReach | undefined,
): number | null {
  return isServiceNumber(host) && !isHostAddress(reach) ? host : null;
}

export function isServiceNumber(value: unknown): value is number {
  return isInRange(serviceNumbers, value);
}

export function isInRange({ min, count }: NumberRange, value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= min && (value as number) < min + count;
}

function entryOf(key: string, number: number | undefined): [string, number][] {
  return number === undefined ? [] : [[key, number]];
}

function probe(
  { min, count }: NumberRange,
  start: number,
  taken: { has(number: number): boolean },
): number | null {
  for (let step = 0; step < count; step++) {
    const number = min + ((start + step) % count);
    if (!taken.has(number)) return number;
  }
  return null;
}
