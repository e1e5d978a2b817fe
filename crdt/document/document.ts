/**
 * The replicated configuration document. It wraps Automerge in a small interface so that no other code depends on
 * Automerge.
 *
 * The shape is fixed: `{ names: {}, settings: {}, objects: { <id>: {} } }`, created by an initial change that is built
 * into every daemon. Each map is flat, from RFC 6901 pointers to scalar values ("leaves"), and nothing is ever deleted.
 * The reason is that Automerge silently drops edits inside an object that was concurrently replaced or deleted, and
 * hides an entire object when two sides create the same key. Unique object IDs, scalar values and `null` for "absent"
 * rule out both, so every concurrent write shows up as a conflict on one field.
 *
 * Strings are `ImmutableString` (one operation instead of one per character). Lists are stored as JSON bytes, which
 * makes them atomic.
 */
import * as A from '@automerge/automerge';
import { compareText } from '../codec.ts';
import type { Hash, ObjectId, SessionId } from '../ids.ts';
import type { LeafSource } from './leaf-source.ts';
import { equalLeaves, type LeafPut, type LeafReader, type LeafValue } from './leaves.ts';
import { jsonOrNull } from '../json.ts';

export type Container = ObjectId | 'names' | 'settings';

type Leaves = Record<string, unknown>;
interface Shape {
  names: Leaves;
  settings: Leaves;
  objects: Record<string, Leaves>;
}

/** A decoded Automerge change, used to check the change against the signed record that carried it and to find conflicts. */
export interface DecodedChange {
  readonly hash: Hash;
  readonly actor: SessionId;
  readonly seq: number;
  readonly startOp: number;
  readonly deps: readonly Hash[];
  readonly ops: readonly DecodedOp[];
}

export interface DecodedOp {
  /** The operation ID, as '<counter>@<actor>'. */
  readonly id: string;
  readonly action: string;
  /** The ID of the map that the operation writes to, or '_root'. */
  readonly obj: string;
  readonly key: string;
  readonly value: LeafValue;
  /** The IDs of the operations that this one overwrites. Two or more mean that it resolves a conflict. */
  readonly pred: readonly string[];
}

export interface ApplyOutcome {
  readonly touched: ReadonlySet<Container>;
  /** The configuration fields that now have more than one concurrent value. */
  readonly conflicted: readonly LeafRef[];
}

export interface LeafRef {
  readonly container: Container;
  readonly pointer: string;
}

const genesisActor = '0'.repeat(32);
const genesisBytes = makeGenesis();
/** The hash of the built-in change that creates the empty document. The first edits depend on this change. */
export const genesisHash = A.decodeChange(genesisBytes).hash as Hash;

const namesOp = `1@${genesisActor}`;
const settingsOp = `2@${genesisActor}`;
const objectsOp = `3@${genesisActor}`;

/**
 * Returns the concurrent write whose value wins on every host: the latest by Lamport time. Returns null for an empty
 * list.
 */
export function winningOp(ids: readonly string[]): string | null {
  return ids.toSorted(compareOps).at(-1) ?? null;
}

/** Compares operation IDs by Lamport time. They have the form '<counter>@<actor>'. */
function compareOps(a: string, b: string): number {
  return Number.parseInt(a, 10) - Number.parseInt(b, 10) || compareText(a, b);
}

/** Decodes a change. Returns null if the bytes are invalid or contain an operation that `isAllowed` rejects. */
export function decodeChange(bytes: Uint8Array): DecodedChange | null {
  let decoded: A.DecodedChange;
  try {
    decoded = A.decodeChange(bytes);
  } catch {
    // Corrupt bytes make the decoder throw or panic. Either way the peer's input is invalid.
    return null;
  }
  const ops = (decoded.ops as unknown as RawOp[]).map((op, index) => ({
    id: `${decoded.startOp + index}@${decoded.actor}`,
    action: op.action,
    obj: op.obj,
    key: op.key ?? '',
    value: decodeLeaf(op.value),
    pred: op.pred ?? [],
  }));
  if (!ops.every((op) => isAllowed(op))) return null;
  return {
    hash: decoded.hash as Hash,
    actor: decoded.actor as SessionId,
    seq: decoded.seq,
    startOp: decoded.startOp,
    deps: decoded.deps as Hash[],
    ops,
  };
}

export class TrellisDocument {
  #doc: A.Doc<Shape>;
  /**
   * Maps the ID of the operation that created an object to the object's ID. Objects are never deleted, so entries never
   * become stale.
   */
  readonly #objectOfOp = new Map<string, ObjectId>();

  /** Loads the output of `save()`, or creates an empty document for null. Throws if the saved bytes fail their checksum. */
  constructor(saved: Uint8Array | null) {
    this.#doc = saved === null ? empty() : A.load<Shape>(saved);
  }

