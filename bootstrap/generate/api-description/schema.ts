/** JSON Schema helpers: conversion from zod schemas, and the `$ref` prefix of shared schemas. */
import { z, type ZodType } from 'zod';

export interface Schema {
  readonly [keyword: string]: unknown;
}

export const toNamed = '#/components/schemas/';

export function schemaOf(schema: ZodType, io: 'input' | 'output'): Schema {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io }) as Schema;
  return rest;
}
