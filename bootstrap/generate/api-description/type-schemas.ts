/**
 * Generates JSON Schemas (2020-12) from TypeScript types, so that API responses are defined only once, as types that
 * the compiler checks.
 */
import path from 'node:path';
import { createGenerator, createProgram, DEFAULT_CONFIG, ts } from 'ts-json-schema-generator';
import { toNamed, type Schema } from './schema.ts';
import { operationName } from '../../../daemon/commands/command.ts';

const typedFields = ['answer', 'messages', 'input'] as const;

export interface TypeSchemas {
  /** The schemas of each typed field of the commands, by operation name, and those of `RouteAnswers`, by route. */
  readonly tables: Readonly<
    Record<(typeof typedFields)[number] | 'routes', Readonly<Record<string, Schema>>>
  >;
  /** Schemas of the named types that the schemas in `tables` refer to with `$ref`. */
  readonly named: Readonly<Record<string, Schema>>;
}

const root = path.resolve(import.meta.dirname, '../../..');
const from = '#/definitions/';

/** Takes several seconds, because the compiler loads everything that the commands refer to. */
export function typeSchemas(): TypeSchemas {
  const config = {
    ...DEFAULT_CONFIG,
    path: path.join(
      root,
      '{daemon/commands/core/*,plugins/*/commands,plugins/*/*/commands,daemon/api/route-answers}.ts',
    ),
    tsconfig: path.join(root, 'tsconfig.json'),
    skipTypeCheck: true,
    topRef: false,
    // Allow unknown properties, because new releases add response fields.
    additionalProperties: true,
    functions: 'fail',
  } as const;
  const tsProgram = createProgram(config);
  const generator = createGenerator({ ...config, tsProgram });
  const files = tsProgram.getRootFileNames().flatMap((name) => tsProgram.getSourceFile(name) ?? []);
  const schemas = [
    ...typedFields.map((field) => {
      const table = ts.factory.createTypeLiteralNode(files.flatMap((file) => typesIn(file, field)));
      return [field, generator.createSchemaFromNodes([table])] as const;
    }),
    ['routes', generator.createSchema('RouteAnswers')] as const,
  ];
  const named = schemas.flatMap(([, { definitions = {} }]) => Object.entries(definitions));
  return {
    tables: Object.fromEntries(
      schemas.map(([name, { properties = {} }]) => [name, toDraft2020(properties)]),
    ),
    named: Object.fromEntries(
      named.map(([name, schema]) => [plainName(name), toDraft2020(schema)]),
    ),
  } as TypeSchemas;
}

/** Finds every `'host ls': command({ FIELD: typed<TYPE>() })` below a node, and returns it as `'host/ls': TYPE`. */
function typesIn(node: ts.Node, field: string): ts.PropertySignature[] {
  const found: ts.PropertySignature[] = [];
  const spec =
    ts.isPropertyAssignment(node) && ts.isCallExpression(node.initializer)
      ? node.initializer.arguments[0]
      : undefined;
  const value = fieldOf(spec, field);
  const type =
    value !== undefined && ts.isCallExpression(value) ? value.typeArguments?.[0] : undefined;
  if (type !== undefined) {
    const call = fieldOf(spec, 'call') as ts.StringLiteral | undefined;
    const key = (node as ts.PropertyAssignment).name as ts.StringLiteral;
    const name = ts.factory.createStringLiteral(call?.text ?? operationName(key.text));
    return [ts.factory.createPropertySignature(undefined, name, undefined, type)];
  }
  ts.forEachChild(node, (child) => void found.push(...typesIn(child, field)));
  return found;
}

function fieldOf(object: ts.Expression | undefined, name: string): ts.Expression | undefined {
  if (object === undefined || !ts.isObjectLiteralExpression(object)) return undefined;
  return object.properties
    .filter(ts.isPropertyAssignment)
    .find((property) => ts.isIdentifier(property.name) && property.name.text === name)?.initializer;
}

/**
 * Converts a type name such as 'Rows<"hosts">' to 'RowsHosts', because OpenAPI names allow only letters, digits, '.',
 * '-' and '_'.
 */
function plainName(name: string): string {
  return decodeURIComponent(name)
    .split(/[^A-Za-z0-9]+/)
    .map((part) => part.slice(0, 1).toUpperCase() + part.slice(1))
    .join('');
}

/** Converts the generator's draft 7 output to 2020-12. Only the location of shared schemas differs. */
function toDraft2020(schema: unknown): unknown {
  return JSON.parse(JSON.stringify(schema), (key, one: unknown) =>
    key === '$ref' && typeof one === 'string' ? toNamed + plainName(one.slice(from.length)) : one,
  );
}
