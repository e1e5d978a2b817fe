/**
 * Reads `deploy.update_config` and `rollback_config`, which control rollouts in Docker Swarm. Fields with a Trellis
 * equivalent are converted, and the others produce a warning that explains what happens instead. These fields never
 * cause an error.
 */
import { formatDuration } from '../durations.ts';
import type { MapEntry } from '../file/file-tree.ts';
import type { UpdateSettings } from '../objects.ts';
import { durationMs } from './health.ts';
import { entryOf, scalarText, nodeAt } from './nodes.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';

const place = 'deploy.update_config';

/** Converts one `update_config` value. Returns null if the value is invalid. */
type Reader = (text: string) => DesiredFields | null;

const failureActions: Readonly<Record<string, UpdateSettings['onFailure']>> = {
  pause: 'halt',
  rollback: 'rollback',
};

const readers: Readonly<Record<string, Reader>> = {
  parallelism: (text) => {
    if (!/^\d{1,4}$/.test(text)) return null;
    if (text === '1') return {};
    return { maxUnavailable: text === '0' ? '100%' : Number(text) };
  },
  order: (text) => (text === 'start-first' || text === 'stop-first' ? { order: text } : null),
  failure_action: (text) =>
    Object.hasOwn(failureActions, text) ? { onFailure: failureActions[text] } : null,
  monitor: (text) => {
    const ms = durationMs(text);
    return ms === null ? null : { watch: formatDuration(ms) };
  },
};

/** The warning for each ignored field of `deploy.update_config`. The caller puts the field's path in front of the text. */
const ignoredFieldWarnings: Readonly<Record<string, string>> = {
  delay:
    'is ignored: each instance is replaced as soon as the previous one is ready; use `monitor` to set how long the first one is observed',
  max_failure_ratio:
    'is ignored: the rollout stops at the first instance that does not become ready, and the others keep their previous version',
};

export function updateOf(service: ServiceReading): DesiredFields {
  const deploy = service.node('deploy');
  const back = entryOf(deploy, 'rollback_config');
  if (back !== undefined)
    service.warn(
      back.at,
      'deploy.rollback_config',
      'is ignored: rollbacks use the settings in `update_config`',
    );
  const config = nodeAt(deploy, 'update_config');
  if (config?.kind !== 'map') return {};
  const fields = config.entries.flatMap((entry) => Object.entries(read(service, entry)));
  return { update: unlessEmpty(Object.fromEntries(fields)) };
}

function read(service: ServiceReading, { key, at, value }: MapEntry): DesiredFields {
  const field = `${place}.${key}`;
  const text = scalarText(value) ?? '';
  const words = ignoredFieldWarnings[key];
  if (words !== undefined) {
    // Do not warn about a `delay` or `max_failure_ratio` of zero, which is how Trellis behaves anyway.
    if (!/^0(\.0*|n?s)?$/.test(text)) service.warn(at, field, words);
    return {};
  }
  if (key === 'failure_action' && text === 'continue') {
    service.warn(
      at,
      field,
      'cannot be `continue`: a rollout stops if the new version does not become ready; use `pause` to leave the other instances unchanged, or `rollback` (the default)',
    );
    return {};
  }
  const found = Object.hasOwn(readers, key) ? readers[key]?.(text) : null;
  if (found === null) service.warn(at, field, `is not recognized and is ignored: ${text || key}`);
  return found ?? {};
}
