/**
 * Builds the OpenAPI 3.1 document served at `/openapi.json`. Everything is derived from existing definitions:
 * parameters from the operations' schemas and the CLI help, responses from the commands' types, and errors from the
 * error table.
 */
import type { Command } from '../../../daemon/commands/spec.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { errorSchemas, operationErrorResponses, errorResponses } from './error-responses.ts';
import { routePaths } from './routes.ts';
import { schemaOf, toNamed, type Schema } from './schema.ts';
import type { TypeSchemas } from './type-schemas.ts';
import type { Access } from '../../../daemon/commands/access.ts';

export interface ApiDocument {
  readonly openapi: string;
  readonly info: Schema;
  readonly servers: readonly Schema[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Schema>>>>;
  readonly components: Readonly<Record<string, Readonly<Record<string, Schema>>>>;
}

export function describeApi(
  operations: readonly Operation[],
  commands: readonly Command[],
  types: TypeSchemas,
): ApiDocument {
  const served = operations
    .filter((operation) => operation.isSocketOnly !== true)
    .map((operation) => {
      const name = `${operation.group}/${operation.command}`;
      const command = commands.find((one) => one.call === name && 'access' in one);
      return [`/api/v1/${name}`, { post: describe(operation, command, types) }] as const;
    })
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  const paths = { ...routePaths(types.tables.routes), ...Object.fromEntries(served) };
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
    servers: [{ url: '/', description: 'Any cluster host on port 8443, or its unix socket' }],
    paths,
    components: {
      securitySchemes: {
        bearer: {
          type: 'http',
          scheme: 'bearer',
          description:
            'The `token` returned by operator/login. It is valid for up to 12 hours, and only on the host that issued it.',
        },
      },
      responses: errorResponses,
      schemas: referencedSchemas(schemas, { paths, refusals: errorResponses }),
    },
  };
}

const about = [
  'Each `trellis` command is one POST request with its parameters as a JSON object. Call operator/login to get a bearer token.',
  'No token is needed on the unix socket: anyone who can open it has read access, and changes are made as the operator who is logged in on that host.',
  'With `accept: application/x-ndjson`, any operation streams its response as JSON lines, including progress messages.',
  'An error before the first line is a normal response with an error status. A later error is sent as the last line.',
  'Unknown parameters are rejected. New releases may add response fields but never remove them.',
  'A request with the wrong method gets status 405 and an `allow` header that lists the supported methods.',
].join(' ');

const accessDescriptions: Readonly<Record<Access, string>> = {
  public: 'Does not require a login.',
  viewer: 'Requires the `viewer` permission.',
  local: 'Requires the `operator` permission, except on the unix socket of the affected host.',
  operator: 'Requires the `operator` permission.',
  admin: 'Requires the `admin` permission.',
};

function describe(
  operation: Operation,
  command: Command | undefined,
  { tables }: TypeSchemas,
): Schema {
  const { group, access, summary } = operation;
  const name = `${group}/${operation.command}`;
  const answer = tables.answer[name];
  if (answer === undefined)
    throw new Error(`${name} needs \`answer: typed<TYPE>()\` in its command`);
  const input = tables.input[name];
  const params = schemaOf(operation.params, 'input');
  const lines = linesOf(answer, tables.messages[name]);
  const content = operation.isStream === true ? {} : { 'application/json': { schema: answer } };
  return {
    operationId: `${group}-${operation.command}`,
    tags: [group],
    summary,
    description: [
      ...(command?.about === undefined ? [] : [command.about]),
      accessDescriptions[access],
      ...(input === undefined ? [] : [bidirectionalNote]),
    ].join(' '),
    security: access === 'public' ? [] : [{ bearer: [] }],
    requestBody: {
      required: (params['required'] as readonly string[] | undefined) !== undefined,
      content: { 'application/json': { schema: params } },
    },
    responses: {
      ...(input === undefined ? {} : { 101: upgraded(input) }),
      200: {
        description:
          operation.isStream === true ? 'The stream has started.' : 'The operation succeeded.',
        content: { ...content, 'application/x-ndjson': { schema: lines } },
      },
      ...operationErrorResponses(operation),
    },
  };
}

const bidirectionalNote =
  'This operation accepts input while it runs. Browsers start it through `/api/v1/calls`. Other clients send `connection: upgrade`, `upgrade: trellis-stream`, the parameters as base64url-encoded JSON in the `trellis-params` header, and no body.';

function upgraded(input: Schema): Schema {
  return {
    description:
      'The connection is upgraded and both sides send JSON lines. The client sends the lines described here, and the server sends those described for status 200.',
    content: { 'application/x-ndjson': { schema: input } },
  };
}

const progressCode: Schema = {
  type: 'string',
  description:
    'Set if the next line supersedes this one: `change-saved` or `no-change` when waiting starts, `step` for a change of state, and `detail` for a minor update.',
};

const lineSchemas: Readonly<Record<string, Schema>> = {
  ProgressLine: line('progress', 'text', { type: 'string' }, { code: progressCode }),
  ErrorLine: line('error', 'error', { $ref: `${toNamed}Fault` }),
};

function line(
  type: string,
  field: string,
  schema: Schema,
  optional: Readonly<Record<string, Schema>> = {},
): Schema {
  return {
    type: 'object',
    required: ['type', field],
    properties: { type: { const: type }, [field]: schema, ...optional },
  };
}

function linesOf(answer: Schema, message: Schema | undefined): Schema {
  const hasData = message !== undefined && message['type'] !== 'null';
  return {
    description: 'One line of the response stream. The last line is a result or an error.',
    oneOf: [
      { $ref: `${toNamed}ProgressLine` },
      ...(hasData ? [line('data', 'data', message)] : []),
      line('result', 'data', answer),
      { $ref: `${toNamed}ErrorLine` },
    ],
  };
}

function referencedSchemas(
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
