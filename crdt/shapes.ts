/**
 * Lenient zod schemas for facts and state files, which another release may have written. A field with one of these
 * falls back to a default. A field with a plain schema, such as `z.string()`, is required, and invalidates its object.
 */
import { z, type ZodType } from 'zod';

type Immutable<T> = T extends string | number | boolean | Uint8Array
  ? T
  : T extends object
    ? { readonly [Key in keyof T]: Immutable<Exclude<T[Key], undefined>> }
    : T;

/** The read-only type that a schema produces. */
export type Parsed<Shape> = Immutable<z.output<Shape>>;

export const textOrEmpty = z.string().catch('');
export const numberOrZero = z.number().catch(0);
export const flagOrFalse = z.boolean().catch(false);
export const textOrNull = orNull(z.string());
export const numberOrNull = orNull(z.number());

/** A required string with a narrower type, such as `HostId`. */
export function textAs<Text extends string>(): ZodType<Text> {
  return z.custom<Text>((value) => typeof value === 'string');
}

/** A field that is undefined if it is missing or invalid. */
export function optional<T>(shape: ZodType<T>): z.ZodOptional<ZodType<T | undefined>> {
  return (shape as ZodType<T | undefined>).catch(undefined).optional();
}

export function orNull<T>(shape: ZodType<T>): ZodType<T | null> {
  return shape.nullable().catch(null);
}

/** A list without its invalid items, and without those beyond `countMax`. Any other value is an empty list. */
export function listOf<T>(item: ZodType<T>, countMax = Infinity): ZodType<T[]> {
  return parsedBy((value) =>
    (Array.isArray(value) ? value.slice(0, countMax) : []).flatMap((one) => valid(item, one)),
  );
}

/** A map without its invalid entries. Any other value is an empty map. */
export function recordOf<T>(item: ZodType<T>): ZodType<Record<string, T>> {
  return parsedBy((value) => {
    const entries = typeof value === 'object' ? Object.entries(value ?? {}) : [];
    return Object.fromEntries(
      entries.flatMap(([key, one]) => valid(item, one).map((parsed) => [key, parsed])),
    );
  });
}

/** A field with its own parser, which also receives a missing value. */
export function parsedBy<T>(parse: (value: unknown) => T): ZodType<T> {
  return z.transform(parse) as ZodType<T>;
}

/** Returns null if the value does not have the shape. */
export function parseAs<Shape extends ZodType>(shape: Shape, value: unknown): Parsed<Shape> | null {
  return (shape.safeParse(value).data ?? null) as Parsed<Shape> | null;
}

function valid<T>(shape: ZodType<T>, value: unknown): T[] {
  const result = shape.safeParse(value);
  return result.success ? [result.data] : [];
}
