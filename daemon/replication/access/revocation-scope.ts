/**
 * Builds the list of records that stay valid when a session, login or operator is revoked (the revocation's `knew`
 * field). It contains everything that this host has received from that signer.
 */
import type { SessionId } from '../../../crdt/ids.ts';
import type { RemovalRecord } from '../../../crdt/records.ts';
import type { Documents } from '../documents.ts';
import type { Plans } from '../plans/plans.ts';
import type { Roster } from './roster.ts';
import { packHashes } from './authorization.ts';

export interface Planes {
  readonly roster: Roster;
  readonly documents: Pick<Documents, 'names' | 'chainHeads'>;
  readonly plans: Pick<Plans, 'signedBy'>;
}

/** Identifies what is being revoked. Exactly one of the fields is set. */
export type RevocationSubject = { readonly [Kind in RemovalRecord['subject'] | 'login']?: string };

const signerFields = ['session', 'login', 'operator'] as const;

export function knownOf(
  planes: Planes,
  ended: RevocationSubject,
): NonNullable<RemovalRecord['knew']> {
  const { roster, documents, plans } = planes;
  const isTheirs = (session: string): boolean => {
    const signer = roster.signer(session as SessionId);
    return signer !== null && signerFields.some((field) => signer[field] === ended[field]);
  };
  // When an operator is revoked, the edits that an earlier revocation of a login already lists can be left out.
  const isAlreadyListed = (session: string): boolean => {
    const login = roster.signer(session as SessionId)?.login;
    if (ended.operator === undefined || login === undefined) return false;
    return roster.authorization().isLoginOver(login);
  };
  const signed = roster.signed(
    isTheirs,
    (host, invite) => invite === ended.invite || host === ended.member,
  );
  // If two operators removed each other, leave those removals out of the list of records that stay valid. The new
  // revocation then invalidates the removal that its subject signed, which resolves the dispute.
  const disputed = roster.authorization().disputed();
  const records = signed.filter((hash) => !disputed.has(hash));
  const edits: NonNullable<RemovalRecord['knew']>['edits'] = {};
  for (const doc of documents.names()) {
    const chains = Object.entries(documents.chainHeads(doc)).filter(
      ([session]) => isTheirs(session) && !isAlreadyListed(session),
    );
    if (chains.length > 0)
      edits[doc] = Object.fromEntries(
        chains.map(([session, [seq, hash]]) => [session, [seq, hash]]),
      );
  }
  return { records: packHashes([...records, ...plans.signedBy(isTheirs)]), edits };
}
