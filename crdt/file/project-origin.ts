/**
 * Metadata about a Compose project that is stored with its storage. `/origin` is the host ID and directory from which
 * it was last applied, stored as one atomic list. Two directories with the same name map to the same project, so users
 * are warned before one replaces the other. `/profiles` lists the enabled profiles.
 */
import type { HostId } from '../ids.ts';
import type { LeafValue } from '../document/leaves.ts';
import type { EnvView } from '../model.ts';
import { isComposeProject } from '../projects/project.ts';

export interface ProjectOrigin {
  readonly host: HostId;
  readonly directory: string;
}

export const originPointer = '/origin';

/** Parses a project's origin. Returns null if it is unset or in a format from a later release. */
export function originOf(value: LeafValue): ProjectOrigin | null {
  const [host, directory] = Array.isArray(value) ? (value as readonly unknown[]) : [];
  return typeof host === 'string' && typeof directory === 'string'
    ? { host: host as HostId, directory }
    : null;
}

export const profilesPointer = '/profiles';

/** The `--secret` and `--plain` flags that a project remembers, as a list such as ['plain API_KEY']. */
export const secretChoicesPointer = '/secretChoices';

/** The `name` of each volume that has one in the Compose file, as a list such as ['data shared-data']. */
export const volumeNamesPointer = '/volumeNames';
export const volumeNamesLevel = 8;

/** Parses a project's profiles or choices. Returns an empty list if they are unset or in a format from a later release. */
export function namesIn(value: LeafValue): readonly string[] {
  const all: readonly unknown[] = Array.isArray(value) ? value : [];
  return all.filter((name) => typeof name === 'string');
}

/** The setting that lists the variables of a service whose values came from `.env`, `env_file` or the shell. */
export function variablesPointer(service: string): string {
  return `/changes/variables/${service}`;
}

/** Returns the names of a service's variables whose values came from `.env`, `env_file` or the shell. */
export function localVariables(view: EnvView, service: string): readonly string[] {
  const names = view.promotion?.get(variablesPointer(service));
  if (Array.isArray(names)) return names.map(String);
  // Earlier releases did not record this, so any variable of their projects may be local.
  const { source = '', env = {} } = view.services.get(service) ?? {};
  return isComposeProject(view, source) ? Object.keys(env) : [];
}
