/** The hooks of a plugin's `schema.ts`, which adds kinds of objects, fields and settings to the replicated configuration. */
import type { LeafValue } from './document/leaves.ts';
import type { Problem } from './document/problem.ts';
import type { FileErrors, FileNode } from './file/file-tree.ts';
import type { SettingPrivilege } from './privileges/privilege.ts';
import type { Field } from './kinds/field.ts';

/** The environment settings of all plugins, as fields of `EnvView`. A plugin adds its own with `declare module`. */
export interface PluginSettings {}

/** The fields that plugins add to the kinds of the core. A plugin adds its own with `declare module`. */
export interface ServiceFields {}
export interface RoleFields {}
export interface StorageFields {}

/**
 * An added field is optional and has no default, so objects without it stay as they are. Changing it never recreates a
 * container.
 */
export interface PluginField<Value = unknown> extends Pick<
  Field<Value>,
  'title' | 'about' | 'form' | 'promotion' | 'privilege' | 'refersTo' | 'isFreeText'
> {
  readonly example: string;
  /** The feature level of the first release with the field; see `levels.ts`. */
  readonly level: number;
  /** The field's name in files, if it differs from its key. */
  readonly inFile?: string;
  /** The field before which this one is stored and exported. By default it comes last. */
  readonly before?: string;
}

type Declared<Added> = { readonly [Key in keyof Added]?: PluginField<NonNullable<Added[Key]>> };

/**
 * `View`, `File` and `Existing` are the parts of `EnvView`, of a desired-state file and of its context that the plugin
 * reads. A schema spells them out itself, because the complete types are derived from the schemas.
 */
export interface PluginSchema<Kinds, View, File, Existing> {
  /** The field tables of the plugin's kinds of objects, by the name that is stored in each object. */
  readonly kinds?: Kinds;
  /** Fields for the kinds of the core. A Compose file sets those of services and storage under `x-trellis`. */
  readonly fields?: {
    readonly service?: Declared<ServiceFields>;
    readonly role?: Declared<RoleFields>;
    readonly storage?: Declared<StorageFields>;
  };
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
