/** The error schemas of the OpenAPI document, and the HTTP statuses that each operation can return. */
import { errorTable, type ErrorKind } from '../../../daemon/base/errors.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { toNamed, type Schema } from './schema.ts';

const kinds: readonly (readonly [string, ErrorKind])[] = Object.entries(errorTable);

export const errorSchemas: Readonly<Record<string, Schema>> = {
  Error: {
    type: 'object',
    required: ['error'],
    properties: { error: { $ref: `${toNamed}Fault` } },
  },
  Fault: {
    type: 'object',
    required: ['code', 'message', 'details'],
    properties: {
      code: { $ref: `${toNamed}ErrorCode` },
      message: {
        type: 'string',
        description: 'A human-readable description of what happened and what to do next.',
      },
      details: {
        type: 'object',
        additionalProperties: {},
        description: 'The named values that the message was built from.',
      },
    },
  },
  ErrorCode: {
    type: 'string',
    enum: kinds.map(([code]) => code),
    description:
      'A stable error code for clients to branch on. New releases may add codes but never change their meaning.',
  },
};

const headers: Readonly<Record<number, Schema>> = {
  401: {
    'www-authenticate': {
      schema: { type: 'string' },
      description:
        'Always `Bearer`, with `error="invalid_token"` if the request had an invalid token.',
    },
  },
  429: {
    'retry-after': {
      schema: { type: 'integer' },
      description: 'The number of seconds to wait before retrying.',
    },
  },
};

const statuses = [...new Set(kinds.map(([, { http }]) => http))]
  .filter((status) => status !== 405)
  .toSorted((a, b) => a - b);

/** The named error responses: one for each HTTP status, listing the error codes that use it. */
export const errorResponses: Readonly<Record<string, Schema>> = Object.fromEntries([
  ...statuses.map((status) => {
    const codes = kinds.filter(([, { http }]) => http === status);
    const description = codes.map(([code, { text }]) => `- \`${code}\`: ${text}`).join('\n');
    return [nameOf(status), answer(description, headers[status])] as const;
  }),
  ['Refused', answer('An error with any other status from the error table.')],
]);

function answer(description: string, sent?: Schema): Schema {
  return {
    description,
    ...(sent === undefined ? {} : { headers: sent }),
    content: { 'application/json': { schema: { $ref: `${toNamed}Error` } } },
  };
}

function nameOf(status: number): string {
  return `Refused${status}`;
}

export function errorResponsesFor(...named: readonly number[]): Readonly<Record<string, Schema>> {
  return Object.fromEntries(
    named.map((status) => [status, { $ref: `#/components/responses/${nameOf(status)}` }]),
  );
}

/**
 * Lists the error responses of an operation. Any call can fail because of invalid parameters, missing permissions, a
 * host that is not in a cluster, too many concurrent calls, or a timeout. Changes can also fail because of the
 * container engine, a registry or a full disk, and other hosts can return any error.
 */
export function operationErrorResponses(operation: Operation): Readonly<Record<string, Schema>> {
  const { access, isMutation } = operation;
  return {
    ...errorResponsesFor(400, 401, 403, 404, 409, 413, 415, 500, 503, 504),
    // Public operations such as logins are rate limited.
    ...(access === 'public' ? errorResponsesFor(429) : {}),
    ...(isMutation ? errorResponsesFor(502, 507) : {}),
    default: { $ref: '#/components/responses/Refused' },
  };
}
