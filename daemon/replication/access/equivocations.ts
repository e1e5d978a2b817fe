/**
 * Handles two different edits with the same session and sequence number. Either two processes share the session key, or
 * its host was restored from a virtual machine snapshot and reused numbers. A restored host reverts its newer edits
 * once peers send it the originals.
 */
import type { Hash, NodeId, SessionId } from '../../../crdt/ids.ts';
import type { Entry } from '../chain-entry.ts';
import type { ReplicaOptions } from '../replica-options.ts';
import type { Roster } from './roster.ts';

const namedMax = 5;

export class Equivocations {
  readonly #roster: Roster;
  readonly #options: Pick<ReplicaOptions, 'signer' | 'onEvent' | 'onChange'>;
  /** The stored edits for which a different edit with the same sequence number has arrived. `of` empties this list. */
  readonly #met: Entry[] = [];

  constructor(roster: Roster, options: Pick<ReplicaOptions, 'signer' | 'onEvent' | 'onChange'>) {
    this.#roster = roster;
    this.#options = options;
  }

  isOf(session: SessionId, node: NodeId): boolean {
    const host = this.#roster.anySession(session)?.host;
    return host !== undefined && host === this.#roster.memberEver(node)?.host;
  }

  note(mine: Entry, isFirst: boolean): void {
    this.#met.push(mine);
    const { session, doc } = mine;
    const text = `session ${session} signed two different configuration changes with the same sequence number`;
    if (isFirst) this.#options.onEvent('session.equivocation', 'alarm', text, { session, doc });
  }

  /**
   * If a host has reused sequence numbers, for example after being restored from a snapshot, returns the original edits
   * with those numbers so that they can be sent to it.
   */
  of(node: NodeId): readonly Entry[] {
    return this.#met.splice(0).filter(({ session }) => this.isOf(session, node));
  }

  setBack(gone: readonly Entry[]): void {
    const { signer, onEvent, onChange } = this.#options;
    for (const { session } of gone) signer.retire(session);
    const named = gone.slice(0, namedMax).map(({ message }) => message);
    const more = gone.length > named.length ? '; and more' : '';
    const text = `this host was restored to an earlier state; changes made on it before this was detected have been reverted and must be made again: ${named.join('; ')}${more}`;
    onEvent('session.set-back', 'alarm', text, { edits: gone.length });
    for (const doc of new Set(gone.map((entry) => entry.doc))) onChange('document', undefined, doc);
  }
}

/**
 * Removes reverted edits from a log. Of two edits with the same sequence number the later one wins, and edits that
 * depend on the other are dropped.
 */
export function withoutReverted(entries: readonly Entry[]): readonly Entry[] {
  const placeOf = ({ doc, session, seq }: Entry): string => `${doc} ${session} ${seq}`;
  const last = new Map(entries.map((entry) => [placeOf(entry), entry.hash]));
  const gone = new Set<Hash>();
  for (const entry of entries) {
    const isTwin = last.get(placeOf(entry)) !== entry.hash;
    if (isTwin || entry.deps.some((dep) => gone.has(dep))) gone.add(entry.changeHash);
  }
  return gone.size === 0 ? entries : entries.filter(({ changeHash }) => !gone.has(changeHash));
}
