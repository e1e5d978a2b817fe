/** Resolves the names that a template uses against the existing values and services. */
import { nearest } from '../file/file-tree.ts';
import type { Secret } from './secrets.ts';

/** The static part of a name in a template: ['config', 'shop'] for `config.shop[key]`. */
export interface TemplateName {
  readonly parts: readonly string[];
  /** The line in the template, starting at 1. */
  readonly line: number;
}

export type TemplateNames =
  | { readonly names: readonly TemplateName[] }
  | { readonly fault: string };

export interface Known {
  /** The configuration values, including the secrets that templates may use as such. */
  readonly values: readonly string[];
  readonly secrets: readonly string[];
  /** The port names of each service. */
  readonly services: ReadonlyMap<string, readonly string[]>;
}

export function knownNames(
  values: Iterable<string>,
  secrets: Iterable<Pick<Secret, 'name' | 'isConfig'>>,
): Pick<Known, 'values' | 'secrets'> {
  const all = [...secrets];
  const asValues = all.flatMap(({ name, isConfig }) => (isConfig === true ? name : []));
  return { values: [...new Set([...values, ...asValues])], secrets: all.map(({ name }) => name) };
}

export type ResolvedName =
  | {
      readonly values: readonly string[];
      readonly services: readonly string[];
      readonly secrets?: readonly string[];
    }
  | { readonly fault: string };

export function firstUses(names: readonly TemplateName[]): readonly TemplateName[] {
  const groups = Map.groupBy(names, ({ parts }) => parts.join('.'));
  return [...groups.values()].flatMap((uses) => uses.slice(0, 1));
}

export function resolveName(parts: readonly string[], known: Known): ResolvedName {
  const [root = '', ...rest] = parts;
  if (root === 'config') return resolveValues(rest, known.values);
  if (root === 'secret') return resolveSecret(rest.join('.'), known.secrets);
  if (root === 'services') return resolveServices(rest, known.services);
  if (root === 'roles' && rest[1] === 'hosts') return { values: [], services: [] };
  if (root === 'host' && [undefined, 'name', 'meta'].includes(rest[0]))
    return { values: [], services: [] };
  if (root === 'host') return { fault: 'the fields of the host are name and meta.KEY' };
  return {
    fault: `${root.slice(0, 60)} is unknown: use config, services or host. If the braces are meant for another program, use content instead of template`,
  };
}

/**
 * Finds the configuration values that a name in a template refers to. A prefix such as `shop` refers to all values
 * below it, such as `shop.currency`.
 */
function resolveValues(parts: readonly string[], names: readonly string[]): ResolvedName {
  const name = parts.join('.');
  const values = names.filter(
    (one) => name === '' || one === name || one.startsWith(`${name}.`) || name === `${one}.size`,
  );
  if (values.length > 0 || name === '') return { values, services: [] };
  return { fault: undeclaredValueMessage(name, names) };
}

export function undeclaredValueMessage(name: string, names: Iterable<string>): string {
  const near = nearest(name, names);
  const todo = near === null ? 'declare it under config' : `did you mean ${near}?`;
  return `there is no value named ${name.slice(0, 128)}; ${todo}`;
}

function resolveSecret(name: string, names: readonly string[]): ResolvedName {
  if (names.includes(name)) return { values: [], services: [], secrets: [name] };
  return { fault: undeclaredSecretMessage(name, names) };
}

export function undeclaredSecretMessage(name: string, names: Iterable<string>): string {
  const near = nearest(name, names);
  const todo =
    near === null
      ? 'declare it under secrets, or create it with `trellis secret put`'
      : `did you mean ${near}?`;
  return `there is no secret named ${name.slice(0, 200)}; ${todo}`;
}

function resolveServices(
  [name, field, port]: readonly string[],
  all: Known['services'],
): ResolvedName {
  if (name === undefined) return { values: [], services: [...all.keys()] };
  const ports = all.get(name);
  if (ports === undefined) return { fault: `there is no service named ${name.slice(0, 63)}` };
  if (![undefined, 'host', 'address', 'ports', 'instances'].includes(field))
    return { fault: 'the fields of a service are host, ports.PORT and address' };
  if (field !== 'ports' || port === undefined || ports.includes(port))
    return { values: [], services: [name] };
  const has = ports.length === 0 ? 'it has none' : `it has ${ports.join(', ')}`;
  return { fault: `service ${name} has no port named ${port.slice(0, 63)}; ${has}` };
}
