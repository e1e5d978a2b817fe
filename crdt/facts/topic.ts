/** A fact is a part of a host's status that gossip spreads. Its topic is defined once, together with its shape. */
import type { ZodType } from 'zod';
import { parseAs, type Parsed } from '../shapes.ts';

declare const factType: unique symbol;

/** The name of a fact, together with its type. */
export type Topic<Fact = unknown> = string & { readonly [factType]: Fact };

export type FactOf<One> = One extends Topic<infer Fact> ? Fact : never;

const shapes = new Map<string, ZodType>();

/** Readers receive only what the shape lets through, whichever release published the fact. */
export function defineFact<Shape extends ZodType>(
  name: string,
  shape: Shape,
): Topic<NonNullable<Parsed<Shape>>> {
  if (shapes.has(name)) throw new Error(`the fact '${name}' is defined twice`);
  shapes.set(name, shape);
  return name as Topic<NonNullable<Parsed<Shape>>>;
}

/** Returns null for an invalid fact, which counts as unreported. */
export function readFact<Fact>(topic: Topic<Fact>, body: unknown): Fact | null {
  const shape = shapes.get(topic);
  return (shape === undefined ? body : parseAs(shape, body)) as Fact | null;
}
