/** What a backup contains. Every later release must be able to read it, so fields can only be added. */
import { z } from 'zod';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { nameSchema, operatorSchema } from '../../crdt/records.ts';
import { manifestIn, parseImageKey } from '../../crdt/stored-images.ts';
import { segmentsOf } from '../../crdt/document/leaves.ts';

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const { publicKey, rights, sealed, totp, isToken, expiresAt, group } = operatorSchema.shape;

export const operatorKeySchema = z.object({ name: nameSchema, publicKey, sealed });

export const hostSchema = z.object({
  name: nameSchema,
  roles: nameSchema.array(),
  meta: z.record(z.string(), z.string()),
});

export const contentsSchema = z.object({
  cluster: nameSchema,
  env: nameSchema,
  level: z.int(),
  createdMs: z.int(),
  /** The fields of each object, followed by those of the settings. They are JSON, which keeps the order of keys. */
  fields: z.string().array(),
  operators: operatorKeySchema.extend({ rights, totp, isToken, expiresAt, group }).array(),
  totpRequirement: z.string().max(20).optional(),
  hosts: hostSchema.array(),
  secrets: z
    .object({
      id: z.string(),
      name: z.string(),
      salt: bytes,
      value: bytes,
      isVolatile: z.boolean(),
    })
    .array(),
  /** The uploaded files and image layers, in the order in which they follow in the archive. */
  blobs: z.object({ hash: z.string(), sizeBytes: z.int().min(0) }).array(),
  omitted: z.string().array(),
});

export type Contents = z.infer<typeof contentsSchema>;

export function putsOf(fields: string): readonly LeafPut[] {
  return JSON.parse(fields) as LeafPut[];
}

export function countsOf({ fields, operators, hosts }: Contents): Record<string, number> {
  const images = new Set<string>();
  const nouns = fields.flatMap(putsOf).flatMap(({ object, pointer, value }) => {
    if (object === 'settings') {
      const manifest = pointer.startsWith('/images/') ? manifestIn(value) : undefined;
      if (manifest === undefined) return [];
      // Projects that run the same version of a tag each have a record of it.
      const version = `${parseImageKey(segmentsOf(pointer)[1]!).reference} ${manifest}`;
      if (images.has(version)) return [];
      images.add(version);
      return 'image';
    }
    return pointer === '/kind' ? String(value) : [];
  });
  const groups = Map.groupBy(nouns.toSorted(), (noun) => noun);
  return {
    ...Object.fromEntries([...groups].map(([noun, all]) => [noun, all.length])),
    operator: operators.length,
    host: hosts.length,
  };
}
