/**
 * OpenAPI descriptions of the routes that are not operations. A test compares them with the routes that the daemon
 * serves.
 */
import type { ZodType } from 'zod';
import { inputSchema, startSchema } from '../../daemon/api/calls.ts';
import { introduceBodySchema } from '../../daemon/trust/introduce.ts';
import {
  checkAnswerSchema,
  checkRequestSchema,
  joinAnswerSchema,
  joinRequestSchema,
} from '../../daemon/trust/join-wire.ts';
import { refusedWith } from './refusals.ts';
import { schemaOf } from './schema.ts';
import type { Schema } from './schema.ts';

type Path = Readonly<Record<string, Schema>>;

/**
 * Builds the OpenAPI paths for these routes. `answers` holds the schemas of `RouteAnswers` in
 * `daemon/operations/answer-table.ts`.
 */
export function routePaths(
  answers: Readonly<Record<string, Schema>>,
): Readonly<Record<string, Path>> {
  return {
    '/': get('root', 'leads to the web page', { 302: { description: 'To `/ui/`.' } }),
    '/ui': get('ui', 'leads to the web page', { 302: { description: 'To `/ui/`.' } }),
    '/ui/{file}': page,
    '/healthz': get('healthz', 'is the daemon up', {
      200: json('It is ready.', status('ok')),
      503: json('It is still starting.', status('starting')),
    }),
    '/openapi.json': get('openapi', 'this description', {
      200: json('OpenAPI 3.1.', { type: 'object' }),
    }),
    '/metrics': get(
      'metrics',
      'figures of this daemon, for Prometheus',
      { 200: text('text/plain', 'Text format 0.0.4.'), ...refusedWith(401, 500) },
      { needsToken: true },
    ),
    '/api/v1/events': get(
      'events',
      'what happens on all hosts, from what is kept on, until the login ends',
      {
        200: {
          description:
            'Server-sent events: `id`, `event` with the kind, `data` with this as JSON. A comment every 15 s when nothing happens.',
          content: { 'text/event-stream': { schema: answers['GET /api/v1/events'] } },
        },
        ...refusedWith(401, 409, 500, 503),
      },
      { needsToken: true },
    ),
    '/api/v1/calls': calls(answers['POST /api/v1/calls'] ?? {}),
    '/api/v1/calls/{number}/input': callInput,
    '/join': get(
      'join',
      'the installer for a new host, with what lines of the first release lack',
      {
        200: text('text/x-shellscript', 'For `sh`.'),
        ...refusedWith(409, 500),
      },
    ),
    '/join/script': get('join-script', 'the installer for a new host', {
      200: text('text/x-shellscript', 'For `sh`; the same on every host of this release.'),
      ...refusedWith(500),
    }),
    '/bundle/{file}': bundle,
    '/api/v1/join': join('admit', 'admit a host that has a code', {
      body: schemaOf(joinRequestSchema, 'input'),
      answer: schemaOf(joinAnswerSchema, 'output'),
    }),
    '/api/v1/join/check': join('check', 'is this code good; uses nothing up', {
      body: schemaOf(checkRequestSchema, 'input'),
      answer: schemaOf(checkAnswerSchema, 'output'),
    }),
    '/api/v1/join/introduce': join(
      'introduce',
      'a member shows one that does not know it who admitted it',
      {
        body: schemaOf(introduceBodySchema, 'input'),
        answer: answers['POST /api/v1/join/introduce'] ?? {},
      },
    ),
  };
}

/** Describes the route for bidirectional calls from browsers, which cannot upgrade a connection. */
function calls(first: Schema): Path {
  return {
    post: {
      operationId: 'calls-start',
      tags: ['routes'],
      summary: 'start a stream that takes input by further requests',
      security: [{ bearer: [] }],
      requestBody: { required: true, content: body(startSchema) },
      responses: {
        200: {
          description:
            'Lines of JSON: this one first, with the number of the call, then those of the operation that was asked for. Empty lines say nothing.',
          content: { 'application/x-ndjson': { schema: { anyOf: [first, { type: 'object' }] } } },
        },
        ...refusedWith(400, 401, 403, 404, 409, 413, 415, 500, 502, 503, 504),
      },
    },
  };
}

const callInput: Path = {
  post: {
    operationId: 'calls-input',
    tags: ['routes'],
    summary: 'input for such a call, in the order of `seq`',
    security: [{ bearer: [] }],
    parameters: [{ name: 'number', in: 'path', required: true, schema: { type: 'string' } }],
    requestBody: { required: true, content: body(inputSchema) },
    responses: {
      200: json('It was taken. The same `seq` again changes nothing.', {
        type: 'object',
        required: ['next'],
        properties: { next: { type: 'integer', description: 'The `seq` to go on with.' } },
      }),
      ...refusedWith(400, 401, 409, 413, 415, 500, 503),
    },
  },
};

const page: Path = get(
  'page',
  'the web page and its files; any other name is the address of a view',
  {
    200: { description: 'Compressed as `accept-encoding` allows.', content: { '*/*': {} } },
    ...refusedWith(404, 500),
  },
  {
    parameters: [{ name: 'file', in: 'path', required: true, schema: { type: 'string' } }],
  },
);

const bundle: Path = get(
  'bundle',
  'the release that this host runs, or its SHA-256',
  {
    200: bytes('The whole file.'),
    206: bytes('The rest of the file, for `range: bytes=N-`.'),
    ...refusedWith(404),
    416: { description: 'The file ends before that.' },
    ...refusedWith(500, 503),
  },
  {
    parameters: [
      {
        name: 'file',
        in: 'path',
        required: true,
        schema: { type: 'string' },
        description:
          '`trellis-linux-x64.tar.gz` or `trellis-linux-arm64.tar.gz`, as the host is; with `.sha256` its hash.',
      },
      { name: 'range', in: 'header', schema: { type: 'string', pattern: '^bytes=\\d+-$' } },
    ],
  },
);

function get(
  id: string,
  summary: string,
  responses: Schema,
  more: { readonly needsToken?: boolean; readonly parameters?: readonly Schema[] } = {},
): Path {
  const { needsToken = false, ...rest } = more;
  return {
    get: {
      operationId: `get-${id}`,
      tags: ['routes'],
      summary,
      security: needsToken ? [{ bearer: [] }] : [],
      ...rest,
      responses,
    },
  };
}

function join(
  id: string,
  summary: string,
  { body, answer }: { readonly body: Schema; readonly answer: Schema },
): Path {
  return {
    post: {
      operationId: `join-${id}`,
      tags: ['routes'],
      summary,
      description: 'Between hosts.',
      security: [],
      requestBody: { required: true, content: { 'application/json': { schema: body } } },
      responses: {
        200: json('done', answer),
        ...refusedWith(400, 403, 409, 413, 415, 429, 500, 503, 507),
      },
    },
  };
}

function body(schema: ZodType): Schema {
  return { 'application/json': { schema: schemaOf(schema, 'input') } };
}

function json(description: string, schema: Schema): Schema {
  return { description, content: { 'application/json': { schema } } };
}

function text(type: string, description: string): Schema {
  return { description, content: { [type]: { schema: { type: 'string' } } } };
}

function bytes(description: string): Schema {
  return { description, content: { 'application/octet-stream': {} } };
}

function status(word: string): Schema {
  return { type: 'object', required: ['status'], properties: { status: { const: word } } };
}
