/**
 * The table of optional container settings. It drives file parsing, storage, export, validation of data from peers,
 * change descriptions and the file format reference. Adding a setting takes one entry in a table under `settings/` and
 * one in `plugins/docker/containers/settings.ts`.
 *
 * Settings have no defaults here: an omitted setting leaves the container's behavior unchanged. In the replicated
 * configuration, a list is stored as one value and a map as one value per key.
 */
import { hostSettings } from './settings/host.ts';
import { limitSettings } from './settings/limits.ts';
import { networkSettings } from './settings/network.ts';
import { processSettings } from './settings/process.ts';
import type { SettingValues } from './settings/setting.ts';

/** All container settings, in the order in which files and API responses list them. */
export const containerSettings = {
  ...processSettings,
  ...hostSettings,
  ...networkSettings,
  ...limitSettings,
} as const;

type Table = typeof containerSettings;
export type SettingName = keyof Table;
export type ContainerSettings = { readonly [K in SettingName]?: SettingValues[Table[K]['as']] };

export const settingNames = Object.keys(containerSettings) as readonly SettingName[];

export function settingsOf(from: ContainerSettings): ContainerSettings {
  return Object.fromEntries(
    settingNames.flatMap((name) => (from[name] === undefined ? [] : [[name, from[name]]])),
  );
}
