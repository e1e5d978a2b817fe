/** Determines which root-level access to hosts a configuration change would newly grant. */
import { Reading } from '../document/leaf-reading.ts';
import type { LeafSource } from '../document/leaf-source.ts';
import { segmentsOf, withPuts, type LeafMap, type LeafPut } from '../document/leaves.ts';
import type { ConfigFile } from '../files/model.ts';
import type { ObjectId } from '../ids.ts';
import type { Described } from '../kinds/field.ts';
import { findParts } from '../kinds/group.ts';
import { listedIn, objectKinds, tableOf } from '../kinds/kinds.ts';
import type { ObjectKind, ObjectLists } from '../kinds/kinds.ts';
import { nestedPaths, pathLeaves } from './nested-mounts.ts';
import { grantSentences, grantsOf, privilegesOfRoles } from './objects.ts';
import { newGrants, type Grant, type Rules } from './privilege.ts';
import { settingPrivilege, settingsOfRoles } from './settings.ts';
import { levelOf, levelPointer, permissionsLevel } from '../levels.ts';

export interface Draft {
  readonly kind: ObjectKind;
  readonly name: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/**
 * Describes each privilege that a configuration change grants or removes. An empty list means that a
 * non-admin operator may make the change. `active` has the objects of the active plan, which hosts use even after
 * they were removed from the document.
 */
export function privilegesOfPuts(
  puts: readonly LeafPut[],
  document: LeafSource,
  rules: Rules,
  active: Partial<ObjectLists> = {},
): readonly string[] {
  const changes = puts.filter(
    ({ object, pointer, value }) =>
      object !== 'settings' || document.leaf(object, pointer) !== value,
  );
  const sentences: string[] = [];
  const inputs: TemplateInput[] = [];
  const withOtherPaths = new Map<ObjectId, LeafMap>();
  for (const [object, own] of Map.groupBy(changes, (put) => put.object)) {
    if (object === 'names') continue;
    if (object === 'settings') {
      sentences.push(
        ...own.flatMap(({ pointer, value }) => settingPrivilege(pointer, value, rules) ?? []),
      );
      inputs.push(...own.flatMap(metadataOf));
      continue;
    }
    const stored = document.leaves(object);
    const before = draftOf(stored);
    const leaves = withPuts(stored, own);
    if (own.some(({ pointer }) => pathLeaves.has(segmentsOf(pointer)[0] ?? '')))
      withOtherPaths.set(object, leaves);
    const after = draftOf(leaves);
    inputs.push(...changedValues(before, after));
    sentences.push(...changedPrivileges(before, after, rules));
  }
  return [
    ...sentences,
    ...systemFilesUsing(inputs, document, rules),
    ...newlyNested(withOtherPaths, document),
    ...throughNewRoles(changes, document, rules, active),
  ];
}

function changedPrivileges(
  before: Draft | null,
  after: Draft | null,
  rules: Rules,
): readonly string[] {
  const [was, is] = [grantsOfDraft(before, rules), grantsOfDraft(after, rules)];
  const gained = newGrants(is, was);
  if (after !== null && gained.length > 0) return grantSentences(after.kind, after.name, gained);
  if (rules === null || before === null || tableOf(before.kind).isRemovalHarmless) return [];
  const lost = newGrants(was, is).filter(({ isRemovalHarmless }) => !isRemovalHarmless);
  return grantSentences(before.kind, before.name, lost).map(
    (text) => `${text}, which this removes`,
  );
}

function throughNewRoles(
  changes: readonly LeafPut[],
  document: LeafSource,
  rules: Rules,
  active: Partial<ObjectLists>,
): readonly string[] {
  const roles = changes.flatMap(({ object, pointer, value }) => {
    const [group, , field, role = ''] = segmentsOf(pointer);
    if (object !== 'settings' || group !== 'hosts' || field !== 'roles') return [];
    // Deleting `false` restores a role that the host got from its invitation.
    return value === true || document.leaf(object, pointer) === false ? role : [];
  });
  if (roles.length === 0) return [];
  const drafts = [...document.objectIds()].flatMap((id) => draftOf(document.leaves(id)) ?? []);
  const ofObjects = privilegesOfRoles(roles, (kind) => [
    ...drafts.flatMap((one) => (one.kind === kind ? [{ ...one.fields, name: one.name }] : [])),
    ...listedIn(active, kind),
  ]);
  return rules === null ? ofObjects : [...ofObjects, ...settingsOfRoles(roles, document)];
}

function newlyNested(
  edited: ReadonlyMap<ObjectId, LeafMap>,
  document: LeafSource,
): readonly string[] {
  if (edited.size === 0) return [];
  const objects = new Map([...document.objectIds()].map((id) => [id, document.leaves(id)]));
  const allowsAnonymous = levelOf(document.leaf('settings', levelPointer)) >= permissionsLevel;
  const after = nestedPaths([...new Map([...objects, ...edited]).values()], allowsAnonymous);
  if (after.size === 0) return [];
  const before = nestedPaths([...objects.values()], allowsAnonymous);
  return [...after].flatMap(([key, sentence]) => (before.has(key) ? [] : sentence));
}

/** Reads an object's fields even if it is incomplete or invalid, because a later edit could complete it. */
export function draftOf(leaves: LeafMap): Draft | null {
  const kind = objectKinds.find((one) => one === leaves.get('/kind'));
  if (kind === undefined || leaves.get('/deleted') === true) return null;
  const name = String(leaves.get('/name') ?? 'an unnamed object');
  // A privilege can depend on the name, as that of an account does, or on the source file.
  const fields = {
    ...findParts(tableOf(kind).fields, new Reading(leaves), ''),
    name,
    source: leaves.get('/source'),
  };
  return { kind, name, fields };
}

/** With `rules`, a value that an admin granted in one field is a new privilege in another. */
function grantsOfDraft(draft: Draft | null, rules: Rules): readonly Grant[] {
  const grants = draft === null ? [] : grantsOf(draft.kind, draft.fields, rules);
  return rules === null
    ? grants
    : grants.map((one) => ({ ...one, detail: `${one.pointer} ${one.detail}` }));
}

/** A variable that templates can read, such as `config.shop` or `meta.rack`. */
interface TemplateInput {
  readonly group: 'config' | 'secret' | 'meta';
  readonly name: string;
}

function metadataOf({ pointer }: LeafPut): TemplateInput[] {
  const [group, , field, name = ''] = segmentsOf(pointer);
  return group === 'hosts' && field === 'meta' ? [{ group: 'meta', name }] : [];
}

function changedValues(before: Draft | null, after: Draft | null): TemplateInput[] {
  const effective = (draft: Draft | null): string => {
    const { own, default: text, version, isPerHost, isConfig } = draft?.fields ?? {};
    return JSON.stringify([draft?.kind, draft?.name, own ?? text, version, isPerHost, isConfig]);
  };
  if (effective(before) === effective(after)) return [];
  return [before, after].flatMap((one): TemplateInput[] => {
    if (one?.kind !== 'value' && one?.kind !== 'secret') return [];
    const { kind, name, fields } = one;
    const config = { group: 'config', name } as const;
    if (kind === 'value') return [config];
    return [{ group: 'secret', name }, ...(fields['isConfig'] === true ? [config] : [])];
  });
}

/** Reports system files whose templates use the changed variables, since changing a variable rewrites the file. */
function systemFilesUsing(
  inputs: readonly TemplateInput[],
  document: LeafSource,
  rules: Rules,
): readonly string[] {
  if (inputs.length === 0) return [];
  return [...document.objectIds()].flatMap((id) => {
    const file = document.leaf(id, '/kind') === 'file' ? draftOf(document.leaves(id)) : null;
    if (file === null || grantsOfDraft(file, rules).length === 0) return [];
    const { template, variants = [], path } = file.fields as Partial<ConfigFile>;
    const text = [template, ...variants.map((one) => one.template)].join('\n');
    const used = inputs.find((input) => mayRead(text, input));
    return used === undefined
      ? []
      : [`${used.name} is written into the system file ${path} by file ${file.name}`];
  });
}

/** Whether a template might read a variable, including through its whole group, as in a loop or with brackets. */
function mayRead(template: string, { group, name }: TemplateInput): boolean {
  const code = template.match(/\{[{%][^]*?(?:[}%]\}|$)/g)?.join(' ') ?? '';
  return [...code.matchAll(new RegExp(`\\b${group}\\b((?:\\.[\\w-]+)*)`, 'g'))].some(
    ([, path = '']) => `${path}.`.startsWith(`.${name}.`) || `.${name}.`.startsWith(`${path}.`),
  );
}

function mayGrant(parts: Described): boolean {
  return Object.values(parts).some(({ privilege, form }) =>
    privilege === 'parts' ? mayGrant(form.parts ?? {}) : privilege !== 'none',
  );
}

/**
 * The stored fields that can affect root-level access to hosts. Every field of a configuration file, value or secret counts,
 * because it may end up in a system file.
 */
const relevantLeaves: ReadonlySet<string> = new Set([
  'source',
  ...pathLeaves,
  ...objectKinds.flatMap((kind) =>
    Object.entries(tableOf(kind).fields)
      .filter(
        ([key, field]) => ['file', 'value', 'secret'].includes(kind) || mayGrant({ [key]: field }),
      )
      .map(([key, { leaf = key }]) => leaf),
  ),
]);

/**
 * Whether writing a field could grant root-level access to a host, judged quickly from its path alone. If false, the
 * full check can be skipped.
 */
export function mayGrantPrivilege(pointer: string): boolean {
  const [first = '', , third] = segmentsOf(pointer);
  return (
    relevantLeaves.has(first) ||
    third === 'meta' ||
    third === 'roles' ||
    settingPrivilege(pointer, true, { allowedPaths: [] }) !== null
  );
}
