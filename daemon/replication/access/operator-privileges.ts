/**
 * Finds settings that give root-level access to hosts and were not made by an admin. Older releases allowed other
 * operators to make many such settings, and those remain in effect.
 */
import type { Container } from '../../../crdt/document/document.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { SessionId } from '../../../crdt/ids.ts';
import { objectKinds, objectsOf } from '../../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { privilegesOfPuts } from '../../../crdt/privileges/edits.ts';
import { grantsOf } from '../../../crdt/privileges/objects.ts';
import { settingPrivilege } from '../../../crdt/privileges/settings.ts';
import type { OperatorPrivilege } from '../../node-api.ts';
import type { Documents } from '../documents.ts';
import { isAdminSession } from './permissions.ts';
import type { Roster } from './roster.ts';
import type { LeafSource } from '../../../crdt/document/leaf-source.ts';
import { rulesIn } from '../../../crdt/privileges/host-paths.ts';

interface Parts {
  readonly roster: Roster;
  readonly documents: Documents;
}

/**
 * A cache of the privileged settings found in each version of the configuration, because they are queried on every
 * state change. An entry is valid as long as the operators' permissions are unchanged.
 */
const known = new WeakMap<EnvView, { rights: object; found: readonly OperatorPrivilege[] }>();

export function operatorPrivileges(parts: Parts, view: EnvView): readonly OperatorPrivilege[] {
  const rights = parts.roster.authorization();
  const cached = known.get(view);
  if (cached?.rights === rights) return cached.found;
  const rules = rulesIn(parts.documents.document(`env/${view.env}`));
  const objects = objectKinds.flatMap((kind) =>
    [...objectsOf(view, kind).values()].flatMap((one) =>
      grantsOf(kind, one, rules).length > 0 ? [one.id] : [],
    ),
  );
  const found = [...objects, 'settings' as const].flatMap((one) => inObject(parts, view.env, one));
  known.set(view, { rights, found });
  return found;
}

/**
 * Finds the privileged settings that non-admins added to one object. The fields written by non-admins are checked as if
 * they were a single edit on top of the fields written by admins.
 */
function inObject(
  { roster, documents }: Parts,
  env: string,
  object: Container,
): OperatorPrivilege[] {
  const document = documents.document(`env/${env}`);
  const rules = rulesIn(document);
  const byAdmins = new Map(document.leaves(object));
  const puts: LeafPut[] = [];
  const operators = new Set<string>();
  for (const [pointer, value] of byAdmins) {
    const isIgnored =
      object === 'settings'
        ? settingPrivilege(pointer, value, rules) === null
        : pointer === '/kind';
    if (isIgnored) continue;
    const [write = ''] = document.writesOf({ container: object, pointer });
    const session = write.split('@')[1] as SessionId;
    if (isAdminSession(roster, session, env)) continue;
    byAdmins.delete(pointer);
    puts.push({ object, pointer, value });
    operators.add(operatorName(roster, session));
  }
  const before: LeafSource = {
    leaf: (_object, pointer) => byAdmins.get(pointer) ?? null,
    leaves: () => byAdmins,
    objectIds: () => [],
  };
  return privilegesOfPuts(puts, before, rules).map((text) => ({
    text,
    operators: [...operators].toSorted(),
  }));
}

export function operatorName(roster: Roster, session: SessionId): string {
  const key = roster.signer(session)?.operator ?? '';
  return roster.authorization().operator(key)?.name ?? 'an unknown operator';
}
