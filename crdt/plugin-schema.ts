/** The hooks of a plugin's `schema.ts`, which adds kinds of objects and settings to the replicated configuration. */
import type { LeafValue } from './document/leaves.ts';
import type { Problem } from './document/problem.ts';
import type { FileErrors, FileNode } from './file/file-tree.ts';
import type { SettingPrivilege } from './privileges/privilege.ts';

/** The environment settings of all plugins, as fields of `EnvView`. A plugin adds its own with `declare module`. */
export interface PluginSettings {}

/**
 * `View`, `File` and `Existing` are the parts of `EnvView`, of a desired-state file and of its context that the plugin
 * reads. A schema spells them out itself, because the complete types are derived from the schemas.
 */
export interface PluginSchema<Kinds, View, File, Existing> {
  /** The field tables of the plugin's kinds of objects, by the name that is stored in each object. */
  readonly kinds?: Kinds;
  readonly settings?: {
    /** The feature level at which the settings were introduced; see `levels.ts`. */
    readonly level: number;
    /** Every path under which a setting is stored, and its privilege. The first path that matches applies. */
    readonly privileges: Readonly<Record<string, SettingPrivilege>>;
    /** Reads the settings, ignoring invalid values. */
    read(leaves: ReadonlyMap<string, LeafValue>): PluginSettings;
  };
  /** Finds objects that are valid by themselves but conflict with others, which concurrent changes can cause. */
  readonly problems?: (view: View) => readonly Problem[];
  /** Validates a desired-state file against itself and the existing objects. */
  readonly checkFile?: (
    file: File,
    tree: FileNode,
    errors: FileErrors,
    existing: Existing | undefined,
  ) => void;
}

export function defineSchema<Kinds = object, View = unknown, File = unknown, Existing = unknown>(
  schema: PluginSchema<Kinds, View, File, Existing>,
): PluginSchema<Kinds, View, File, Existing> {
  return schema;
}

/** The kinds of all schemas in a list. */
export type KindsOf<Schemas> = Schemas extends readonly [{ kinds?: infer Kinds }, ...infer Others]
  ? Kinds & KindsOf<Others>
  : unknown;

/** Returns the path at which a key of `env set`, such as 'logs.keep', is stored. */
export function settingPointer(key: string): string {
  return `/${key.replace('.', '/')}`;
}

/** Reads settings that are stored as text. Each parser returns null for an invalid value. */
export function parseSettings(
  leaves: ReadonlyMap<string, LeafValue>,
  parsers: Readonly<Record<string, (text: string) => PluginSettings | null>>,
): PluginSettings {
  const settings: PluginSettings = {};
  for (const [key, parse] of Object.entries(parsers)) {
    const value = leaves.get(settingPointer(key));
    if (typeof value === 'string') Object.assign(settings, parse(value));
  }
  return settings;
}
