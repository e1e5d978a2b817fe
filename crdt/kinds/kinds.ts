/** Registers the kinds of objects that files can define. A plugin adds its own kinds in its `schema.ts`. */
import type { AnyKind, Kind } from './field.ts';
import { fileKind } from './file.ts';
import { roleKind, type RoleSpec } from './role.ts';
import { serviceKind, type ServiceSpec } from './service.ts';
import { storageKind, type StorageSpec } from './storage.ts';
import { valueKind } from './value.ts';
import { pluginSchemas } from '../../plugins/generated/schema.ts';
import type { KindsOf, PluginField } from '../plugin-schema.ts';
import { secretKind } from './secret.ts';
import type { Role, Service, Storage } from '../objects.ts';

/** The kinds of configuration objects, keyed by the value of each object's stored `/kind` field. */
export const kinds = {
  role: withPluginFields('role', roleKind) as Kind<Role, RoleSpec, 'roles'>,
  service: withPluginFields('service', serviceKind) as Kind<Service, ServiceSpec, 'services'>,
  storage: withPluginFields('storage', storageKind) as Kind<Storage, StorageSpec, 'storage'>,
  ...(Object.assign({}, ...pluginSchemas.map((one) => one.kinds)) as KindsOf<typeof pluginSchemas>),
  value: valueKind,
  file: fileKind,
  secret: secretKind,
} as const;

type Kinds = typeof kinds;
export type ObjectKind = keyof Kinds;
export type ObjectOf<K extends ObjectKind> =
  Kinds[K] extends Kind<infer Value, infer _Said, infer _Section> ? Value : never;
export type SpecOf<K extends ObjectKind> =
  Kinds[K] extends Kind<infer _Value, infer Spec, infer _Section> ? Spec : never;
export type ConfigObject = ObjectOf<ObjectKind>;

export type ObjectMaps = {
  readonly [K in ObjectKind as Kinds[K]['section']]: ReadonlyMap<string, ObjectOf<K>>;
};

/** The kinds from the first release, whose lists are present even when empty. */
const firstKinds = ['role', 'service'] as const satisfies readonly ObjectKind[];
type FirstSections = Kinds[(typeof firstKinds)[number]]['section'];
type Lists<All> = Pick<All, FirstSections & keyof All> & Partial<Omit<All, FirstSections>>;

export type ObjectLists = Lists<{
  readonly [K in ObjectKind as Kinds[K]['section']]: readonly ObjectOf<K>[];
}>;

export type SpecLists = Lists<{
  readonly [K in ObjectKind as Kinds[K]['section']]: readonly SpecOf<K>[];
}>;

export const objectKinds = Object.keys(kinds) as readonly ObjectKind[];

type ExtensibleKind = 'role' | 'service' | 'storage';

function pluginFields(kind: ExtensibleKind): readonly (readonly [string, PluginField])[] {
  return pluginSchemas.flatMap(({ fields }) => Object.entries<PluginField>(fields?.[kind] ?? {}));
}

export function pluginFieldNames(kind: ExtensibleKind): readonly string[] {
  return pluginFields(kind).map(([key, { inFile = key }]) => inFile);
}

function withPluginFields(kind: ExtensibleKind, table: AnyKind): AnyKind {
  const fields = Object.entries(table.fields);
  const reserved = ['id', 'kind', 'name', 'source', 'needs', 'deleted'];
  for (const [key, field] of pluginFields(kind)) {
    const used = fields.flatMap(([name, { inFile, leaf }]) => [name, inFile, leaf]);
    const taken = new Set([...reserved, ...Object.keys(table.notes ?? {}), ...used]);
    if (taken.has(key) || taken.has(field.inFile ?? key))
      throw new Error(`a plugin adds the ${kind} field '${key}', but its name is already in use`);
    const at = fields.findIndex(([name]) => name === field.before);
    const added = { ...field, change: 'nothing', hasOwnEffect: true } as const;
    fields.splice(at < 0 ? fields.length : at, 0, [key, added]);
  }
  return { ...table, fields: Object.fromEntries(fields) };
}

/** Whether an object sets a field on which hosts act even while no service uses the object. */
export function hasOwnEffect(kind: ObjectKind, object: object): boolean {
  const { fields } = tableOf(kind);
  return Object.entries(object).some(
    ([key, one]) => one !== undefined && fields[key]?.hasOwnEffect,
  );
}

/** Returns a kind's field table without its specific types, for generic code. */
export function tableOf(kind: ObjectKind): AnyKind {
  return kinds[kind];
}

export function sectionInFile(kind: ObjectKind): string {
  const { inFile, section } = tableOf(kind);
  return inFile ?? section;
}

export function objectsOf<K extends ObjectKind>(
  view: ObjectMaps,
  kind: K,
): ReadonlyMap<string, ObjectOf<K>> {
  const maps: Readonly<Record<string, unknown>> = view;
  return maps[kinds[kind].section] as ReadonlyMap<string, ObjectOf<K>>;
}

export function listedIn<K extends ObjectKind>(
  lists: Partial<ObjectLists>,
  kind: K,
): readonly ObjectOf<K>[] {
  const all: Readonly<Record<string, unknown>> = lists;
  return (all[kinds[kind].section] ?? []) as readonly ObjectOf<K>[];
}

export function specsIn<K extends ObjectKind>(lists: SpecLists, kind: K): readonly SpecOf<K>[] {
  const all: Readonly<Record<string, unknown>> = lists;
  return (all[kinds[kind].section] ?? []) as readonly SpecOf<K>[];
}

/**
 * Builds the object lists for all kinds. Empty lists of newer kinds are omitted, so that data from before those kinds
 * existed keeps its hash.
 */
export function listsOf(listOf: (kind: ObjectKind) => readonly unknown[]): object {
  const lists = objectKinds.map((kind) => [kind, listOf(kind)] as const);
  return Object.fromEntries(
    lists.flatMap(([kind, list]) =>
      list.length > 0 || isAlwaysListed(kind) ? [[kinds[kind].section, list]] : [],
    ),
  );
}

export function isAlwaysListed(kind: ObjectKind): boolean {
  return firstKinds.some((one) => one === kind);
}
