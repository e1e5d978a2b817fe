/** Converts the form for an image into a Compose file, and maps errors in that file back to form fields. */
import { parseDockerSize } from '../../../crdt/compose/docker-size.ts';
import { splitWords } from '../../../crdt/compose/shell-words.ts';
import { yamlText, unlessEmpty } from './yaml-text.ts';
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

/** The name of the project's only service. */
export const serviceKey = 'app';

export function validateForm(form: Form): FieldErrors {
  const faults: Partial<Record<FormField, string>> = {};
  if (form.image.trim() === '') faults.image = 'Enter an image, such as nginx:1.29';
  const badPort = words(form.port).find((word) => portOf(word) === null);
  if (badPort !== undefined)
    faults.port = `${badPort} is not a valid port; use a form like 80 or 8080:80`;
  if (splitWords(form.command) === null) faults.command = 'The command has an unclosed quote';
  const badLine = contentLines(form.env).find((line) => !/^[A-Za-z_][\w.-]*=/.test(line));
  if (badLine !== undefined) faults.env = `${badLine.slice(0, 40)} is not in the form NAME=value`;
  if (!/^\d{0,5}$/.test(form.count.trim())) faults.count = 'Enter a whole number';
  if (form.memory.trim() !== '' && parseDockerSize(form.memory.trim()) === null)
    faults.memory = 'Enter a size, such as 512m';
  const badPath = contentLines(form.data).find((line) => !/^\/[^:\s]+$/.test(line));
  if (badPath !== undefined)
    faults.data = `${badPath} is not an absolute container path, such as /var/lib/db`;
  if (form.health.trim() !== '' && words(form.port).length === 0)
    faults.health = 'A health check requires a port';
  return faults;
}

export function formToYaml(form: Form): string {
  const text = (value: string): string => value.replaceAll('$', '$$$$');
  const [ports, data] = [words(form.port), contentLines(form.data)];
  const [health, count] = [form.health.trim(), form.count.trim()];
  const service = {
    image: form.image.trim(),
    restart: 'unless-stopped',
    command: unlessEmpty((splitWords(form.command) ?? []).map(text)),
    ports: unlessEmpty(ports.filter((one) => one.includes(':'))),
    expose: unlessEmpty(ports.filter((one) => !one.includes(':'))),
    environment: unlessEmpty(
      Object.fromEntries(contentLines(form.env).map((line) => splitPair(text(line)))),
    ),
    volumes: unlessEmpty(data.map((path) => `${volumeOf(path)}:${text(path)}`)),
    mem_limit: form.memory.trim() || undefined,
    deploy: count === '' ? undefined : { replicas: Number(count) },
    'x-trellis':
      health === ''
        ? undefined
        : { health: { http: { port: `p${containerPorts(form)[0]}`, path: text(health) } } },
  };
  return yamlText({
    name: form.name.trim(),
    services: { [serviceKey]: service },
    volumes: unlessEmpty(Object.fromEntries(data.map((path) => [volumeOf(path), {}]))),
  });
}

const fieldPaths: readonly (readonly [RegExp, FormField])[] = [
  [/^services\.[^.]+\.image/, 'image'],
  [/^services\.[^.]+\.(ports|expose)/, 'port'],
  [/^services\.[^.]+\.command/, 'command'],
  [/^services\.[^.]+\.environment/, 'env'],
  [/^services\.[^.]+\.deploy/, 'count'],
  [/^services\.[^.]+\.mem_limit/, 'memory'],
  [/^services\.[^.]+\.x-trellis/, 'health'],
  [/^(services\.[^.]+\.)?volumes/, 'data'],
  [/^(name|services\.[^.]+)$/, 'name'],
];

/** Returns the form field for an error path, or null if no field matches. */
export function fieldAt(path: string): FormField | null {
  return fieldPaths.find(([pattern]) => pattern.test(path))?.[1] ?? null;
}

/** Returns the container's port in `80` or `8080:80`, or null for other text. */
function portOf(word: string): number | null {
  const port = Number(/^(?:\d{1,5}:)?(\d{1,5})$/.exec(word)?.[1]);
  return port >= 1 && port <= 65_535 ? port : null;
}

export function containerPorts(form: Form): readonly number[] {
  return words(form.port).flatMap((word) => portOf(word) ?? []);
}

/** Derives a volume name from a path, such as 'var-lib-db' for '/var/lib/db'. */
function volumeOf(path: string): string {
  return path.replaceAll(/[^\w.-]+/g, '-').replaceAll(/^[-.]+|-+$/g, '') || 'data';
}

export function words(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
