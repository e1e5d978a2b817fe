/** Types with which a field declares the resources that its value refers to. `project-scope.ts` decides who may use each. */
import { secretsInTexts, serviceReferencesOf, valuesIn } from '../file/templates.ts';

export type ResourceKind =
  | 'certificate'
  | 'configuration value'
  /** A service that is only addressed or waited for. */
  | 'dependency'
  | 'domain'
  | 'file'
  | 'host path'
  | 'image'
  | 'image ID'
  /** A service that is expected to finish, which changes how that service is run. */
  | 'job'
  | 'network'
  | 'port'
  | 'repository'
  | 'role'
  | 'secret'
  | 'secret name'
  /** A service whose namespaces are joined, or that gets a site's requests. */
  | 'service'
  | 'service name'
  | 'storage'
  | 'storage driver'
  | 'storage path'
  | 'uploaded file';

export type Reference = readonly [kind: ResourceKind, name: string];

/**
 * Declares what a field refers to: 'none', 'parts' if its nested fields declare their own, or a function that covers the
 * nested fields too. The function gets each stored string by itself, because concurrent edits can combine values that
 * are incomplete or invalid alone. `key` is the string's key if the field is a map.
 */
export type RefersTo = 'none' | 'parts' | ((text: string, key: string) => readonly Reference[]);

/** Returns a reference for each name that is set. */
export function references(
  kind: ResourceKind,
  ...names: readonly (string | null | undefined)[]
): readonly Reference[] {
  return names.flatMap((name) => (name == null ? [] : [[kind, name] as const]));
}

/** Declares that a field's value is the name of a resource. */
export function named(kind: ResourceKind): (text: string) => readonly Reference[] {
  return (text) => references(kind, text);
}

/** Declares that a map's keys are the names of resources. */
export function keyedBy(kind: ResourceKind): RefersTo {
  return (_, key) => references(kind, key);
}

export function imageReferences(image: string): readonly Reference[] {
  return references(/^(sha256:)?[0-9a-f]+$/.test(image) ? 'image ID' : 'image', image);
}

export function templateReferences(text: string): readonly Reference[] {
  return [
    ...references('secret', ...secretsInTexts([text])),
    ...references('configuration value', ...valuesIn([text])),
    ...references('dependency', ...serviceReferencesOf([text]).map(({ service }) => service)),
  ];
}
