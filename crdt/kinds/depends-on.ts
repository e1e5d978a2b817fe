/** Defines a service's `dependsOn` field. */
import { listOf } from '../file/field-reader.ts';
import type { Dependency, Service } from '../objects.ts';
import { pointerOf } from '../document/leaves.ts';
import { longDependencies } from '../file/short-forms.ts';
import type { Form, PartsOf } from './field.ts';
import { isText, nameOf, oneOf } from './forms.ts';
import { findParts, fitsParts, group, printParts, storeParts } from './group.ts';

export type DependencySpec = Pick<Dependency, 'service'> & Partial<Dependency>;

const dependenciesMax = 128;

const dependency: PartsOf<Omit<Dependency, 'service'>> = {
  port: {
    about: 'A port that the other service must have.',
    example: 'sql',
    form: nameOf('port'),
    refersTo: 'none',
    privilege: 'none',
  },
  onChange: {
    about:
      'Whether to restart this service when a value that it uses from the other service changes, such as its address.',
    example: 'none',
    form: oneOf(['restart', 'none']),
    default: 'restart',
    refersTo: 'none',
    privilege: 'none',
  },
};

const dependencyInFile = group<Dependency, DependencySpec>({
  service: {
    about: 'The name of the service that this one depends on.',
    example: 'db',
    form: nameOf('service'),
    isRequired: true,
    refersTo: 'none',
    privilege: 'none',
  },
  ...dependency,
});

/** The `dependsOn` field. A dependency counts only if `true` is stored under the other service's name. */
export const dependsOn: Form<Service['dependsOn'], readonly DependencySpec[]> = {
  type: `a list of at most ${dependenciesMax} names or maps`,
  schema: {
    type: ['array', 'string'],
    items: { anyOf: [{ type: 'string' }, dependencyInFile.schema] },
  },
  parts: dependencyInFile.parts!,
  isList: true,
  leaves: '/[^/]+(/(port|onChange))?',
  read: (node, path, errors) => {
    const list = listOf(longDependencies(node), path, errors, dependenciesMax);
    const seen = new Set<string>();
    return list?.items.flatMap((item, i) => {
      const at = `${path}[${i}]`;
      const one = dependencyInFile.read(item, at, errors);
      if (one === undefined) return [];
      if (seen.has(one.service))
        errors.add(item, at, `${at}: ${one.service} is listed twice; list each service once`);
      seen.add(one.service);
      return [one];
    });
  },
  store: (leaves, at, spec) => {
    for (const one of spec) {
      leaves.set(at + pointerOf(one.service), true);
      storeParts(dependency, leaves, at + pointerOf(one.service), one);
    }
  },
  find: (leaves, at) =>
    leaves.named(at.slice(1)).flatMap((service) => {
      const own = at + pointerOf(service);
      if (leaves.flag(own) !== true) return [];
      return [{ service, ...findParts(dependency, leaves, own) } as Dependency];
    }),
  print: (all) => all.map((one) => ({ service: one.service, ...printParts(dependency, one) })),
  fits: (value) =>
    Array.isArray(value) &&
    value.every(
      (one) => isText((one as Partial<Dependency> | null)?.service) && fitsParts(dependency, one),
    ),
};
