/**
 * Handles the document versions (heads) that a plan was computed from. The author records them in the plan, and other
 * hosts compare them with their own.
 */
import type { Hash } from '../../crdt/ids.ts';
import type { DocName } from '../node-api.ts';
import type { Documents } from './documents.ts';

/** The maximum number of heads recorded per document. A document has more than a few only briefly. */
const headsMax = 64;

/** Returns the current heads of the documents that an environment's plans are computed from. */
export function headsForPlan(documents: Documents, env: string): Record<string, Hash[]> {
  const docs = ['cluster', `env/${env}`] as const;
  return Object.fromEntries(
    docs.map((doc) => [doc, documents.document(doc).heads().slice(0, headsMax)]),
  );
}

/**
 * Whether this host has all the edits that these heads refer to. The heads come from another host's plan, so unknown
 * documents must not be created.
 */
export function hasHeads(
  documents: Documents,
  heads: Readonly<Record<string, readonly Hash[]>>,
): boolean {
  const names: readonly string[] = documents.names();
  return Object.entries(heads).every(([doc, known]) => {
    if (known.length === 0) return true;
    if (!names.includes(doc)) return false;
    const document = documents.document(doc as DocName);
    return known.every((head) => document.hasChange(head));
  });
}
