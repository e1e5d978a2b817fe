/** Defines a service's health check. In a file, the check type is selected by an `http`, `tcp` or `exec` field. */
import { FieldReader, label, scalarText, texts, reportInvalid } from '../file/field-reader.ts';
import { fieldsOf, type FileNode } from '../file/file-tree.ts';
import type { HealthCheck } from '../objects.ts';
import { longCheck } from '../file/short-forms.ts';
import type { Described, Form, PartsOf } from './field.ts';
import { time, whole } from './forms.ts';
import {
  findParts,
  fitsParts,
  mapSchema,
  namesInFile,
  nameInFile,
  readParts,
  storeParts,
} from './group.ts';
import { portsBeside } from './ports.ts';

type Kind = HealthCheck['kind'];
type Timing = Pick<HealthCheck, 'intervalMs' | 'timeoutMs' | 'retries' | 'startPeriodMs'>;
export type HealthSpec = Pick<HealthCheck, 'kind'> & Partial<HealthCheck>;

const kinds = ['http', 'tcp', 'exec'] as const satisfies readonly Kind[];
const timeLimits = { minMs: 100, maxMs: 86_400_000 };

const timing: PartsOf<Timing> = {
  intervalMs: {
    inFile: 'interval',
    about: 'The time between checks.',
    example: '2s',
    form: time(timeLimits),
    default: 10_000,
    refersTo: 'none',
    privilege: 'none',
  },
  timeoutMs: {
    inFile: 'timeout',
    about: 'The maximum time that a check may take.',
    example: '1s',
    form: time(timeLimits),
    default: 3_000,
    refersTo: 'none',
    privilege: 'none',
  },
  retries: {
    about: 'The number of consecutive failures after which the instance is unhealthy.',
    example: '5',
    form: whole({ min: 1, max: 10_000 }),
    default: 3,
    refersTo: 'none',
    privilege: 'none',
  },
  startPeriodMs: {
    inFile: 'startPeriod',
    about: 'The time after startup during which failed checks are not counted.',
    example: '30s',
    form: time({ minMs: 0, maxMs: 86_400_000 }),
    default: 0,
    refersTo: 'none',
    privilege: 'none',
  },
};

const portSchema = {
  description: 'The name of a TCP port. Optional if the service has only one.',
  type: 'string',
};
const pathSchema = { description: 'The URL path to request.', type: 'string', pattern: '^/' };

/** The health check types. A service must use exactly one. */
const checks: Described = {
  http: {
    about:
      'Sends an HTTP request to the port. The check passes if the response status is below 400.',
    example: '{ port: http, path: /healthz }',
    form: {
      type: 'a map with port and path, or just a port name or path',
      schema: {
        type: ['object', 'string'],
        properties: { port: portSchema, path: pathSchema },
        additionalProperties: false,
      },
    },
    refersTo: 'none',
    privilege: 'none',
  },
  tcp: {
    about: 'Opens a TCP connection to the port. The check passes if the connection is accepted.',
    example: '{ port: http }',
    form: {
      type: 'a map with port, or just a port name',
      schema: {
        type: ['object', 'string'],
        properties: { port: portSchema },
        additionalProperties: false,
      },
    },
    refersTo: 'none',
    privilege: 'none',
  },
  exec: {
    about:
      'Runs a command in the container, without a shell. The check passes if it exits with code 0.',
    example: '[pg_isready, -q]',
    leaf: 'command',
    isFreeText: true,
    form: {
      type: 'a list of arguments',
      schema: { type: ['array', 'string'], items: { type: 'string' }, minItems: 1 },
    },
    refersTo: 'none',
    privilege: 'none',
  },
};

const parts: Described = { ...checks, ...timing };

