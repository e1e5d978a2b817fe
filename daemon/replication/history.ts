/**
 * Queries the edit history for unresolved conflicts, and for objects that were promoted or created together. See
 * `past-edits.ts` for the author of each change.
 */
import { compareText } from '../../crdt/codec.ts';
import { isProgress } from '../../crdt/deployment-records.ts';
import type { LeafRef, TrellisDocument } from '../../crdt/document/document.ts';
import { promotionSource, type LeafReader, type LeafValue } from '../../crdt/document/leaves.ts';
import type { HostId, ObjectId, SessionId } from '../../crdt/ids.ts';
import { objectKinds, objectsOf } from '../../crdt/kinds/kinds.ts';
import { commandSource } from '../../crdt/kinds/object.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { ConflictEntry, DocName } from '../node-api.ts';
import { signerName } from './access/session-entry.ts';
import type { Replica } from './replica.ts';

export function listConflicts(
  replica: Replica,
  docs: readonly DocName[],
  hostName: (host: HostId) => string,
): readonly ConflictEntry[] {
  const { documents } = replica;
  return docs.flatMap((doc) =>
    documents
      .openConflicts(doc)
      .filter(({ ref }) => !isProgress({ object: ref.container, pointer: ref.pointer }))
      .flatMap(({ ref, ops }) => toConflict(replica, doc, ref, ops, hostName) ?? []),
  );
}

/** Describes a conflict, or returns null if all sides wrote the same value and there is nothing to resolve. */
function toConflict(
  replica: Replica,
  doc: DocName,
  ref: LeafRef,
  ops: readonly string[],
  hostName: (host: HostId) => string,
): ConflictEntry | null {
  const { documents } = replica;
  const current = JSON.stringify(documents.document(doc).leaf(ref.container, ref.pointer));
  const values = ops.flatMap((id) => {
    const entry = documents.entryOfOp(doc, id);
    if (entry === null) return [];
    const op = documents.change(entry)?.ops.find((candidate) => candidate.id === id);
    if (op === undefined) return [];
    const { session, hash, atWallMs } = entry;
    return [{ value: op.value, operator: operatorOf(replica, session), session, hash, atWallMs }];
  });
  if (new Set(values.map((value) => JSON.stringify(value.value))).size < 2) return null;
  values.sort(
    (a, b) =>
      Number(JSON.stringify(b.value) === current) - Number(JSON.stringify(a.value) === current) ||
      compareText(a.hash, b.hash),
  );
  const subject = subjectOf(documents.document(doc), ref, hostName);
  const id = documents.conflictId(doc, ref);
  return { id, doc, object: ref.container, subject, pointer: ref.pointer, values };
}

/**
 * Returns the objects of `source` as promotions delivered them, without other edits. Its first apply in an environment
 * compares against this. Returns null if the source has no objects.
 */
export function readerOfPromotions(
  replica: Replica,
  doc: DocName,
  { view, source }: { readonly view: EnvView; readonly source: string },
): LeafReader | null {
  const { documents } = replica;
  const own = objectKinds
    .flatMap((kind) => [...objectsOf(view, kind).values()])
    .filter((object) => object.source === source);
  if (own.length === 0 || source === commandSource) return null;
  // `env create --before` and the promotions of earlier releases also create objects, and are not marked.
  const creations = new Set(
    own
      .flatMap(({ id }) => documents.document(doc).writesOf({ container: id, pointer: '/kind' }))
      .map((op) => documents.entryOfOp(doc, op)),
  );
  const objects = new Map<string, Map<string, LeafValue>>(own.map(({ id }) => [id, new Map()]));
  for (const entry of documents.entries(doc)) {
    if (entry.source !== promotionSource && !creations.has(entry)) continue;
    for (const { op, ref } of documents.writes(entry)) {
      const leaves = objects.get(ref.container);
      if (op.value === null) leaves?.delete(op.key);
      else leaves?.set(op.key, op.value);
    }
  }
  return {
    leaf: (object, pointer) => objects.get(object)?.get(pointer) ?? null,
    leaves: (object) => objects.get(object) ?? new Map(),
  };
}

/** Returns the objects that were created each time `source` (such as a file) was applied. */
export function createdTogether(
  { documents }: Replica,
  doc: DocName,
  source: string,
): readonly (readonly ObjectId[])[] {
  return documents
    .entries(doc)
    .filter((entry) => entry.source === source)
    .map((entry) => documents.writes(entry).filter(({ ref }) => ref.pointer === '/kind'))
    .map((writes) => writes.map(({ ref }) => ref.container as ObjectId));
}

export function operatorOf({ roster }: Pick<Replica, 'roster'>, session: SessionId): string {
  const entry = roster.session(session);
  const record = entry && roster.operatorByKey(entry.operatorKey);
  return record ? signerName(record, entry) : 'unknown';
}

function subjectOf(
  document: TrellisDocument,
  ref: LeafRef,
  hostName: (host: HostId) => string,
): string {
  if (ref.container === 'names') return `name ${ref.pointer.slice(1)}`;
  if (ref.container === 'settings') {
    const host = /^\/hosts\/([0-9a-f]{32})\//.exec(ref.pointer)?.[1];
    return host === undefined
      ? `setting ${ref.pointer.slice(1)}`
      : `host ${hostName(host as HostId)}`;
  }
  const kind = document.leaf(ref.container, '/kind');
  const name = document.leaf(ref.container, '/name');
  return `${typeof kind === 'string' ? kind : 'object'} ${typeof name === 'string' ? name : ref.container}`;
}
