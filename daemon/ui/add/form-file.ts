/** Converts the new-service form into a desired-state file, and maps errors in that file back to form fields. */
import { parseSize } from '../../../crdt/durations.ts';
import { splitWords } from '../../../crdt/compose/shell-words.ts';
import { yamlText, unlessEmpty, type Plain } from './yaml-text.ts';
import { splitPair } from './shell-words.ts';
import { contentLines } from '../../../crdt/text.ts';

export const formFields = [
  'name',
  'image',
  'role',
  'port',
  'command',
  'env',
  'count',
  'memory',
  'data',
  'health',
] as const;

export type FormField = (typeof formFields)[number];
export type Form = Readonly<Record<FormField, string>>;

/** Validation errors by form field. Checks that need cluster state are not included. */
export type FieldErrors = Partial<Record<FormField, string>>;

export interface FormOptions {
  /**
   * Whether the service's data can move to another host. False if no host with the service's role supports leases,
   * which ensure that only one host uses the data at a time.
   */
  readonly mayMove: boolean;
}

export function validateForm(form: Form): FieldErrors {
  const faults: Partial<Record<FormField, string>> = {};
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(form.name.trim()))
    faults.name = 'Use up to 63 lowercase letters, digits and hyphens';
  if (form.image.trim() === '') faults.image = 'Enter an image, such as nginx:1.29';
  const badPort = words(form.port).find((word) => portOf(word) === null);
  if (badPort !== undefined)
    faults.port = `${badPort} is not a valid port; use a form like 80 or 8080:80`;
  if (splitWords(form.command) === null) faults.command = 'The command has an unclosed quote';
  const badLine = contentLines(form.env).find((line) => !/^[A-Za-z_][\w.-]*=/.test(line));
  if (badLine !== undefined) faults.env = `${badLine.slice(0, 40)} is not in the form NAME=value`;
  if (!/^\d{0,5}$/.test(form.count.trim())) faults.count = 'Enter a whole number';
  if (form.memory.trim() !== '' && parseSize(form.memory.trim()) === null)
    faults.memory = 'Enter a size, such as 512m';
  const badPath = contentLines(form.data).find((line) => !/^\/[^:\s]+$/.test(line));
  if (badPath !== undefined)
    faults.data = `${badPath} is not an absolute container path, such as /var/lib/db`;
  if (form.health.trim() !== '' && words(form.port).length === 0)
    faults.health = 'A health check requires a port';
  return faults;
}

export function formToYaml(form: Form, { mayMove }: FormOptions): string {
  const name = form.name.trim();
  const role = form.role.trim();
  const ports = words(form.port).flatMap((word) => portOf(word) ?? []);
  const data = contentLines(form.data);
  const health = form.health.trim();
  const memory = form.memory.trim();
  const count = Number(form.count.trim() || '1');
  const hasData = data.length > 0;
  const service = {
    role,
    image: form.image.trim(),
    command: unlessEmpty(splitWords(form.command) ?? []),
    // A service with persistent data runs as a single instance on the host that has the data.
    ...(hasData ? { follows: name, ...mounts(data) } : { count: { perRole: count } }),
    ports: unlessEmpty(ports),
    env: unlessEmpty(Object.fromEntries(contentLines(form.env).map(splitPair))),
    resources: memory === '' ? undefined : { memory },
    health: health === '' ? undefined : { http: { port: ports[0]?.name ?? '', path: health } },
  };
  const replication = mayMove ? { driver: 'sync', exclusive: true } : {};
  const storage = { role, path: `/srv/trellis/${name}`, ...replication };
  return yamlText({
    apiVersion: 'trellis/v1',
    services: { [name]: service },
    storage: hasData ? { [name]: storage } : undefined,
  });
}

const fieldPaths: readonly (readonly [RegExp, FormField])[] = [
  [/^services\.[^.]+\.image/, 'image'],
  [/^services\.[^.]+\.role/, 'role'],
  [/^services\.[^.]+\.ports/, 'port'],
  [/^services\.[^.]+\.command/, 'command'],
  [/^services\.[^.]+\.env/, 'env'],
  [/^services\.[^.]+\.count/, 'count'],
  [/^services\.[^.]+\.resources/, 'memory'],
  [/^services\.[^.]+\.health/, 'health'],
  [/^(services\.[^.]+\.mounts|storage)/, 'data'],
  [/^services\.[^.]+$/, 'name'],
];

/** Returns the form field for an error path, or null if no field matches. */
export function fieldAt(path: string): FormField | null {
  return fieldPaths.find(([pattern]) => pattern.test(path))?.[1] ?? null;
}

interface FormPort {
  readonly [key: string]: Plain;
  readonly name: string;
}

/** Parses a port. `80` is reachable only by other services, and `8080:80` is published publicly on every host. */
function portOf(word: string): FormPort | null {
  const [, outside, inside = ''] = /^(?:(\d{1,5}):)?(\d{1,5})$/.exec(word) ?? [];
  const container = Number(inside);
  if (inside === '' || container < 1 || container > 65_535) return null;
  const name = container === 80 ? 'http' : `p${container}`;
  if (outside === undefined) return { name, container };
  return { name, container, host: Number(outside), expose: 'public', reach: 'cluster' };
}

function mounts(data: readonly string[]): Record<string, Plain> {
  // A new volume is initialized with the image's files at that path.
  const parts = data.map((path) => [path, `volumes/${partOf(path)}:image`]);
  return { imageVolumes: true, mounts: Object.fromEntries(parts) as Record<string, Plain> };
}

/** Derives a volume name from a path, such as 'var-lib-db' for '/var/lib/db'. */
function partOf(path: string): string {
  return path.replaceAll(/[^A-Za-z0-9._@+-]+/g, '-').replaceAll(/^[-.]+|-+$/g, '') || 'data';
}

export function words(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
