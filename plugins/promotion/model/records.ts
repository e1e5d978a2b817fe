/**
 * The records that an environment stores below the setting `/changes`. Each has a key of its own, so hosts on both
 * sides of a partition can add records without a conflict.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { z } from 'zod';
import { pointerOf, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import {
  changeFromJson,
  changeSchema,
  changeToJson,
  digestOf,
  fieldsSchema,
  leafSchema,
  type Change,
} from './change.ts';
import { sorted } from './fields.ts';
import { unlessFailing } from '../../../daemon/base/system-calls.ts';

const recordBytesMax = 8 << 20;

/** Describes a published change to other environments. */
export const offerSchema = z.object({
  change: changeSchema.transform(changeFromJson),
  origin: z.string().max(200),
  authors: z.array(z.string().max(200)).max(1_000),
  publishedMs: z.int().min(0).max(8e15),
});
export type Offer = z.output<typeof offerSchema>;

/** Drops what an entry records about its own environment. */
export function offerOf({ change, origin, authors, publishedMs }: Offer): Offer {
  return { change, origin, authors, publishedMs };
}

export const entrySchema = offerSchema.extend({
  /** Orders the records of one environment. */
  seq: z.int(),
  /** How the change came here. The newest entry of a change counts. */
  action: z.enum(['published', 'promoted', 'reverted']),
  /** The values that this environment had before, where they differ from the change's old values. */
  before: z.record(z.string(), leafSchema).default({}),
  /** The variables and values of this environment that the change replaced or removed. */
  own: z.record(z.string(), z.string()).default({}),
  /** The same for all changes of one promotion. */
  batch: z.int().optional(),
  /** The fields in which this environment kept its own value. */
  kept: z.array(z.string()).default([]),
  /** The fields whose rollout had failed here when the change was published. */
  failed: z.array(z.string()).optional(),
});
export type Entry = z.output<typeof entrySchema>;

/** One edit that was made with `--change` or `--draft`. */
export const labeledSchema = z.object({
  seq: z.int(),
  name: changeSchema.shape.change,
  isDraft: z.boolean(),
  author: z.string(),
  fields: fieldsSchema.transform((fields) => sorted(Object.entries(fields))),
});
export type Labeled = z.output<typeof labeledSchema>;

export function settingPut(value: LeafValue, ...segments: readonly string[]): LeafPut {
  return { object: 'settings', pointer: pointerOf('changes', ...segments), value };
}

export function entryPut(
  entry: Omit<z.input<typeof entrySchema>, 'change'> & { change: Change },
): LeafPut {
  return recordPut('log', { ...entry, change: changeToJson(entry.change) });
}

export function labeledPut(edit: Labeled): LeafPut {
  return recordPut('edits', { ...edit, fields: Object.fromEntries(edit.fields) });
}

function recordPut(group: string, record: object): LeafPut {
  const json = Buffer.from(JSON.stringify(record));
  if (json.length > recordBytesMax)
    throw new ClusterError('CONFLICT', {
      reason: `the change set has ${json.length} bytes, and the limit is ${recordBytesMax}`,
      todo: 'publish and promote it one project or service at a time',
    });
  const text = deflateRawSync(json).toString('base64');
  return settingPut(text, group, digestOf(text));
}

/** Parses a record. Returns null if it is invalid, which no host of this release writes. */
export function unpack<Schema extends z.ZodType>(
  schema: Schema,
  text: string,
): z.output<Schema> | null {
  return unlessFailing(() => {
    const json = inflateRawSync(Buffer.from(text, 'base64'), { maxOutputLength: recordBytesMax });
    return schema.parse(JSON.parse(json.toString()));
  }, null);
}
