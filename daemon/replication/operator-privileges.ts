/**
 * Finds privileges in the configuration that were not granted by an admin. Older releases let operators grant many of
 * them, and those remain in effect.
 */
import type { Container } from '../../crdt/document/document.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import type { SessionId } from '../../crdt/ids.ts';
import { objectKinds, objectsOf } from '../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../crdt/model.ts';
import { privilegesOfPuts } from '../../crdt/privileges/edits.ts';
import { grantsOf } from '../../crdt/privileges/objects.ts';
import { settingPrivilege } from '../../crdt/privileges/settings.ts';
import type { OperatorPrivilege } from '../node-api.ts';
import type { Documents } from './documents.ts';
import { isAdminSession } from './permissions.ts';
import type { Roster } from './roster.ts';

interface Parts {
  readonly roster: Roster;
  readonly documents: Documents;
}

/**
 * Caches the result, which depends only on the environment view and permissions, because findings are recomputed on
 * every change.
 */
const known = new WeakMap<EnvView, { rights: object; found: readonly OperatorPrivilege[] }>();

export function operatorPrivileges(parts: Parts, view: EnvView): readonly OperatorPrivilege[] {
  const rights = parts.roster.authorization();
  const cached = known.get(view);
  if (cached?.rights === rights) return cached.found;
  const objects = objectKinds.flatMap((kind) =>
    [...objectsOf(view, kind).values()].flatMap((one) =>
      grantsOf(kind, one).length > 0 ? [one.id] : [],
    ),
  );
  const found = [...objects, 'settings' as const].flatMap((one) => inObject(parts, view.env, one));
  known.set(view, { rights, found });
  return found;
}

/**
 * Finds the privileges in one object by treating the fields that non-admins wrote as a single edit on top of those that
 * admins wrote.
 */
function inObject(
  { roster, documents }: Parts,
  env: string,
  object: Container,
): OperatorPrivilege[] {
  const document = documents.document(`env/${env}`);
  const byAdmins = new Map(document.leaves(object));
  const puts: LeafPut[] = [];
  const operators = new Set<string>();
  for (const [pointer, value] of byAdmins) {
    const isIgnored =
      object === 'settings' ? settingPrivilege(pointer, value) === null : pointer === '/kind';
    if (isIgnored) continue;
    const [write = ''] = document.writesOf({ container: object, pointer });
    const session = write.split('@')[1] as SessionId;
    if (isAdminSession(roster, session, env)) continue;
    byAdmins.delete(pointer);
    puts.push({ object, pointer, value });
    operators.add(operatorName(roster, session));
  }
  return privilegesOfPuts(puts, {
    leaf: (_object, pointer) => byAdmins.get(pointer) ?? null,
    leaves: () => byAdmins,
    objectIds: () => [],
  }).map((text) => ({ text, operators: [...operators].toSorted() }));
}

export function operatorName(roster: Roster, session: SessionId): string {
  const key = roster.signer(session)?.operator ?? '';
  return roster.authorization().operator(key)?.name ?? 'an unknown operator';
}
