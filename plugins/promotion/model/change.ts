/** A published change, and its form as JSON, which the configuration, links and files all use. */
import { z } from 'zod';
import { hex } from '../../../crdt/ids.ts';
import { changeNamePattern } from '../../../daemon/commands/flags.ts';
import { sorted, type Fields } from './fields.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';

export interface Change {
  /** A hash of the other properties. The name is part of it, because the same edit can be made twice. */
  readonly id: string;
  readonly name: string;
  readonly fields: Fields;
  /** The IDs of the earlier changes that a release includes. */
  readonly includes: readonly string[];
}

export const includesMax = 200;
export const leafSchema: z.ZodType<LeafValue, LeafValue> = z.union([
  z.null(),
  z.boolean(),
  z.number(),
  z.string(),
  z.array(z.unknown()),
]);
export const fieldsSchema = z.record(z.string(), z.tuple([leafSchema, leafSchema]));
export const changeSchema = z.object({
  change: z.string().regex(...changeNamePattern),
  fields: fieldsSchema,
  includes: z.array(z.string().max(64)).max(includesMax),
});
export type ChangeJson = z.infer<typeof changeSchema>;

export function digestOf(value: unknown): string {
  return hex(systemCrypto.sha256(Buffer.from(JSON.stringify(value)))).slice(0, 24);
}

export function makeChange(name: string, given: Fields, includes: readonly string[] = []): Change {
  const fields = sorted(given);
  return { id: digestOf([name, [...fields], includes]), name, fields, includes };
}

export function changeFromJson({ change, fields, includes }: ChangeJson): Change {
  return makeChange(change, new Map(Object.entries(fields)), includes);
}

export function changeToJson({ name, fields, includes }: Change): ChangeJson {
  return { change: name, fields: Object.fromEntries(fields), includes } as unknown as ChangeJson;
}
