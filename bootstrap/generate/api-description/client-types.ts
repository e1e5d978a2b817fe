/**
 * Generates the web UI's API types from the OpenAPI document alone. Any gap in the document then shows up in the UI's
 * code, before it affects other API clients.
 */
import type { ApiDocument } from './document.ts';
import { toNamed, type Schema } from './schema.ts';

const head =
  '/** Generated from `daemon/api/openapi.json` by `npm run generate`. Contains only types, so it adds nothing to the bundle. */\n';

export function clientTypes({ paths, components }: ApiDocument): string {
  const named = Object.entries(components['schemas'] ?? {}).map(([name, schema]) => {
    const isPlain = schema['type'] === 'object' && schema['properties'] !== undefined;
    const type = typeOf(schema, '');
    const declared = isPlain
      ? `interface ${localName(name)} ${type}`
      : `type ${localName(name)} = ${type};`;
    return `${comment(schema['description'], '')}export ${declared}\n`;
  });
  const operations = Object.entries(paths).flatMap(([path, { post }]) => {
    const name = /^\/api\/v1\/([\w-]+\/[\w-]+)$/.exec(path)?.[1];
    // Skip the join routes, which only hosts call.
    return post === undefined || name === undefined || path.startsWith('/api/v1/join/')
      ? []
      : [`${comment(post['summary'], '  ')}  '${name}': ${operationOf(post)};\n`];
  });
  const all = `/** All API operations, keyed by '<group>/<command>'. */\nexport interface Operations {\n${operations.join('')}}\n`;
  return [head, ...named, all].join('\n');
}

function operationOf(post: Schema): string {
  const params = contentOf(post['requestBody'])['application/json'];
  const { oneOf } = contentOf((post['responses'] as Schema)['200'])['application/x-ndjson'] as {
    readonly oneOf: readonly { readonly properties?: Readonly<Record<string, Schema>> }[];
  };
  const sentAs = (type: string): string => {
    const line = oneOf.find(({ properties }) => properties?.['type']?.['const'] === type);
    return line === undefined ? 'never' : typeOf(line.properties?.['data'] ?? {}, '    ');
  };
  return [
    '{',
    `    readonly params: ${typeOf(params ?? {}, '    ', ' | undefined')};`,
    `    readonly answer: ${sentAs('result')};`,
    `    readonly message: ${sentAs('data')};`,
    '  }',
  ].join('\n');
}

function contentOf(part: unknown): Readonly<Record<string, Schema>> {
  const { content } = part as { readonly content: Readonly<Record<string, { schema: Schema }>> };
  return Object.fromEntries(Object.entries(content).map(([type, { schema }]) => [type, schema]));
}

/**
 * Converts a JSON Schema to a TypeScript type. `absent` is appended to the type of optional fields, such as ' |
 * undefined'.
 */
function typeOf(schema: Schema, indent: string, absent = ''): string {
  const { $ref, const: only, enum: words, type } = schema;
  if (typeof $ref === 'string') return localName($ref.slice(toNamed.length));
  if (only !== undefined) return literal(only);
  if (Array.isArray(words)) return words.map(literal).join(' | ');
  const several = schema['anyOf'] ?? schema['oneOf'];
  if (Array.isArray(several))
    return [...new Set((several as Schema[]).map((one) => typeOf(one, indent, absent)))].join(
      ' | ',
    );
  if (Array.isArray(type))
    return type.map((one: unknown) => typeOf({ ...schema, type: one }, indent, absent)).join(' | ');
  if (type === 'object') return objectOf(schema, indent, absent);
  if (type === 'array')
    return `readonly ${grouped(typeOf((schema['items'] ?? {}) as Schema, indent, absent))}[]`;
  if (type === 'integer') return 'number';
  // The other types of JSON Schema have the same names in TypeScript.
  return typeof type === 'string' ? type : 'unknown';
}

function objectOf(schema: Schema, indent: string, absent: string): string {
  const properties = Object.entries((schema['properties'] ?? {}) as Record<string, Schema>);
  const others = schema['additionalProperties'];
  if (properties.length === 0) {
    if (others === false) return 'Readonly<Record<string, never>>';
    const value = typeof others === 'object' ? typeOf(others as Schema, indent, absent) : 'unknown';
    return `Readonly<Record<string, ${value}>>`;
  }
  const required = new Set((schema['required'] ?? []) as readonly string[]);
  const inner = `${indent}  `;
  const fields = properties.map(([name, one]) => {
    const key = /^\w+$/.test(name) ? name : `'${name}'`;
    const type = typeOf(one, inner, absent);
    const field = required.has(name) ? `${key}: ${type}` : `${key}?: ${type}${absent}`;
    return `${comment(one['description'], inner)}${inner}readonly ${field};\n`;
  });
  return `{\n${fields.join('')}${indent}}`;
}

function grouped(type: string): string {
  return /[ |]/.test(type) && !type.startsWith('{') ? `(${type})` : type;
}

/** Renames the `Error` schema, which would shadow JavaScript's global class. */
function localName(name: string): string {
  return name === 'Error' ? 'ErrorBody' : name;
}

function literal(value: unknown): string {
  return typeof value === 'string' ? `'${value}'` : JSON.stringify(value);
}

function comment(words: unknown, indent: string): string {
  if (typeof words !== 'string') return '';
  return `${indent}/** ${words.replaceAll(/\s+/g, ' ').replaceAll('*/', '*')} */\n`;
}