export const healthForm: Form<HealthCheck, HealthSpec> = {
  type: 'a map with one of http, tcp or exec',
  schema: mapSchema(parts),
  parts,
  leaves: '/(kind|port|path|command|intervalMs|timeoutMs|retries|startPeriodMs)',
  read: (node, path, errors, beside) => {
    const fields = fieldsOf(node, path, errors, { known: namesInFile(parts) });
    if (fields === null) return undefined;
    const file = new FieldReader(fields, path, errors);
    const [kind, ...others] = kinds.filter((one) => fields.has(one));
    if (kind === undefined || others.length > 0)
      return reportInvalid(node, path, errors, 'requires exactly one of http, tcp or exec');
    const check = file.optional(kind, (value, at) => readCheck(kind, value, at, beside));
    const times = readParts(timing, file, { at: node });
    return check === undefined ? undefined : { ...check, ...times };
  },
  store: (leaves, at, spec) => {
    for (const field of ['kind', 'port', 'path', 'command'] as const)
      leaves.set(`${at}/${field}`, spec[field]);
    storeParts(timing, leaves, at, spec);
  },
  // Read only the fields of the stored health check type. Concurrent configuration changes can leave fields of another
  // type behind.
  find: (leaves, at) => {
    const kind = leaves.oneOf(`${at}/kind`, kinds);
    if (kind === undefined) return undefined;
    const check =
      kind === 'exec'
        ? { command: leaves.texts(`${at}/command`) ?? [leaves.missing(`${at}/command`)] }
        : { port: leaves.text(`${at}/port`) ?? leaves.missing(`${at}/port`) };
    return {
      kind,
      ...check,
      ...(kind === 'http' ? { path: leaves.text(`${at}/path`) ?? '/' } : {}),
      ...(findParts(timing, leaves, at) as unknown as Timing),
    };
  },
  // Export the health check timings even if they are the defaults, because other tools have different defaults.
  print: ({ kind, command, port, path, ...health }) => ({
    [kind]: kind === 'exec' ? command : { port, ...(path !== undefined && { path }) },
    ...Object.fromEntries(
      Object.entries(timing).map(([key, part]) => {
        const value = health[key as keyof Timing];
        return [nameInFile(key, part), part.form.print(value, health)];
      }),
    ),
  }),
  fits: (value) =>
    kinds.includes((value as Partial<HealthCheck> | null)?.kind as Kind) &&
    fitsParts(timing, value),
};

function readCheck(
  kind: Kind,
  node: FileNode,
  path: string,
  service: FieldReader,
): HealthSpec | undefined {
  const { errors } = service;
  const ports = portsBeside(service);
  if (kind === 'exec') {
    const command = texts(node, path, errors, { hasTemplates: false });
    if (command?.length === 0) return reportInvalid(node, path, errors, 'must specify a command');
    return command === undefined ? undefined : { kind, command };
  }
  const fields = fieldsOf(longCheck(node), path, errors, {
    known: kind === 'http' ? ['port', 'path'] : ['port'],
  });
  if (fields === null) return undefined;
  const read = new FieldReader(fields, path, errors);
  const [only, ...others] = (ports ?? []).filter(({ protocol }) => protocol !== 'udp');
  const port =
    only !== undefined && others.length === 0 && !fields.has('port')
      ? only.name
      : read.required('port', { at: node }, label);
  const known = ports?.find((candidate) => candidate.name === port);
  if (port !== undefined && ports !== null && known === undefined) {
    const names = ports.map(({ name }) => name).join(', ');
    const hint = names && `; its ports are ${names}`;
    errors.add(node, path, `${path}: the service has no port named ${port}${hint}`);
  } else if (known?.protocol === 'udp') {
    errors.add(node, path, `${path}: port ${known.name} is udp, but a ${kind} check requires tcp`);
  }
  const urlPath = read.optional('path', (value, at) => {
    const text = scalarText(value, at, errors);
    if (text === undefined || /^\/[^\s]*$/.test(text)) return text;
    return reportInvalid(value, at, errors, "must start with '/' and contain no spaces");
  });
  if (port === undefined) return undefined;
  return { kind, port, ...(urlPath === undefined ? {} : { path: urlPath }) };
}
