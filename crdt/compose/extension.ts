/**
 * Reads the settings under a service's `x-trellis` that Compose has no field for. They have the syntax of the
 * desired-state file, which validates them.
 */
import { wholeNumber } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import { perRoleMax } from '../kinds/count.ts';
import { entryOf, nodeAt, scalarText, toPlain } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';
import { pluginFieldNames } from '../kinds/kinds.ts';

/** These add to what the service's Compose fields produce. */
const mergedFields = ['env', 'placement', 'resources', 'secrets', 'update'];

export const passedFields: readonly string[] = [
  ...mergedFields,
  'count',
  'health',
  'onIsolation',
  'reload',
  'relocatable',
  'scale',
  'window',
  ...pluginFieldNames('service'),
];

/** Whether `x-trellis` sets the number of instances, which needs a service that is spread across hosts. */
export function countField(service: ServiceReading): string | undefined {
  return ['scale', 'count'].find((field) => nodeAt(service.node(extensionKey), field));
}

export function withExtension(service: ServiceReading, fields: DesiredFields): DesiredFields {
  const declared = service.node(extensionKey);
  const passed = passedFields.flatMap((field) => {
    const node = nodeAt(declared, field);
    if (node === undefined) return [];
    const base = mergedFields.includes(field) ? fields[field] : undefined;
    return [[field, merged(base, plainValue(node))] as const];
  });
  const before = entryOf(nodeAt(declared, 'update'), 'before');
  if (before !== undefined && fields['follows'] !== undefined)
    service.error(
      before.at,
      `${extensionKey}.update.before`,
      'needs `spread: true`; for a service with data, run the command in a separate service and wait for it with `depends_on` and `condition: service_completed_successfully`',
    );
  return withScaleRange(service, { ...fields, ...Object.fromEntries(passed) });
}

/** Moves `scale.min` and `scale.max` to `count`. The minimum defaults to `deploy.replicas`. */
function withScaleRange(service: ServiceReading, fields: DesiredFields): DesiredFields {
  const node = nodeAt(service.node(extensionKey), 'scale');
  if (node?.kind !== 'map' || nodeAt(service.node(extensionKey), 'count')) return fields;
  const { min: _min, max: _max, ...scale } = fields['scale'] as DesiredFields;
  const count = fields['count'] as { readonly perRole?: number } | undefined;
  const limit = (key: string, least: number): number | undefined => {
    const [value, path] = [nodeAt(node, key), service.pathOf(extensionKey, 'scale', key)];
    const range = { min: least, max: perRoleMax };
    return value && wholeNumber(value, path, service.project.errors, range);
  };
  const min = limit('min', 1) ?? count?.perRole ?? 1;
  const max = limit('max', min) ?? min;
  if (nodeAt(node, 'max') === undefined)
    service.error(node, `${extensionKey}.scale`, 'needs `max`, the highest number of instances');
  // A service with `replicas: 0` stays disabled.
  if (count?.perRole === 0) return { ...fields, scale: undefined };
  return { ...fields, scale, count: { ...count, perRole: { min, max } } };
}

function merged(base: unknown, added: unknown): unknown {
  if (base === undefined || typeof added !== 'object') return added;
  if (Array.isArray(base) !== Array.isArray(added)) return added;
  return Array.isArray(base) ? base.concat(added) : { ...base, ...added };
}

/** Keeps scalars as they were written, so that `0400` or `1.10` is not reformatted as a number. */
export function plainValue(node: FileNode): unknown {
  return toPlain(node, (scalar) => scalarText(scalar) ?? null);
}
