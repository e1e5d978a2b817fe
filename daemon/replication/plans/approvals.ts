/** Reads the requests and approvals of plans from an environment's history; see `crdt/approval.ts`. */
import { approvalPointer, type ApprovalRequest } from '../../../crdt/approval.ts';
import { compareText } from '../../../crdt/codec.ts';
import { hex, type Hash } from '../../../crdt/ids.ts';
import type { Approvals } from '../../node-api.ts';
import type { Roster } from '../access/roster.ts';
import type { Entry } from '../chain-entry.ts';
import type { Documents } from '../documents.ts';
import { isSignOnSession, projectsOfSession } from '../access/permissions.ts';

interface Parts {
  readonly roster: Roster;
  readonly documents: Documents;
}

interface Approval extends ApprovalRequest {
  readonly first: Entry;
  readonly second: Entry;
}

/**
 * Lists the requests that another operator has approved, oldest first. Hosts that have the same edits agree on the
 * order, even if approvals were given on both sides of a partition.
 */
export function approvalsIn({ roster, documents }: Parts, env: string): readonly Approval[] {
  const operatorOf = ({ session }: Entry): string | undefined => roster.signer(session)?.operator;
  const mayApprove = ({ session, doc }: Entry): boolean =>
    projectsOfSession(roster, session, doc).length === 0 && !isSignOnSession(roster, session);
  return documents
    .entries(`env/${env}`)
    .flatMap((second): Approval[] => {
      if (second.approval?.action !== 'approve') return [];
      const first = documents.entryByHash(second.approval.request as Hash);
      if (first?.approval?.action !== 'request' || first.doc !== second.doc) return [];
      if (!mayApprove(first) || !mayApprove(second)) return [];
      return operatorOf(first) === operatorOf(second) ? [] : [{ ...first.approval, first, second }];
    })
    .toSorted(
      (a, b) =>
        a.round - b.round ||
        a.first.atWallMs - b.first.atWallMs ||
        compareText(a.first.hash, b.first.hash),
    );
}

/** Collects what the approval commands need. `activeRound` is the approval that the active plan has, if any. */
export function approvalState(
  parts: Parts,
  env: string,
  activeRound: number | undefined,
): Approvals {
  const { roster, documents } = parts;
  const doc = `env/${env}`;
  const entries = documents.entries(doc);
  const approvals = approvalsIn(parts, env);
  const round = (approvals.at(-1)?.round ?? 0) + 1;
  const rights = roster.authorization();
  const operators = rights
    .operators()
    .filter(({ group }) => group === undefined)
    .filter(({ publicKey }) => rights.hasRight(hex(publicKey), { right: 'operator', env }));
  const names = new Map(operators.map(({ publicKey, name }) => [hex(publicKey), name]));
  const withdrawn = entries.findLastIndex(({ approval }) => approval?.action === 'withdraw');
  const requests = entries.slice(withdrawn + 1).flatMap(({ approval, hash, session }) => {
    if (approval?.action !== 'request' || approval.round !== round) return [];
    const operator = names.get(roster.signer(session)?.operator ?? '');
    return operator === undefined ? [] : [{ ...approval, edit: hash, operator }];
  });
  // Until the first approval, the pending edits are the one that turned the setting on and those after it.
  const [write] = documents
    .document(doc)
    .writesOf({ container: 'settings', pointer: approvalPointer });
  const deployed =
    approvals.findLast((one) => one.round === activeRound)?.second ??
    (write === undefined ? null : documents.entryOfOp(doc, write));
  return {
    round,
    requests,
    operators: [...new Set(names.values())].toSorted(compareText),
    edits: deployed === null ? [] : editsAfter(entries, deployed.deps),
  };
}

/** Returns the edits that a version of the document does not include. Each entry must follow its dependencies. */
function editsAfter(entries: readonly Entry[], heads: readonly Hash[]): readonly Entry[] {
  const included = new Set(heads);
  for (const { changeHash, deps } of entries.toReversed())
    if (included.has(changeHash)) for (const dep of deps) included.add(dep);
  return entries.filter(({ changeHash }) => !included.has(changeHash));
}
