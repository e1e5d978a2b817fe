/** Rights of sessions over documents and plans, asked of `standing.ts` in terms of these. */
import { hex } from '../../crdt/ids.ts';
import type { Hash, SessionId } from '../../crdt/ids.ts';
import { openAs } from '../../crdt/records.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import type { DocName } from '../node-api.ts';
import type { Roster } from './roster.ts';
import type { EditPlace, Need } from './standing.ts';

/** May this session sign something new about this document? */
export function mayWrite(roster: Roster, session: SessionId, doc: DocName): boolean {
  const signer = roster.signer(session);
  return signer !== null && roster.standing().mayAct(signer, needFor(doc));
}

/** Whether the session's operator has the admin right. The session may have ended. */
export function isAdminSession(roster: Roster, session: SessionId, env: string): boolean {
  const signer = roster.signer(session);
  return signer !== null && roster.standing().hasRight(signer.operator, { right: 'admin', env });
}

/** Null while the right of its author may still turn up. */
export function countsEdit(roster: Roster, edit: EditPlace): boolean | null {
  const signer = roster.signer(edit.session);
  const standing = roster.standing();
  if (signer === null || !standing.hasRight(signer.operator, needFor(edit.doc))) return null;
  return standing.countsEdit(signer, edit);
}

/** Null while the right of its author may still turn up. */
export function countsPlan(
  roster: Roster,
  session: SessionId,
  env: string,
  hash: Hash,
): boolean | null {
  const signer = roster.signer(session);
  const standing = roster.standing();
  const need = needFor(`env/${env}`);
  if (signer === null || !standing.hasRight(signer.operator, need)) return null;
  return standing.countsRecord(signer, need, hash);
}

/**
 * Tells sessions whose edits may count no longer, because these records end them, their logins or their operators. Null: there
 * are none.
 */
export function endedBy(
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

/** The right that an edit of this document needs. */
function needFor(doc: DocName): Need {
  return doc.startsWith('env/')
    ? { right: 'operator', env: doc.slice('env/'.length) }
    : { right: 'admin', env: null };
}
