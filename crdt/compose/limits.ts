/** Reads resource limits: `deploy.resources`, `mem_limit`, `cpus` and related fields. */
import { formatSize } from '../durations.ts';
import { memoryBytesMin } from '../resource-minimums.ts';
import { entryOf, textIn } from './nodes.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';
import { parseDockerSize } from './docker-size.ts';

export const limitFields = [
  'cpu_count',
  'cpu_period',
  'cpu_quota',
  'cpus',
  'cpuset',
  'mem_limit',
  'mem_reservation',
  'pids_limit',
] as const;

export function limitsOf(service: ServiceReading): DesiredFields {
  const limits = service.deploy('resources', 'limits');
  checkFields(service);
  const cpus = textIn(limits, 'cpus') ?? service.text('cpus');
  const cpu = thousandths(Number(cpus ?? cpuShare(service)));
  if (Number.isNaN(cpu)) service.fieldError('cpus', `must be a number such as 0.5, not ${cpus}`);
  const memory = textIn(limits, 'memory') ?? service.text('mem_limit');
  const bytes = memory === undefined || memory === '-1' ? 0 : parseDockerSize(memory);
  if (bytes === null) service.fieldError('mem_limit', "must be a size such as '512m'");
  const pids = Number(textIn(limits, 'pids') ?? service.text('pids_limit') ?? 0);
  if (!Number.isInteger(pids)) service.fieldError('pids_limit', 'must be an integer');
  const declared = {
    ...(cpu === 0 || Number.isNaN(cpu) ? {} : { cpu }),
    ...(bytes === null || bytes <= 0 ? {} : { memory: formatSize(bytes) }),
  };
  return {
    resources: unlessEmpty(declared),
    memoryReservation: memoryReservationOf(service),
    pidsMax: pids > 0 ? pids : undefined,
    cpuSet: service.text('cpuset') || undefined,
  };
}

function memoryReservationOf(service: ServiceReading): string | undefined {
  const reserved = service.deploy('resources', 'reservations');
  const text = textIn(reserved, 'memory') ?? service.text('mem_reservation');
  const bytes = text === undefined || text === '' ? 0 : parseDockerSize(text);
  if (bytes === null)
    service.fieldWarning('mem_reservation', "is ignored: it must be a size such as '512m'");
  return bytes === null || bytes < memoryBytesMin ? undefined : formatSize(bytes);
}

/** Validates the fields of `deploy.resources`. Device reservations are read together with the other host privileges. */
function checkFields(service: ServiceReading): void {
  const check = (keys: readonly string[], known: readonly string[]): void => {
    const node = service.deploy(...keys);
    if (node !== undefined) service.fieldsIn(node, ['deploy', ...keys].join('.'), known);
  };
  check(['resources'], ['limits', 'reservations']);
  check(['resources', 'limits'], ['cpus', 'memory', 'pids']);
  check(['resources', 'reservations'], ['cpus', 'memory', 'devices', 'generic_resources']);
  const reserved = service.deploy('resources', 'reservations');
  const isIgnored = ['cpus', 'generic_resources'].some(
    (key) => entryOf(reserved, key) !== undefined,
  );
  if (reserved !== undefined && isIgnored)
    service.warn(
      reserved,
      'deploy.resources.reservations',
      'is ignored, except for `memory` and `devices`',
    );
}

/**
 * Rounds a CPU limit to thousandths of a core, the unit that the scheduler uses. A limit that would round to zero,
 * which means unlimited, is left unchanged so that validation rejects it.
 */
function thousandths(cores: number): number {
  return Math.round(cores * 1_000) / 1_000 || cores;
}

const periodDefault = 100_000;

function cpuShare(service: ServiceReading): number {
  const quota = Number(service.text('cpu_quota') ?? 0);
  if (quota > 0) return quota / (Number(service.text('cpu_period') ?? 0) || periodDefault);
  return Number(service.text('cpu_count') ?? 0);
}
