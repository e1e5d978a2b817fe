/**
 * Builds the OpenAPI 3.1 document served at `/openapi.json`. Nothing is duplicated here: parameters come from the
 * operations' schemas and the CLI help, responses from `Answers`, and errors from the error table.
 */
import type { ZodType } from 'zod';
import { camelCase } from '../../daemon/cli/args.ts';
import { globalFlags } from '../../daemon/cli/spec.ts';
import type { Command } from '../../daemon/cli/spec.ts';
import type { Access, Operation } from '../../daemon/operations/operation.ts';
import { errorSchemas, refused, refusals } from './refusals.ts';
import { routePaths } from './routes.ts';
import { schemaOf, toNamed } from './schema.ts';
import type { Schema } from './schema.ts';
import type { TypeSchemas } from './type-schemas.ts';

export interface ApiDocument {
  readonly openapi: string;
  readonly info: Schema;
  readonly servers: readonly Schema[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Schema>>>>;
  readonly components: Readonly<Record<string, Readonly<Record<string, Schema>>>>;
}

export interface Described {
  readonly operations: readonly Operation[];
  readonly commands: readonly Command[];
  /** Schemas generated from the type tables in `daemon/operations/answer-table.ts`. */
  readonly types: TypeSchemas;
}

export function describeApi({ operations, commands, types }: Described): ApiDocument {
  const served = operations
    .filter((operation) => operation.isSocketOnly !== true)
    .map((operation) => ({ operation, path: `/api/v1/${operation.group}/${operation.command}` }))
    .toSorted((a, b) => (a.path < b.path ? -1 : 1));
  const paths = {
    ...routePaths(types.tables['RouteAnswers'] ?? {}),
    ...Object.fromEntries(
      served.map(({ operation, path }) => {
        const name = `${operation.group}/${operation.command}`;
        const command = commands.find(({ call }) => call === name);
        return [path, { post: describe(operation, command, types) }];
      }),
    ),
  };
  const schemas = { ...errorSchemas, ...lineSchemas, ...types.named };
  return {
    openapi: '3.1.0',
    info: {
      title: 'Trellis',
      // Placeholder that the daemon replaces with its own version.
      version: '0',
      description: about,
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/', description: 'any host, at port 8443; or its unix socket' }],
    paths,
    components: {
      securitySchemes: {
        bearer: {
          type: 'http',
          scheme: 'bearer',
          description:
            '`token` in the answer of operator/login. Good at the host that gave it, for at most 12 hours.',
        },
      },
      responses: refusals,
      schemas: usedOf(schemas, { paths, refusals }),
    },
  };
}

const about = [
  'Every command of `trellis` as one POST with its parameters as a JSON object. Log in with operator/login for a bearer token.',
  'On the unix socket no token is needed: whoever may open it may look, and changes are made under the login of that host.',
  'With `accept: application/x-ndjson` every operation answers with lines of JSON and tells its progress.',
  'An error before the first line is an ordinary answer with its own status; after it the last line is an error.',
  'Parameters that do not exist are refused. Answers gain fields with each release, and lose none.',
  'A route asked with another method than its own answers 405 and says in `allow` which it has.',
].join(' ');

const needs: Readonly<Record<Access, string>> = {
  public: 'Needs no login.',
  viewer: 'Needs the right to look.',
  local: 'Needs the right `operator`; none on the unix socket of the host that it is about.',
  operator: 'Needs the right `operator`.',
  admin: 'Needs the right `admin`.',
};

function describe(
  operation: Operation,
  command: Command | undefined,
  { tables }: TypeSchemas,
): Schema {
  const { group, access, summary } = operation;
  const name = `${group}/${operation.command}`;
  const answer = tables['Answers']?.[name];
  if (answer === undefined)
    throw new Error(`${name} is missing from Answers in daemon/operations/answer-table.ts`);
  const input = tables['Inputs']?.[name];
  const params = paramsOf(operation.params, command);
  const lines = linesOf(answer, tables['Messages']?.[name]);
  const content = operation.isStream === true ? {} : { 'application/json': { schema: answer } };
  return {
    operationId: `${group}-${operation.command}`,
    tags: [group],
    summary,
    description: [
      ...(command?.about === undefined ? [] : [command.about]),
      needs[access],
      ...(input === undefined ? [] : [twoWay]),
    ].join(' '),
    security: access === 'public' ? [] : [{ bearer: [] }],
    requestBody: {
      required: (params['required'] as readonly string[] | undefined) !== undefined,
      content: { 'application/json': { schema: params } },
    },
    responses: {
      ...(input === undefined ? {} : { 101: upgraded(input) }),
      200: {
        description: operation.isStream === true ? 'begun' : 'done',
        content: { ...content, 'application/x-ndjson': { schema: lines } },
      },
      ...refused(operation),
    },
  };
}

const twoWay =
  'It takes input while it runs. Browsers start it with `/api/v1/calls`; others send `connection: upgrade`, `upgrade: trellis-stream`, the parameters as base64url of JSON in the header `trellis-params`, and no body.';

function upgraded(input: Schema): Schema {
  return {
    description:
      'From now on both sides send lines of JSON: the caller these, the host those of status 200.',
    content: { 'application/x-ndjson': { schema: input } },
  };
}

/** Schemas of the progress and error lines, which are the same for every operation. */
const lineSchemas: Readonly<Record<string, Schema>> = {
  ProgressLine: line('progress', 'text', { type: 'string' }),
  ErrorLine: line('error', 'error', { $ref: `${toNamed}Fault` }),
};

function line(type: string, field: string, schema: Schema): Schema {
  return {
    type: 'object',
    required: ['type', field],
    properties: { type: { const: type }, [field]: schema },
  };
}

/** Builds the schema for one line of an operation's streamed response. */
function linesOf(answer: Schema, message: Schema | undefined): Schema {
  const hasData = message !== undefined && message['type'] !== 'null';
  return {
    description: 'One line. The last is a result or an error.',
    oneOf: [
      { $ref: `${toNamed}ProgressLine` },
      ...(hasData ? [line('data', 'data', message)] : []),
      line('result', 'data', answer),
      { $ref: `${toNamed}ErrorLine` },
    ],
  };
}

/** Builds the schema of an operation's parameters, using the CLI's flag help as their descriptions. */
function paramsOf(params: ZodType, command: Command | undefined): Schema {
  const schema = schemaOf(params, 'input');
  const words = new Map(
    [...globalFlags, ...(command?.flags ?? [])].map((flag) => [
      flag.param ?? camelCase(flag.name),
      flag.summary,
    ]),
  );
  const properties = Object.entries((schema['properties'] ?? {}) as Record<string, Schema>);
  return {
    ...schema,
    properties: Object.fromEntries(
      properties.map(([name, one]) => {
        const description = one['description'] ?? words.get(name);
        return [name, description === undefined ? one : { ...one, description }];
      }),
    ),
  };
}

/** Returns the shared schemas that `from` references, directly or indirectly. */
function usedOf(
  schemas: Readonly<Record<string, Schema>>,
  from: unknown,
): Readonly<Record<string, Schema>> {
  const used = new Set<string>();
  const follow = (value: unknown): void => {
    const names = JSON.stringify(value).matchAll(/"\$ref":"#\/components\/schemas\/(\w+)/g);
    for (const [, name = ''] of names) {
      if (used.has(name)) continue;
      used.add(name);
      follow(schemas[name]);
    }
  };
  follow(from);
  return Object.fromEntries(Object.entries(schemas).filter(([name]) => used.has(name)));
}
