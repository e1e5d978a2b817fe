/** A local stand-in for a cloud. It validates requests, and its own responses, against the published API description. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { Ajv } from 'ajv';
import { cloudDescriptions } from '../../testbed/cached-files.ts';

export type Json = ReturnType<typeof JSON.parse>;
export type Reply = [status: number, body?: Json, headers?: Record<string, string>];
export interface Route {
  /** A reference to the operation in the API description. Without it, nothing is validated. */
  readonly operation?: string;
  /** The schemas of query parameters that the description defines only in its prose. */
  readonly query?: Json;
  respond(request: { query: Json; body: Json; id: number }): Reply;
}

const descriptions = await cloudDescriptions();
const files = new Map<string, Json>();

function load(reference: string, from: string): Json {
  const [path, pointer = ''] = reference.split('#');
  const file = path ? resolve(dirname(from), path) : from;
  if (!files.has(file)) files.set(file, JSON.parse(readFileSync(file, 'utf8')));
  const found = pointer
    .split('/')
    .slice(1)
    .reduce((node, key) => node[decodeURIComponent(key).replaceAll('~1', '/')], files.get(file));
  return JSON.parse(
    JSON.stringify(found, (key, value) => (/^(x-|examples?$)/.test(key) ? undefined : value)),
    (_, value) => {
      if (value?.nullable && !value.type) delete value.nullable;
      // In OpenAPI, a required field that is read-only is not part of a request.
      if (Array.isArray(value?.required))
        value.required = value.required.filter(
          (name: string) => !branches(value).some((one) => one.properties?.[name]?.readOnly),
        );
      return value?.$ref ? load(value.$ref, file) : value;
    },
  );
}

const branches = (one: Json): Json[] => [
  one,
  ...(one.allOf ?? one.oneOf ?? one.anyOf ?? []).flatMap(branches),
];

/** Lists the fields of a value that a schema does not describe. */
function unknownFields(schemas: Json[], value: Json): string[] {
  const all = schemas.flatMap(branches);
  if (Array.isArray(value))
    return value.flatMap((item) =>
      unknownFields(
        all.flatMap((one) => one.items ?? []),
        item,
      ),
    );
  const isMap =
    all.some((one) => one.additionalProperties) ||
    all.every((one) => one.type === 'object' && !one.properties);
  if (typeof value !== 'object' || value === null || isMap) return [];
  return Object.keys(value).flatMap((key) => {
    const own = all.flatMap((one) => one.properties?.[key] ?? []);
    return own.length === 0 ? `unknown field ${key}` : unknownFields(own, value[key]);
  });
}

function violations(schema: Json, value: Json, coerceTypes = false): string[] {
  const ajv = new Ajv({ strict: false, validateFormats: false, allErrors: true, coerceTypes });
  const errors = ajv.validate(schema, value)
    ? []
    : ajv.errors!.map((one) => `${one.instancePath} ${one.message}`);
  return [...errors, ...unknownFields([schema], value)];
}

export async function serveApi(token: string, routes: Record<string, Route>) {
  const state = { violations: [] as string[], failure: 0 };
  const answer = (method: string, url: URL, body: Json): Reply => {
    const route = routes[`${method} ${url.pathname.replace(/\d+$/, '{id}')}`]!;
    const query = Object.fromEntries(url.searchParams);
    const request = { query, body, id: Number(url.pathname.split('/').at(-1)) };
    if (route.operation === undefined) return route.respond(request);
    const {
      parameters = [],
      requestBody,
      responses,
    } = load(route.operation, `${descriptions}/index`);
    const properties = Object.fromEntries(parameters.map((one: Json) => [one.name, one.schema]));
    const schemaOf = (part: Json) => part.content['application/json'].schema ?? {};
    state.violations.push(
      ...violations({ type: 'object', properties: { ...route.query, ...properties } }, query, true),
      ...(requestBody ? violations(schemaOf(requestBody), body) : []),
    );
    const [status, data, headers] = route.respond(request);
    // Responses have only the fields that Trellis reads.
    if (data && status < 300)
      state.violations.push(
        ...violations(schemaOf(responses[status]), data).filter(
          (one) => !/required|oneOf/.test(one),
        ),
      );
    return [status, data, headers ?? {}];
  };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const failure = request.headers.authorization === `Bearer ${token}` ? state.failure : 401;
      const [status, data, headers]: Reply = failure
        ? [failure, { message: 'not now' }]
        : answer(request.method!, new URL(request.url!, 'http://cloud'), JSON.parse(body || '{}'));
      response.writeHead(status, headers).end(JSON.stringify(data));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    state,
    base: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close(),
  };
}
