/** The tables of all kinds as a reference of the desired-state file: for `trellis help file`, its page, and editors. Pure. */
import { serviceFields } from '../compose/fields.ts';
import { labelPattern } from '../file/field-reader.ts';
import { knownLevel } from '../levels.ts';
import type { AnyKind, Described, Field, Form, Schema, Shape } from './field.ts';
import { mapSchema, nameInFile } from './group.ts';
import { objectKinds, sectionInFile, tableOf } from './kinds.ts';

export interface KindReference {
  /** As files name it: 'services'. */
  readonly name: string;
  readonly about: string;
  readonly fields: readonly FieldReference[];
}

export interface FieldReference {
  /** 'services.ports.host' */
  readonly path: string;
  readonly name: string;
  readonly about: string;
  /** With its limits. */
  readonly type: string;
  readonly isRequired: boolean;
  /** As a file would say it. Null: nothing stands for what is absent. */
  readonly default: string | null;
  /** A line of a file. */
  readonly example: string | null;
  /** Of the first release that knew it, see `trellis env show`. */
  readonly level: number;
  /** Effect of a change on containers that run; null: it depends. */
  readonly change: 'nothing' | 'restart' | null;
  /** Each item of a list has these. */
  readonly isList: boolean;
  readonly fields: readonly FieldReference[];
}

export function fileReference(): readonly KindReference[] {
  return objectKinds.map((kind) => {
    const { about, fields, level = 1 } = tableOf(kind);
    const section = sectionInFile(kind);
    return { name: section, about, fields: referencesOf(fields, section, level) };
  });
}

function referencesOf(fields: Described, above: string, since: number): readonly FieldReference[] {
  const seen = new Set<string>();
  return Object.entries(fields).flatMap(([key, field]) => {
    const name = nameInFile(key, field);
    // The second of two that one field says is told of with the first.
    if (name === null || seen.has(name)) return [];
    seen.add(name);
    const { about, example, form, isRequired, level = since } = field;
    const path = `${above}.${name}`;
    return [
      {
        path,
        name,
        about,
        type: form.type,
        isRequired: isRequired === true,
        default: defaultOf(field),
        example: example === undefined ? null : `${name}: ${example}`,
        level,
        change: (field as Partial<Field>).change ?? null,
        isList: form.isList === true,
        fields: referencesOf(form.parts ?? {}, path, level),
      },
    ];
  });
}

function defaultOf({ default: value, form }: Described[string]): string | null {
  if (value === undefined) return null;
  const shown = isForm(form) ? form.print(value, {}) : value;
  return shown === undefined || isEmpty(shown) ? null : flow(shown);
}

function isForm(shape: Shape): shape is Form {
  return 'print' in shape;
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}

/** In one line of YAML. */
function flow(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flow).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const parts = Object.entries(value).map(([name, part]) => `${name}: ${flow(part)}`);
  return `{ ${parts.join(', ')} }`;
}

/** All fields, those of fields too. */
export function everyField(
  fields: readonly FieldReference[] = fileReference().flatMap((kind) => kind.fields),
): readonly FieldReference[] {
  return fields.flatMap((field) => [field, ...everyField(field.fields)]);
}

/** Fields of a service in a Compose file. */
export function composeReference(): {
  readonly taken: readonly string[];
  /** With what to do instead. */
  readonly refused: Readonly<Record<string, string>>;
} {
  const { known, unsupported, instead } = serviceFields('');
  const refused = Object.keys(unsupported).map((name) => [name, instead[name] ?? 'leave it out']);
  return { taken: known, refused: Object.fromEntries(refused) as Record<string, string> };
}

/** JSON Schema of a whole file, for editors. Short forms that mean the same as another one may be marked by it, and are read all the same. */
export function fileSchema(): Schema {
  const names = { pattern: labelPattern.source };
  const sections = objectKinds.map((kind) => {
    const { about, fields, ...table } = tableOf(kind);
    return [
      sectionInFile(kind),
      {
        description: about,
        type: ['object', 'null'],
        ...(table.readName === undefined ? { propertyNames: names } : {}),
        additionalProperties: objectSchema({ fields }),
      },
    ] as const;
  });
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: `Trellis, desired state, level ${knownLevel}`,
    type: 'object',
    properties: { apiVersion: { const: 'trellis/v1' }, ...Object.fromEntries(sections) },
    required: ['apiVersion'],
    patternProperties: { '^x-': {} },
    additionalProperties: false,
  };
}

/** A name alone is an object with nothing special, where nothing is needed. */
function objectSchema({ fields }: Pick<AnyKind, 'fields'>): Schema {
  const schema = mapSchema(fields);
  return schema['required'] === undefined ? { ...schema, type: ['object', 'null'] } : schema;
}
