/**
 * Validates plans and plan inputs received from peers before anything reads them. The signer may be faulty or
 * malicious, and every daemon processes them. Unknown fields are preserved.
 */
import { z } from 'zod';
import { decode } from './codec.ts';
import { isObject } from './kinds/object.ts';
import { isAlwaysListed, objectKinds, tableOf } from './kinds/kinds.ts';
import type { Plan, PlanInputs } from './plan.ts';
import { nameSchema } from './records.ts';

const text = z.string().max(65_536);
const count = z.number().int().nonnegative();
const texts = z.array(text).max(1_024);
const strings = z.record(z.string(), text);

const placement = z.looseObject({
  service: text,
  serviceName: nameSchema,
  slot: z.string().min(1).max(64),
  host: text,
});

const plan = z.looseObject({
  env: nameSchema,
  inputHash: text,
  placements: z.array(placement),
  unplaceable: z.array(
    z.looseObject({
      service: text,
      slot: text,
      perHost: z.array(z.looseObject({ host: text, reason: text })),
    }),
  ),
  warnings: z.array(text),
});

const host = z.looseObject({
  id: text,
  name: text,
  roles: texts,
  meta: strings,
  isAlive: z.boolean(),
  isDrained: z.boolean(),
  withheld: text.optional(),
  busyPorts: z.array(count).optional(),
  address: z.union([z.ipv4(), z.ipv6()]).optional(),
  cpu: z.number().nonnegative(),
  memoryBytes: z.number().nonnegative(),
  diskBytes: count.optional(),
});

const image = z.looseObject({
  reference: text,
  project: text.optional(),
  notFor: texts.optional(),
  manifest: text,
  imageId: text,
  sizeBytes: z.number().nonnegative(),
  ports: texts.optional(),
});

const files = z.looseObject({
  storage: text,
  use: count,
  hosts: z.array(z.looseObject({ host: text, use: count, hasFiles: z.boolean() })),
});

const objects = Object.fromEntries(
  objectKinds.map((kind) => {
    const { section } = tableOf(kind);
    const list = z.array(z.custom((one) => isObject(kind, one)));
    return [section, isAlwaysListed(kind) ? list : list.optional()];
  }),
);

const rollback = z.looseObject({
  number: count,
  former: z.custom((one) => isObject('service', one)),
  formerImage: image.nullable(),
});

const change = rollback.extend({
  service: text,
  earlier: rollback.optional(),
  isFirst: z.literal(true).optional(),
  isBack: z.literal(true).optional(),
  refusal: z.looseObject({ host: text, reason: text }).optional(),
  isDone: z.literal(true).optional(),
  isNow: z.literal(true).optional(),
});

const inputs = z.looseObject({
  env: nameSchema,
  ...objects,
  changes: z.array(change).optional(),
  files: z.array(files).optional(),
  lacking: texts.optional(),
  approval: count.optional(),
  counts: z.record(z.string(), count).optional(),
  replicaHosts: z
    .record(z.string(), z.looseObject({ hosts: texts.optional(), requested: text.optional() }))
    .optional(),
  voters: texts.optional(),
  hosts: z.array(host),
  images: z.array(image).optional(),
  numbers: z.array(z.tuple([text, z.number().int()])),
  previous: z.array(placement),
});

/** Decodes a plan, or returns null if the bytes are not a valid plan. */
export function decodePlan(bytes: Uint8Array): Plan | null {
  const value = decode(bytes);
  return plan.safeParse(value).success ? (value as Plan) : null;
}

/** Decodes a plan's inputs, or returns null if the bytes are not valid. */
export function decodePlanInputs(bytes: Uint8Array): PlanInputs | null {
  const value = decode(bytes);
  return inputs.safeParse(value).success ? (value as PlanInputs) : null;
}
