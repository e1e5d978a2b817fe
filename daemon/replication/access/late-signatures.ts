/**
 * Raises alerts about records that were signed after their login was revoked, which means that someone still has its
 * keys. Such records are ignored.
 */
import type { SessionId } from '../../../crdt/ids.ts';
import { open, type AnyRecord, type SignedBytes } from '../../../crdt/records.ts';
import type { Roster } from './roster.ts';
import type { EditPosition } from './authorization.ts';
import type { ReplicaOptions } from '../replica-options.ts';

export class LateSignatures {
  readonly #roster: Roster;
  readonly #options: Pick<ReplicaOptions, 'onEvent'>;
  /** The combinations of session and record kind that have already been reported. */
  readonly #reported = new Set<string>();
  /**
   * Whether alerts are suppressed. Set while loading records from disk, because those were already reported when they
   * first arrived.
   */
  isSilent = false;

  constructor(roster: Roster, options: Pick<ReplicaOptions, 'onEvent'>) {
    this.#roster = roster;
    this.#options = options;
  }

  /** Raises one alert per session for edits that were signed after revocation. */
  ofEdits(edits: readonly EditPosition[]): void {
    for (const [session, { length }] of Map.groupBy(edits, (edit) => edit.session)) {
      const what = length === 1 ? 'a configuration change' : `${length} configuration changes`;
      this.#report(session, what);
    }
  }

  ofRecords(records: readonly SignedBytes[]): void {
    const roster = this.#roster;
    for (const signed of records) {
      const opened = open(signed);
      const made = opened === null ? null : signedBySession(opened.record);
      const signer = made === null ? null : roster.signer(made.session as SessionId);
      if (opened === null || made === null || signer === null) continue;
      if (roster.authorization().isLate(signer, roster.hashOf(opened.payload)))
        this.#report(signer.session, made.what);
    }
  }

  /**
   * Reports a command or plan that was signed after revocation. These can arrive repeatedly, so each kind is reported
   * once per session.
   */
  ofOther(session: SessionId, what: string): void {
    const id = `${session} ${what}`;
    if (this.#reported.has(id)) return;
    this.#reported.add(id);
    this.#report(session, what);
  }

  #report(session: SessionId, what: string): void {
    if (this.isSilent) return;
    const roster = this.#roster;
    const entry = roster.anySession(session);
    const operator = roster.operatorByKey(entry?.operatorKey ?? '')?.name ?? 'an unknown operator';
    const host = roster.membersEver().find((one) => one.host === entry?.host);
    const from = host?.record.name ?? 'an unknown host';
    const text = `ignored ${what} signed as ${operator} on ${from} after that login was revoked`;
    this.#options.onEvent('session.late-signature', 'alarm', text, { session, operator, from });
  }
}

function signedBySession(
  record: AnyRecord,
): { readonly session: string; readonly what: string } | null {
  if (record.kind === 'invite' && record.issued === undefined)
    return { session: record.session, what: 'an invitation' };
  if (record.kind === 'removal')
    return { session: record.by, what: `the removal of a ${record.subject}` };
  return record.kind === 'operator' && record.signedBy !== undefined
    ? { session: record.signedBy, what: `permissions for ${record.name}` }
    : null;
}
