/** Reports how far an edit has been replicated, based on what other members are known to have. */
import type { Hash, HostId, NodeId } from '../../crdt/ids.ts';
import type { DocName, MemberInfo, Propagation } from '../node-api.ts';
import type { Replica } from './replica.ts';

/** Returns which live hosts have an edit. Also polls those that do not, so that the next call has newer information. */
export function spreadOf(
  replica: Pick<Replica, 'documents' | 'sync'>,
  members: readonly MemberInfo[],
  hash: Hash,
  nowMs: number,
): Propagation {
  const entry = replica.documents.entryByHash(hash);
  const have: HostId[] = members.filter(({ isSelf }) => isSelf).map(({ host }) => host);
  const missing: HostId[] = [];
  const asked: NodeId[] = [];
  for (const member of members) {
    // Members that are suspected of having failed still count as missing the edit, until they confirm it or are
    // declared dead.
    if (member.isSelf || !['alive', 'suspect'].includes(member.liveness)) continue;
    const has = entry !== null && replica.sync.hasDocument(member.node, entry.doc, nowMs) === true;
    (has ? have : missing).push(member.host);
    if (!has) asked.push(member.node);
  }
  replica.sync.ask(asked, nowMs);
  return { hash, have, missing };
}

/** Whether the member is alive and has the same documents as this host, so that no edit signed there is missing here. */
export function isInSync(
  { documents, sync }: Pick<Replica, 'documents' | 'sync'>,
  member: MemberInfo,
  nowMs: number,
): boolean {
  if (member.liveness !== 'alive') return false;
  const isSame = (doc: DocName): boolean =>
    Object.keys(documents.chainHeads(doc)).length === 0 ||
    sync.hasDocument(member.node, doc, nowMs) === true;
  return member.isSelf || documents.names().every(isSame);
}
