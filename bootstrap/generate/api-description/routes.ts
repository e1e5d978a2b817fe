/**
 * OpenAPI descriptions of the HTTP routes that do not correspond to a CLI command, such as `/healthz` and `/metrics`. A
 * test compares them with the routes that the daemon serves.
 */
import type { ZodType } from 'zod';
import { inputSchema, startSchema } from '../../../daemon/api/calls.ts';
import { introduceBodySchema } from '../../../daemon/trust/introduce.ts';
import {
  checkAnswerSchema,
  checkRequestSchema,
  joinAnswerSchema,
  joinRequestSchema,
} from '../../../daemon/trust/join-wire.ts';
import { errorResponsesFor } from './error-responses.ts';
import { schemaOf, type Schema } from './schema.ts';

type Path = Readonly<Record<string, Schema>>;

/**
 * Builds the OpenAPI paths for these routes. `answers` holds the schemas of `RouteAnswers` in
 * `daemon/api/route-answers.ts`.
 */
export function routePaths(
  answers: Readonly<Record<string, Schema>>,
): Readonly<Record<string, Path>> {
  return {
    '/': get('root', 'Redirect to the web UI', { 302: { description: 'Redirects to `/ui/`.' } }),
    '/ui': get('ui', 'Redirect to the web UI', { 302: { description: 'Redirects to `/ui/`.' } }),
    '/ui/{file}': page,
    '/healthz': get('healthz', 'Check whether the daemon is ready', {
      200: json('The daemon is ready.', status('ok')),
      503: json('The daemon is still starting.', status('starting')),
    }),
    '/openapi.json': get('openapi', 'Get this API description', {
      200: json('An OpenAPI 3.1 document.', { type: 'object' }),
    }),
    '/metrics': get(
      'metrics',
      'Get the Prometheus metrics of this daemon and of its environment',
      {
        200: text('text/plain', 'Metrics in the Prometheus text format, version 0.0.4.'),
        ...errorResponsesFor(401, 403, 500),
      },
      { security: [{ bearer: [] }] },
    ),
    '/api/v1/events': eventStream(answers['GET /api/v1/events']),
    '/api/v1/calls': calls(answers['POST /api/v1/calls'] ?? {}),
    '/api/v1/calls/{number}/input': callInput,
    '/join': get(
      'join',
      'Get the installer for a new host, including the cluster details that first-release invitations lack',
      {
        200: text('text/x-shellscript', 'A shell script for `sh`.'),
        ...errorResponsesFor(409, 500),
      },
    ),
    '/join/script': get('join-script', 'Get the installer for a new host', {
      200: text(
        'text/x-shellscript',
        'A shell script for `sh`, identical on every host that runs this release.',
      ),
      ...errorResponsesFor(500),
    }),
    '/bundle/{file}': bundle,
    '/api/v1/join': join(
      'admit',
      'Admit a host that presents an invitation code',
      joinRequestSchema,
      schemaOf(joinAnswerSchema, 'output'),
    ),
    '/api/v1/join/check': join(
      'check',
      'Validate an invitation code without using it up',
      checkRequestSchema,
      schemaOf(checkAnswerSchema, 'output'),
    ),
    '/api/v1/join/introduce': join(
      'introduce',
      'Prove membership to a host that does not know the caller yet',
      introduceBodySchema,
      answers['POST /api/v1/join/introduce'] ?? {},
    ),
  };
}

function eventStream(event: Schema | undefined): Path {
  return get(
    'events',
    'Stream retained and live events from all hosts until the login ends',
    {
      200: {
        description:
          'Server-sent events, each with an `id`, its kind as `event`, and this object as JSON in `data`. A keep-alive comment is sent every 15 seconds.',
        content: { 'text/event-stream': { schema: event } },
      },
      ...errorResponsesFor(401, 403, 409, 500, 503),
    },
    { security: [{ bearer: [] }] },
  );
}

/** Describes the route for bidirectional calls from browsers, which cannot upgrade a connection. */
function calls(first: Schema): Path {
  const summary = 'Start a streaming call that receives its input through separate requests';
  return post('calls-start', summary, {
    security: [{ bearer: [] }],
    requestBody: body(startSchema),
    responses: {
      200: {
        description:
          "JSON lines. The first line contains the call's ID, and the rest come from the requested operation. Empty lines are heartbeats.",
        content: { 'application/x-ndjson': { schema: { anyOf: [first, { type: 'object' }] } } },
      },
      ...errorResponsesFor(400, 401, 403, 404, 409, 413, 415, 500, 502, 503, 504),
    },
  });
}

const callInput = post('calls-input', 'Send input to a streaming call, in `seq` order', {
  security: [{ bearer: [] }],
  parameters: [inPath('number')],
  requestBody: body(inputSchema),
  responses: {
    200: json('The input was accepted. Repeating a `seq` has no effect.', {
      type: 'object',
      required: ['next'],
      properties: {
        next: { type: 'integer', description: 'The `seq` to use for the next request.' },
      },
    }),
    ...errorResponsesFor(400, 401, 409, 413, 415, 500, 503),
  },
});

const page: Path = get(
  'page',
  "Get a file of the web UI; any other path returns the UI's index page",
  {
    200: {
      description: 'The file, compressed if `accept-encoding` allows it.',
      content: { '*/*': {} },
    },
    ...errorResponsesFor(404, 500),
  },
  { parameters: [inPath('file')] },
);

const bundle: Path = get(
  'bundle',
  'Download the release bundle that this host runs, or its SHA-256 checksum',
  {
    200: bytes('The whole file.'),
    206: bytes('The rest of the file, for `range: bytes=N-`.'),
    ...errorResponsesFor(404),
    416: { description: 'The requested range starts beyond the end of the file.' },
    ...errorResponsesFor(500, 503),
  },
  {
    parameters: [
      {
        ...inPath('file'),
        description:
          "`trellis-linux-x64.tar.gz` or `trellis-linux-arm64.tar.gz`, depending on the host's architecture. Append `.sha256` to get the checksum.",
      },
      { name: 'range', in: 'header', schema: { type: 'string', pattern: '^bytes=\\d+-$' } },
    ],
  },
);

/** Describes a GET route, which needs no token unless `more` sets `security`. */
function get(id: string, summary: string, responses: Schema, more: Schema = {}): Path {
  const head = { operationId: `get-${id}`, tags: ['routes'], summary, security: [] };
  return { get: { ...head, ...more, responses } };
}

function post(operationId: string, summary: string, more: Schema): Path {
  return { post: { operationId, tags: ['routes'], summary, ...more } };
}

function join(id: string, summary: string, request: ZodType, answer: Schema): Path {
  return post(`join-${id}`, summary, {
    description: 'Used only between hosts.',
    security: [],
    requestBody: body(request),
    responses: {
      200: json('The request succeeded.', answer),
      ...errorResponsesFor(400, 403, 409, 413, 415, 429, 500, 503, 507),
    },
  });
}

function inPath(name: string): Schema {
  return { name, in: 'path', required: true, schema: { type: 'string' } };
}

function body(schema: ZodType): Schema {
  return { required: true, content: { 'application/json': { schema: schemaOf(schema, 'input') } } };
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
