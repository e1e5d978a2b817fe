/**
 * Generates the reference of the desired-state file from the field tables, for `trellis help file`, the manual and
 * editors.
 */
import { labelPattern } from '../file/field-reader.ts';
import { knownLevel } from '../levels.ts';
import type { AnyKind, Described, Field, Form, Schema } from './field.ts';
import { mapSchema, nameInFile, isEmpty } from './group.ts';
import { objectKinds, sectionInFile, tableOf } from './kinds.ts';
import { supportedFields, fieldAlternatives } from '../compose/fields.ts';

export interface KindReference {
  /** The section name in a file, such as 'services'. */
  readonly name: string;
  readonly about: string;
  readonly fields: readonly FieldReference[];
}

export interface FieldReference extends KindReference {
  /** The field's full path, such as 'services.ports.host'. */
  readonly path: string;
  /** A description of the field's type and limits. */
  readonly type: string;
  readonly isRequired: boolean;
  /** The default value in file syntax, or null if there is none. */
  readonly default: string | null;
  /** An example line for a file, or null. */
  readonly example: string | null;
  /** The feature level of the first release that supported the field; see `trellis env show`. */
  readonly level: number;
  /** How changing the field affects running containers, or null if that depends on other factors. */
  readonly change: 'nothing' | 'restart' | null;
  /** Whether the field is a list, in which case `fields` describes each item. */
  readonly isList: boolean;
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
    // If two declarations read the same field of a file, list that field once, with the first declaration's
    // description.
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
  const shown = 'print' in form ? (form as Form).print(value, {}) : value;
  return shown === undefined || isEmpty(shown) ? null : flow(shown);
}

/** Formats a value as one line of flow-style YAML. */
function flow(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flow).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const parts = Object.entries(value).map(([name, part]) => `${name}: ${flow(part)}`);
  return `{ ${parts.join(', ')} }`;
}

export function everyField(
  fields: readonly FieldReference[] = fileReference().flatMap((kind) => kind.fields),
): readonly FieldReference[] {
  return fields.flatMap((field) => [field, ...everyField(field.fields)]);
}

export function composeReference(): {
  readonly taken: readonly string[];
  /** The unsupported fields, each with a suggested alternative. */
  readonly refused: Readonly<Record<string, string>>;
} {
  return { taken: supportedFields, refused: fieldAlternatives };
}

/** Returns the JSON Schema of a desired-state file, for editors. It may flag some short forms that Trellis accepts. */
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
    title: `Trellis desired state, feature level ${knownLevel}`,
    type: 'object',
    properties: { apiVersion: { const: 'trellis/v1' }, ...Object.fromEntries(sections) },
    required: ['apiVersion'],
    patternProperties: { '^x-': {} },
    additionalProperties: false,
  };
}

/** Returns an object's schema. If it has no required fields, a bare name without a value is also valid. */
function objectSchema({ fields }: Pick<AnyKind, 'fields'>): Schema {
  const schema = mapSchema(fields);
  return schema['required'] === undefined ? { ...schema, type: ['object', 'null'] } : schema;
}
