/** Checks convergence: nodes that have received the same envelopes have byte-identical documents, conflicts and rosters. */
import { compareText, encode, equalBytes } from '../../../crdt/codec.ts';
import type { TrellisNode } from '../../../daemon/member/node/node.ts';

interface Named {
  readonly name: string;
  readonly node: TrellisNode;
}

/** Encodes, in canonical form, the parts of a document that must be identical on every node. */
export function documentBytes(node: TrellisNode, doc: string): Uint8Array {
  const document = node.replica.documents.document(doc);
  const containers = ['names', 'settings', ...[...document.objectIds()].toSorted()] as const;
  return encode({
    heads: [...document.heads()].toSorted(),
    leaves: containers.map((container) => [
      container,
      [...document.leaves(container)].toSorted(([a], [b]) => compareText(a, b)),
    ]),
    conflicts: node.replica.documents.openConflicts(doc),
  });
}

/** Describes how the first node differs from another one, or returns null if all nodes agree. */
export function documentsDifference(nodes: readonly Named[]): string | null {
  const [first, ...others] = nodes;
  if (first === undefined) return null;
  for (const other of others) {
    const [a, b] = [first.node.replica, other.node.replica];
    if (a.roster.digest() !== b.roster.digest())
      return `rosters of ${first.name} and ${other.name} differ`;
    if (a.facts.digest() !== b.facts.digest())
      return `facts of ${first.name} and ${other.name} differ`;
    for (const env of first.node.environments()) {
      const plans = [first, other].map(({ node }) => node.replica.plans.current(env)?.hash);
      if (plans[0] !== plans[1] && ![first, other].some(({ node }) => waitsForApply(node)))
        return `plans of ${first.name} and ${other.name} differ`;
    }
    const docs = [...new Set([...a.documents.names(), ...b.documents.names()])].toSorted();
    for (const doc of docs) {
      if (!equalBytes(documentBytes(first.node, doc), documentBytes(other.node, doc)))
        return `${doc} differs between ${first.name} and ${other.name}`;
    }
  }
  return null;
}

/**
 * Whether the node has no active plan and has rejected an automatic plan based on an older document. Only an operator
 * can confirm that those services were ever wanted, so this state lasts until the next `apply`.
 */
function waitsForApply(node: TrellisNode): boolean {
  return node.committedPlan() === null && node.replica.plans.refused().length > 0;
}
