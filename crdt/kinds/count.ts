/** Defines a service's `count` field, which sets its number of instances. */
import { FieldReader, wholeNumber } from '../file/field-reader.ts';
import { fieldsOf } from '../file/file-tree.ts';
import type { Range, Service } from '../objects.ts';
import { longCount } from '../file/short-forms.ts';
import type { Form, PartsOf } from './field.ts';
import { isWhole } from './forms.ts';
import { group } from './group.ts';

export type CountSpec = Readonly<Partial<Record<'perHost' | 'perRole', Partial<Range>>>>;

export const perHostMax = 64;
export const perRoleMax = 10_000;

function range(max: number): Form<Range, Partial<Range>> {
  const limits = { min: 0, max };
  const number = { type: 'integer', minimum: 0, maximum: max };
  return {
    type: `an integer up to ${max}, or { min, max }`,
    schema: {
      type: ['integer', 'object'],
      minimum: 0,
      maximum: max,
      properties: { min: number, max: number },
      additionalProperties: false,
    },
    leaves: '/(min|max)',
    read: (node, path, errors) => {
      // A plain number sets both min and max.
      if (node.kind === 'scalar') {
        const exact = wholeNumber(node, path, errors, limits);
        return exact === undefined ? undefined : { min: exact, max: exact };
      }
      const fields = fieldsOf(node, path, errors, { known: ['min', 'max'] });
      if (fields === null) return undefined;
      const file = new FieldReader(fields, path, errors);
      const spec: Partial<Range> = {
        ...file.field('min', (value, at) => wholeNumber(value, at, errors, limits)),
        ...file.field('max', (value, at) => wholeNumber(value, at, errors, limits)),
      };
      if (spec.min !== undefined && spec.max !== undefined && spec.min > spec.max)
        errors.add(node, path, `${path}: min ${spec.min} is greater than max ${spec.max}`);
      return spec;
    },
    store: (leaves, at, { min, max: most }) => {
      leaves.set(`${at}/min`, min);
      leaves.set(`${at}/max`, most);
    },
    find: () => undefined,
    print: (value) => value,
    fits: (value) => {
      const { min, max: most } = (value ?? {}) as Partial<Range>;
      return isWhole(min) && isWhole(most);
    },
  };
}

const parts: PartsOf<Service['count'], CountSpec> = {
  perHost: {
    about:
      'The number of instances on each host of the role. Combined with `perRole`, it limits the instances per host.',
    example: '1',
    form: range(perHostMax),
    refersTo: 'none',
    privilege: 'none',
  },
  perRole: {
    about: 'The total number of instances across all hosts of the role.',
    example: '3',
    form: range(perRoleMax),
    refersTo: 'none',
    privilege: 'none',
  },
};

const written = group<Service['count'], CountSpec>(parts);

export const countForm: Form<Service['count'], CountSpec> = {
  ...written,
  type: "an integer (the total across the role's hosts), or a map",
  schema: { ...written.schema, type: ['object', 'integer'], minimum: 0, maximum: perRoleMax },
  read: (node, path, errors) => written.read(longCount(node), path, errors),
  find: (leaves, at) => {
    const spec = (of: string) => ({
      min: leaves.whole(`${at}/${of}/min`),
      max: leaves.whole(`${at}/${of}/max`),
    });
    const [host, role] = [spec('perHost'), spec('perRole')];
    const hasHost = host.min !== undefined || host.max !== undefined;
    const hasRole = role.min !== undefined || role.max !== undefined;
    if (!hasHost && !hasRole) return undefined;
    return {
      ...(hasHost ? { perHost: rangeOf(host, hasRole ? 0 : 1, perHostMax) } : {}),
      ...(hasRole ? { perRole: rangeOf(role, 1, perRoleMax) } : {}),
    };
  },
};

/**
 * Fills in the defaults of an instance count range and caps both ends at `most`, so that a huge stored count cannot
 * stall the scheduler. A `max` below `min` is raised to `min`.
 */
function rangeOf(
  spec: { min: number | undefined; max: number | undefined },
  minDefault: number,
  most: number,
): Range {
  const min = Math.min(most, spec.min ?? Math.min(minDefault, spec.max ?? minDefault));
  return { min, max: Math.min(most, Math.max(min, spec.max ?? Math.max(min, 1))) };
}
