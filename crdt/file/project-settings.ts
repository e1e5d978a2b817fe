/** The settings of a Compose project. The cluster stores them apart from the project's files, so they survive every deployment. */
import { pointerOf, segmentsOf } from '../document/leaves.ts';
import type { LeafMap, LeafPut, LeafValue } from '../document/leaves.ts';

/** Hosts of earlier releases would deploy without the settings. */
export const projectSettingsLevel = 9;

export interface ProjectSettings {
  /** The variables that take the place of `.env`. True stands for the secret PROJECT.NAME. */
  readonly variables: ReadonlyMap<string, string | true>;
  /** Entries that replace those in a service's `env`, by service and name. False removes the entry. */
  readonly overrides: ReadonlyMap<string, ReadonlyMap<string, string | false>>;
  /** Whether the backup schedule of the project's storage is a setting, and not part of its files. */
  readonly hasBackup: boolean;
  /** The variables that the last deployment took from an `env_file`, as 'SERVICE NAME PATH'. Null if unknown. */
  readonly fromEnvFiles: readonly string[] | null;
  /** Whether the project is from before feature level 10, and its owner has not confirmed its isolation. */
  readonly awaitsIsolation: boolean;
}

declare module '../plugin-schema.ts' {
  interface PluginSettings {
    readonly projectSettings?: ReadonlyMap<string, ProjectSettings>;
  }
}

type SettingPath =
  | readonly ['variables', name: string]
  | readonly ['overrides', service: string, name: string]
  | readonly ['backup' | 'fromEnvFiles' | 'awaitsIsolation'];

export function projectSettingPut(project: string, path: SettingPath, value: LeafValue): LeafPut {
  return { object: 'settings', pointer: pointerOf('deployments', project, ...path), value };
}

/** Whether reverting a write would isolate a project without the preview of `project isolate`. */
export function postponesIsolation(pointer: string, value: LeafValue): boolean {
  const [section, , key] = segmentsOf(pointer);
  return section === 'deployments' && key === 'awaitsIsolation' && value === true;
}

function noSettings() {
  return {
    variables: new Map<string, string | true>(),
    overrides: new Map<string, Map<string, string | false>>(),
    hasBackup: false,
    awaitsIsolation: false,
    fromEnvFiles: null as readonly string[] | null,
  };
}

export function settingsOf(
  view: { readonly projectSettings?: ReadonlyMap<string, ProjectSettings> },
  project: string,
): ProjectSettings {
  return view.projectSettings?.get(project) ?? noSettings();
}

export function readProjectSettings(leaves: LeafMap): ReadonlyMap<string, ProjectSettings> {
  const all = new Map<string, ReturnType<typeof noSettings>>();
  for (const [pointer, value] of leaves) {
    if (value === null || !pointer.startsWith('/deployments/')) continue;
    const [, project = '', group, key = '', name = ''] = segmentsOf(pointer);
    const own = all.get(project) ?? noSettings();
    if (group === 'variables' && (typeof value === 'string' || value === true))
      own.variables.set(key, value);
    else if (group === 'overrides' && (typeof value === 'string' || value === false))
      own.overrides.set(key, (own.overrides.get(key) ?? new Map()).set(name, value));
    else if (group === 'backup') own.hasBackup = value === true;
    else if (group === 'awaitsIsolation') own.awaitsIsolation = value === true;
    else if (group === 'fromEnvFiles' && Array.isArray(value)) own.fromEnvFiles = value.map(String);
    else continue;
    all.set(project, own);
  }
  return all;
}
