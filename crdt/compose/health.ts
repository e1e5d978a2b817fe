/**
 * Reads `healthcheck` and fills in the Compose defaults explicitly. The Trellis defaults are shorter and would mark
 * slow services as unhealthy.
 */
import { formatDuration, parseDuration } from '../durations.ts';
import type { FileNode, MapEntry } from '../file/file-tree.ts';
import { scalarText, nodeAt, textsOf, textIn } from './nodes.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';

const defaults = {
  interval: '30s',
  timeout: '30s',
  start_period: '0s',
  start_interval: '5s',
} as const;
const retriesDefault = 3;
export const healthFields = [...Object.keys(defaults), 'test', 'retries', 'disable'] as const;

export function healthOf(service: ServiceReading): DesiredFields {
  const node = service.node('healthcheck');
  if (node === undefined) return {};
  const fields = service.fieldsIn(node, 'healthcheck', healthFields, service.project.fieldNames);
  if (fields === null) return {};
  if (checkIn(node) === 'none') return { imageHealth: false };
  const test = fields.get('test')?.value;
  if (test === undefined) {
    // A healthcheck that contains only `disable: false` needs no warning.
    if ([...fields.keys()].some((field) => field !== 'disable'))
      service.warn(
        node,
        'healthcheck',
        "has no `test`: the image's health check is used unchanged",
      );
    return {};
  }
  const command = commandOf(testArguments(test) ?? []);
  if (command === null) {
    const words = 'must be a string, or a list that starts with CMD, CMD-SHELL or NONE';
    return service.error(test, 'healthcheck.test', words) ?? {};
  }
  return {
    ...(fields.has('start_interval') && {
      healthStartInterval: timeOf(service, fields, 'start_interval'),
    }),
    health: {
      exec: command,
      interval: timeOf(service, fields, 'interval'),
      timeout: timeOf(service, fields, 'timeout'),
      startPeriod: timeOf(service, fields, 'start_period'),
      retries: retriesOf(service, fields.get('retries')),
    },
  };
}

/** Determines whether a `healthcheck` value defines a health check, uses the image's, or disables it. */
export function checkIn(check: FileNode | undefined): 'own' | 'image' | 'none' {
  const test = nodeAt(check, 'test');
  const isOff = textIn(check, 'disable') === 'true';
  if (isOff || (test !== undefined && testArguments(test)?.[0] === 'NONE')) return 'none';
  return test === undefined ? 'image' : 'own';
}

function testArguments(test: FileNode): string[] | null {
  if (test.kind === 'scalar') return test.text === '' ? null : ['CMD-SHELL', test.text];
  if (test.kind !== 'list') return null;
  const words = textsOf(test);
  return words.length === test.items.length ? words : null;
}

function commandOf([kind, ...words]: readonly string[]): string[] | null {
  if (kind === 'CMD' && words.length > 0) return words;
  return kind === 'CMD-SHELL' && words.length > 0 ? ['/bin/sh', '-c', ...words] : null;
}

function timeOf(
  service: ServiceReading,
  fields: ReadonlyMap<string, MapEntry>,
  key: keyof typeof defaults,
): string {
  const node = fields.get(key)?.value;
  const text = node === undefined ? defaults[key] : (scalarText(node) ?? '');
  const ms = durationMs(text);
  if (ms === null && node !== undefined)
    service.error(node, `healthcheck.${key}`, `must be a duration such as '30s'`);
  // In Docker, a health check duration of zero means that the default applies.
  return ms === null || ms === 0 ? defaults[key] : formatDuration(ms);
}

const unitsMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};
const durationPart = /(\d{1,15}(?:\.\d{0,15})?|\.\d{1,15})(ns|[uµμ]s|ms|[smhdw])/gy;

/**
 * Parses a duration in Go syntax or desired-state file syntax into milliseconds. Nonzero values below one millisecond
 * round up to one.
 */
export function durationMs(text: string): number | null {
  const parts = [...text.matchAll(durationPart)];
  if (text === '' || parts.map(([part]) => part).join('') !== text) return parseDuration(text);
  const ms = parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * unitsMs[unit]!, 0);
  return ms === 0 ? 0 : Math.max(1, Math.round(ms));
}

function retriesOf(service: ServiceReading, entry: MapEntry | undefined): number {
  if (entry === undefined) return retriesDefault;
  const count = Number(scalarText(entry.value) ?? Number.NaN);
  if (Number.isInteger(count) && count >= 0) return count === 0 ? retriesDefault : count;
  service.error(entry.value, 'healthcheck.retries', 'must be a non-negative integer');
  return retriesDefault;
}
