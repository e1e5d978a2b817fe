/** Determines the host privileges that configuration objects grant, based on their field tables. */
import type { Described, Named } from '../kinds/field.ts';
import { listedIn, objectKinds, tableOf } from '../kinds/kinds.ts';
import type { ObjectKind, ObjectLists } from '../kinds/kinds.ts';
import { listed } from '../listed.ts';
import { describeGrants, newGrants, type Grant, type Rules } from './privilege.ts';

export interface FieldGrant extends Grant {
  /** The pointer of the field that grants the privilege, such as '/lease/fenceCommand'. */
  readonly pointer: string;
}

/** The privileges of each object, by the rules that were applied. */
const known = new WeakMap<object, Record<string, readonly FieldGrant[]>>();

/** Returns the privileges that an object grants. The object may be incomplete. */
export function grantsOf(
  kind: ObjectKind,
  object: object,
  rules: Rules = null,
): readonly FieldGrant[] {
  const byRules = known.get(object) ?? {};
  known.set(object, byRules);
  return (byRules[JSON.stringify(rules)] ??= grantsIn(tableOf(kind).fields, object, '', rules));
}

function grantsIn(
  parts: Described,
  owner: object,
  at: string,
  rules: Rules,
): readonly FieldGrant[] {
  return Object.entries(owner).flatMap(([key, value]: [string, unknown]) => {
    const part = Object.hasOwn(parts, key) ? parts[key] : undefined;
    if (part === undefined || part.privilege === 'none' || value === undefined) return [];
    const pointer = `${at}/${part.leaf ?? key}`;
    if (part.privilege !== 'parts')
      return part
        .privilege(value as never, owner as never, rules)
        .map((one) => ({ ...one, pointer }));
    const items = (part.form.isList === true ? value : [value]) as readonly object[];
    return items.flatMap((item) => grantsIn(part.form.parts ?? {}, item, pointer, rules));
  });
}

/** Describes an object's privileges in sentences such as 'file motd writes a system file: /etc/motd'. */
export function grantSentences(
  kind: ObjectKind,
  name: string,
  grants: readonly Grant[],
): readonly string[] {
  const subject = kind === 'service' ? name : `${kind} ${name}`;
  return describeGrants(grants).map((phrase) => `${subject} ${phrase}`);
}

/** Describes the privileges of these objects that only an admin may extend to a host, by giving it one of `roles`. */
export function privilegesOfRoles(
  roles: readonly string[],
  objects: (kind: ObjectKind) => readonly Pick<Named, 'name'>[],
): readonly string[] {
  const sentences = objectKinds.flatMap((kind) =>
    objects(kind).flatMap((one) => {
      const grants = grantsOf(kind, one).filter(
        ({ role }) => role !== undefined && roles.includes(role),
      );
      return grantSentences(kind, one.name, grants);
    }),
  );
  return [...new Set(sentences)];
}

/** Describes the privileges that objects have in `after` but in none of the `before` versions. */
export function newPrivileges(
  after: Partial<ObjectLists>,
  before: readonly Partial<ObjectLists>[],
  rules: Rules = null,
): readonly string[] {
  return objectKinds.flatMap((kind) => {
    const privileged = listedIn(after, kind).filter((one) => grantsOf(kind, one, rules).length > 0);
    if (privileged.length === 0) return [];
    const earlier = before.flatMap((lists): readonly Named[] => listedIn(lists, kind));
    const byId = Map.groupBy(earlier, ({ id }) => id);
    const added = privileged.map((object) => {
      const granted = (byId.get(object.id) ?? []).flatMap((one) => grantsOf(kind, one, rules));
      return { name: object.name, grants: newGrants(grantsOf(kind, object, rules), granted) };
    });
    return tableOf(kind).groupsPrivileges === true
      ? groupedSentences(kind, added)
      : added.flatMap(({ name, grants }) => grantSentences(kind, name, grants));
  });
}

/** Returns one sentence for each privilege, which names all objects that have it. */
function groupedSentences(
  kind: ObjectKind,
  objects: readonly { readonly name: string; readonly grants: readonly Grant[] }[],
): readonly string[] {
  const all = objects.flatMap(({ name, grants }) =>
    describeGrants(grants).map((phrase) => ({ name, phrase })),
  );
  const byPhrase = Map.groupBy(all, ({ phrase }) => phrase);
  return [...byPhrase.keys()].toSorted().map((phrase) => {
    const names = byPhrase
      .get(phrase)!
      .map(({ name }) => name)
      .toSorted();
    return `${names.length === 1 ? kind : tableOf(kind).section} ${listed(names, Infinity)} ${phrase}`;
  });
}
