/** Checks the permissions of sessions for documents and plans, using `authorization.ts`. */
import { hex, type Hash, type SessionId } from '../../../crdt/ids.ts';
import { openAs, type SignedBytes } from '../../../crdt/records.ts';
import type { DocName } from '../../node-api.ts';
import type { Roster } from './roster.ts';
import type { EditPosition, RequiredPermission } from './authorization.ts';

/** Whether the session may sign any new change to this document, and not only those of some projects. */
export function mayWrite(roster: Roster, session: SessionId, doc: DocName): boolean {
  const signer = roster.signer(session);
  return signer !== null && roster.authorization().mayAct(signer, permissionFor(doc, 'operator'));
}

/** Returns the projects of a document that the session is limited to, even if it has been revoked. */
export function projectsOfSession(
  roster: Roster,
  session: SessionId,
  doc: DocName,
): readonly string[] {
  const [signer, { env }] = [roster.signer(session), permissionFor(doc)];
  return signer === null || env === null
    ? []
    : roster.authorization().projectsOf(signer.operator, env);
}

/** Like `projectsOfSession`, but empty after a revocation. */
export function activeProjects(
  roster: Roster,
  session: SessionId,
  doc: DocName,
): readonly string[] {
  const projects = projectsOfSession(roster, session, doc);
  return projects.length > 0 && roster.authorization().endOf(roster.signer(session)!)
    ? []
    : projects;
}

/** Whether a host has signed the session's login for a member of a group. */
export function isSignOnSession(roster: Roster, session: SessionId): boolean {
  return roster.operatorByKey(roster.signer(session)?.operator ?? '')?.group !== undefined;
}

/** Whether the session's operator has the admin permission, even if the session has been revoked. */
export function isAdminSession(roster: Roster, session: SessionId, env: string): boolean {
  const signer = roster.signer(session);
  return (
    signer !== null && roster.authorization().hasRight(signer.operator, { right: 'admin', env })
  );
}

/** Whether an edit is authorized, or null if this host has not received a sufficient permission for its author yet. */
export function isEditAuthorized(roster: Roster, edit: EditPosition): boolean | null {
  const signer = roster.signer(edit.session);
  const authorization = roster.authorization();
  if (signer === null || !authorization.hasRight(signer.operator, permissionFor(edit.doc)))
    return null;
  return authorization.countsEdit(signer, edit);
}

/** Whether a plan is authorized, or null if this host has not received a sufficient permission for its author yet. */
export function isPlanAuthorized(
  roster: Roster,
  session: SessionId,
  env: string,
  hash: Hash,
): boolean | null {
  const signer = roster.signer(session);
  const authorization = roster.authorization();
  const need = permissionFor(`env/${env}`);
  if (signer === null || !authorization.hasRight(signer.operator, need)) return null;
  return authorization.countsRecord(signer, need, hash);
}

/**
 * Returns a predicate that matches the sessions that these records revoke, directly or through their login or operator.
 * Returns null if the records contain no such revocation.
 */
export function revokedBy(
  roster: Roster,
  records: readonly SignedBytes[],
): ((session: SessionId) => boolean) | null {
  const ended = new Set(
    records.flatMap((signed) => {
      const record = openAs('removal', signed)?.record;
      if (record?.subject !== 'session' && record?.subject !== 'operator') return [];
      return [record.login === undefined ? record.id : hex(record.login)];
    }),
  );
  if (ended.size === 0) return null;
  return (session) => {
    const signer = roster.signer(session);
    return signer !== null && [session, signer.login, signer.operator].some((id) => ended.has(id));
  };
}

function permissionFor(
  doc: DocName,
  right: 'project' | 'operator' = 'project',
): RequiredPermission {
  return doc.startsWith('env/')
    ? { right, env: doc.slice('env/'.length) }
    : { right: 'admin', env: null };
}