  heads(): readonly Hash[] {
    return (A.getHeads(this.#doc) as Hash[]).toSorted(compareText);
  }

  /**
   * Applies verified changes, whose dependencies must be in the document or in the batch. If Automerge rejects the
   * batch, this throws and leaves the document unchanged.
   */
  apply(changes: readonly Uint8Array[]): ApplyOutcome {
    const touched = new Set<Container>();
    const conflicted = new Map<string, LeafRef>();
    [this.#doc] = A.applyChanges(this.#doc, changes as Uint8Array[], {
      patchCallback: (patches) => {
        for (const patch of patches) notePatch(patch, touched, conflicted);
      },
    });
    return { touched, conflicted: [...conflicted.values()] };
  }

  /**
   * Writes configuration fields in one Automerge change by `actor`. Returns null if every field already has the
   * requested value. A field with conflicting values is always written, which resolves the conflict.
   */
  edit(
    actor: SessionId,
    message: string,
    puts: readonly LeafPut[],
  ): { change: Uint8Array; changed: number } | null {
    const wanted = this.differing(puts);
    if (wanted.length === 0) return null;
    const kept = new Set(
      wanted.filter((put) => equalLeaves(this.leaf(put.object, put.pointer), put.value)),
    );
    if (A.getActorId(this.#doc) !== actor) this.#doc = A.clone(this.#doc, { actor });
    this.#doc = A.change(this.#doc, { message, time: 0 }, (draft) => {
      // Cache each object's map of fields, because looking it up in an Automerge draft costs more than the write.
      const found = new Map<Container, Leaves>();
      for (const put of wanted) {
        const leaves = found.get(put.object) ?? containerForWrite(draft, put.object);
        found.set(put.object, leaves);
        // When a conflict is resolved in favor of the value that already wins, Automerge records no write and only
        // deletes the other values, so other hosts could not detect the resolution. Writing a different value first
        // forces a real write.
        if (kept.has(put)) leaves[put.pointer] = put.value === null ? true : null;
        leaves[put.pointer] = encodeLeaf(put.value);
      }
    });
    const change = A.getLastLocalChange(this.#doc);
    if (change === undefined)
      throw new Error('the configuration edit modified fields, but Automerge recorded no change');
    return { change, changed: wanted.length };
  }

  /**
   * Filters a list of writes down to those that would change a field or resolve a conflict. If a field is written more
   * than once, the last write wins.
   */
  differing(puts: readonly LeafPut[]): readonly LeafPut[] {
    const last = new Map(puts.map((put) => [`${put.object} ${put.pointer}`, put]));
    return [...last.values()].filter(
      (put) =>
        !equalLeaves(this.leaf(put.object, put.pointer), put.value) ||
        this.concurrentOps({ container: put.object, pointer: put.pointer }).length > 1,
    );
  }

  leaf(object: Container, pointer: string): LeafValue {
    return readLeaf(containerOf(this.#doc, object), pointer);
  }

  /** Returns the non-null fields of an object, sorted so that the order does not depend on when changes arrived. */
  leaves(object: Container): ReadonlyMap<string, LeafValue> {
    return readLeaves(containerOf(this.#doc, object));
  }

  objectIds(): readonly ObjectId[] {
    return Object.keys(this.#doc.objects).toSorted(compareText) as ObjectId[];
  }

  /** Returns the document as of a change, or null if this host does not have the change. */
  readerAt(hash: Hash): LeafReader | null {
    return A.hasHeads(this.#doc, [hash]) ? this.sourceAt([hash]) : null;
  }

  /** Returns the document as of the given heads, all of which must be present. */
  sourceAt(heads: readonly Hash[]): LeafSource {
    const isCurrent = this.heads().join() === heads.toSorted(compareText).join();
    const then = isCurrent ? this.#doc : A.view(this.#doc, [...heads]);
    return {
      objectIds: () => Object.keys(then.objects) as ObjectId[],
      leaf: (object, pointer) => readLeaf(containerOf(then, object), pointer),
      leaves: (object) => readLeaves(containerOf(then, object)),
    };
  }

  hasChange(hash: Hash): boolean {
    return A.hasHeads(this.#doc, [hash]);
  }

  /**
   * Returns the IDs of the operations that wrote a field's current value, with the winning one first. There are several
   * if the field has a conflict.
   */
  writesOf({ container, pointer }: LeafRef): readonly string[] {
    const leaves = containerOf(this.#doc, container);
    const map = leaves === undefined ? null : A.getObjectId(leaves);
    if (map === null) return [];
    const ids = A.getBackend(this.#doc)
      .getAll(map, pointer)
      .map((found) => String(found.at(-1)));
    const first = winningOp(ids);
    return first === null ? [] : [first, ...ids.filter((id) => id !== first)];
  }

  /**
   * Returns the sorted IDs of the operations that wrote conflicting values to a field, or an empty list if there is no
   * conflict.
   */
  concurrentOps(ref: LeafRef): readonly string[] {
    const container = containerOf(this.#doc, ref.container);
    if (container === undefined) return [];
    const conflicts = A.getConflicts(container as A.Doc<Leaves>, ref.pointer);
    return conflicts === undefined ? [] : Object.keys(conflicts).toSorted(compareText);
  }

  /** Resolves an operation's `obj` to 'names', 'settings' or an object ID. Returns null if no such map exists. */
  containerOfOp(obj: string): Container | null {
    if (obj === namesOp) return 'names';
    if (obj === settingsOp) return 'settings';
    const known = this.#objectOfOp.get(obj);
    if (known !== undefined) return known;
    for (const id of Object.keys(this.#doc.objects)) {
      const leaves = this.#doc.objects[id];
      const op = leaves === undefined ? null : A.getObjectId(leaves);
      if (op !== null) this.#objectOfOp.set(op, id as ObjectId);
    }
    return this.#objectOfOp.get(obj) ?? null;
  }

  save(): Uint8Array {
    return A.save(this.#doc);
  }
}

interface RawOp {
  action: string;
  obj: string;
  key?: string;
  value?: unknown;
  pred?: string[];
}

/**
 * Accepts only the two kinds of Automerge operation that Trellis itself produces: creating an object and setting a
 * field. Deletions, lists and text are rejected.
 */
function isAllowed(op: DecodedOp): boolean {
  if (op.action === 'makeMap') return op.obj === objectsOp && /^[0-9a-f]{16}$/.test(op.key);
  return (
    op.action === 'set' && op.obj !== '_root' && op.obj !== objectsOp && op.key.startsWith('/')
  );
}

function makeGenesis(): Uint8Array {
  const doc = A.change(A.init<Shape>({ actor: genesisActor }), { time: 0 }, (draft) => {
    draft.names = {};
    draft.settings = {};
    draft.objects = {};
  });
  const bytes = A.getLastLocalChange(doc);
  if (bytes === undefined)
    throw new Error('Automerge recorded no initial change for the new configuration document');
  return bytes;
}

function empty(): A.Doc<Shape> {
  const [doc] = A.applyChanges(A.init<Shape>({ actor: 'f'.repeat(32) }), [genesisBytes]);
  return doc;
}

function containerOf(doc: Shape, object: Container): Leaves | undefined {
  if (object === 'names') return doc.names;
  if (object === 'settings') return doc.settings;
  return Object.hasOwn(doc.objects, object) ? doc.objects[object] : undefined;
}

function containerForWrite(draft: Shape, object: Container): Leaves {
  if (object === 'names') return draft.names;
  if (object === 'settings') return draft.settings;
  draft.objects[object] ??= {};
  return draft.objects[object];
}

function readLeaf(leaves: Leaves | undefined, pointer: string): LeafValue {
  return leaves === undefined || !Object.hasOwn(leaves, pointer)
    ? null
    : decodeLeaf(leaves[pointer]);
}

function readLeaves(leaves: Leaves | undefined): ReadonlyMap<string, LeafValue> {
  const out = new Map<string, LeafValue>();
  for (const pointer of Object.keys(leaves ?? {}).toSorted(compareText)) {
    const value = decodeLeaf(leaves?.[pointer]);
    if (value !== null) out.set(pointer, value);
  }
  return out;
}

function encodeLeaf(value: LeafValue): unknown {
  if (typeof value === 'string') return new A.ImmutableString(value);
  if (Array.isArray(value)) return new TextEncoder().encode(JSON.stringify(value));
  return value;
}

function decodeLeaf(value: unknown): LeafValue {
  if (value === undefined || value === null) return null;
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
    return value;
  if (value instanceof Uint8Array || Array.isArray(value))
    return decodeList(Uint8Array.from(value));
  return A.isImmutableString(value) ? value.toString() : null;
}

function decodeList(bytes: Uint8Array): LeafValue {
  const parsed = jsonOrNull(new TextDecoder().decode(bytes));
  // Bytes that are not a JSON list may be a format from a newer release. Treat the field as absent; the bytes stay in
  // the document.
  return Array.isArray(parsed) ? parsed : null;
}

function notePatch(
  patch: A.Patch,
  touched: Set<Container>,
  conflicted: Map<string, LeafRef>,
): void {
  const [root, first, second] = patch.path;
  const container = (root === 'objects' ? first : root) as Container;
  const isKnown = root === 'objects' || root === 'names' || root === 'settings';
  if (isKnown && typeof container === 'string') touched.add(container);
  if (patch.action !== 'put' && patch.action !== 'conflict') return;
  if (patch.action === 'put' && patch.conflict !== true) return;
  const pointer = root === 'objects' ? second : first;
  if (typeof pointer === 'string') conflicted.set(`${container}${pointer}`, { container, pointer });
}
