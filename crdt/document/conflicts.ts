/**
 * Tracks configuration fields that were written concurrently, until a user picks one of the values.
 *
 * Automerge forgets a conflict at the next write, and only reports it when the field is read. So for each field this
 * index keeps `current`, the concurrent values that it has now, and `resolved`, every write that overwrote two or more
 * values at once. Both depend only on the set of changes, not on arrival order. A user's choice is recorded as a write
 * to '/picks/<conflict id>' in the settings, and closes every entry of `resolved` that causally precedes it.
 *
 * When a size limit is reached, every host keeps the same entries: the newest by Lamport time.
 *
 * Two writes of the same value are not listed, and neither is a value that was overwritten before any host saw the
 * competing write.
 */
import { compareText } from '../codec.ts';
import type { Container, DecodedChange, DecodedOp, LeafRef } from './document.ts';
import type { Hash } from '../ids.ts';

const picksPrefix = '/picks/';
/** Limits how many overwritten conflicts are remembered per configuration field, and how many user choices per conflict. */
const resolvedPerLeafMax = 16;
const picksPerConflictMax = 16;
/**
 * The maximum number of conflicting configuration fields to track. Beyond it, the fields whose names sort last are
 * dropped.
 */
const leavesMax = 10_000;
/**
 * The maximum number of conflicts for which a user's choice of value is remembered. Beyond it, those whose IDs sort
 * last are dropped.
 */
const pickedMax = 20_000;

interface Resolution extends Pick {
  readonly over: readonly string[];
}

interface Pick {
  readonly by: Hash;
  /** The operation ID, as '<counter>@<actor>'. */
  readonly op: string;
}

interface LeafConflict {
  readonly ref: LeafRef;
  current: readonly string[];
  resolved: Resolution[];
}

export interface OpenConflict {
  readonly ref: LeafRef;
  /**
   * The conflicting values that a user can still choose from, identified by the sorted IDs of the operations that wrote
   * them.
   */
  readonly ops: readonly string[];
}

export function pickPointer(conflictId: string): string {
  return picksPrefix + conflictId;
}

export class ConflictIndex {
  readonly #leaves = new Map<string, LeafConflict>();
  /** Maps each conflict ID to the changes in which a user chose one of its values. */
  readonly #picks = new Map<string, readonly Pick[]>();

  /**
   * Records which conflicts a change resolves by a user's choice, and which it merely overwrites. Call once per change,
   * in any order.
   */
  noteChange(change: DecodedChange, containerOf: (obj: string) => Container | null): void {
    for (const op of change.ops) {
      if (op.key.startsWith(picksPrefix) && containerOf(op.obj) === 'settings') {
        this.#notePick(op.key.slice(picksPrefix.length), { by: change.hash, op: op.id });
        continue;
      }
      if (op.pred.length < 2) continue;
      const container = containerOf(op.obj);
      const leaf = container === null ? null : this.#leaf({ container, pointer: op.key });
      const written = lastWriteOf(change, op);
      if (leaf === null || leaf.resolved.some((known) => known.op === written)) continue;
      const resolution = { by: change.hash, op: written, over: op.pred };
      leaf.resolved = newest([...leaf.resolved, resolution], resolvedPerLeafMax);
    }
  }

  #notePick(id: string, pick: Pick): void {
    const known = this.#picks.get(id) ?? [];
    this.#picks.set(id, newest([...known, pick], picksPerConflictMax));
    if (this.#picks.size > pickedMax) this.#picks.delete(lastOf(this.#picks.keys()));
  }

  /**
   * Records the concurrent values that a configuration field has after changes were applied. Fewer than two values mean
   * that it has no conflict now.
   */
  noteCurrent(ref: LeafRef, ops: readonly string[]): void {
    if (ops.length < 2 && !this.#leaves.has(keyOf(ref))) return;
    // The fields under '/picks/' record that a user resolved a conflict. Concurrent writes to them are all valid, so
    // they are never reported as conflicts themselves.
    if (ref.container === 'settings' && ref.pointer.startsWith(picksPrefix)) return;
    const leaf = this.#leaf(ref);
    if (leaf !== null) leaf.current = ops.length < 2 ? [] : ops;
  }

  /** Returns the configuration fields that have a conflict now. They must be rechecked after every change. */
  watched(): readonly LeafRef[] {
    return [...this.#leaves.values()]
      .filter((leaf) => leaf.current.length > 0)
      .map((leaf) => leaf.ref);
  }

  open(
    idOf: (ref: LeafRef) => string,
    isInPast: (change: Hash, of: Hash) => boolean,
  ): readonly OpenConflict[] {
    const out: OpenConflict[] = [];
    for (const leaf of this.#leaves.values()) {
      const picks = this.#picks.get(idOf(leaf.ref)) ?? [];
      const ops = new Set(leaf.current);
      for (const resolution of leaf.resolved) {
        if (picks.some(({ by }) => by === resolution.by || isInPast(resolution.by, by))) continue;
        ops.add(resolution.op);
        for (const op of resolution.over) ops.add(op);
      }
      if (ops.size > 1) out.push({ ref: leaf.ref, ops: [...ops].toSorted(compareText) });
    }
    return out.toSorted((a, b) => compareText(keyOf(a.ref), keyOf(b.ref)));
  }

  save(): unknown {
    return {
      leaves: [...this.#leaves.values()].map((leaf) => [
        leaf.ref.container,
        leaf.ref.pointer,
        leaf.current,
        leaf.resolved,
      ]),
      picks: [...this.#picks],
    };
  }

  static load(saved: unknown): ConflictIndex {
    const index = new ConflictIndex();
    const { leaves, picks } = saved as {
      leaves: [Container, string, string[], Resolution[]][];
      picks: [string, Pick[]][];
    };
    for (const [container, pointer, current, resolved] of leaves) {
      const leaf = index.#leaf({ container, pointer });
      if (leaf !== null) Object.assign(leaf, { current, resolved });
    }
    for (const [id, made] of picks) index.#picks.set(id, made);
    return index;
  }

  /**
   * Returns the conflict record of a configuration field, creating it if necessary. Returns null if the limit on
   * tracked fields is reached.
   */
  #leaf(ref: LeafRef): LeafConflict | null {
    const key = keyOf(ref);
    const known = this.#leaves.get(key);
    if (known !== undefined) return known;
    const made: LeafConflict = { ref, current: [], resolved: [] };
    this.#leaves.set(key, made);
    if (this.#leaves.size <= leavesMax) return made;
    const last = lastOf(this.#leaves.keys());
    this.#leaves.delete(last);
    return last === key ? null : made;
  }
}

/**
 * Returns the ID of the last operation in a change that writes the same field as `op`. Earlier writes in that change
 * were never visible to other hosts.
 */
function lastWriteOf(change: DecodedChange, op: DecodedOp): string {
  return change.ops.findLast(({ obj, key }) => obj === op.obj && key === op.key)?.id ?? op.id;
}

function keyOf(ref: LeafRef): string {
  return ref.container + ref.pointer;
}

/** Returns the `max` newest items by Lamport time: counter first, then actor. */
function newest<T extends { readonly op: string }>(items: readonly T[], max: number): T[] {
  const counterOf = (op: string): number => Number.parseInt(op, 10);
  return items
    .toSorted((a, b) => counterOf(b.op) - counterOf(a.op) || compareText(b.op, a.op))
    .slice(0, max);
}

function lastOf(keys: Iterable<string>): string {
  let last = '';
  for (const key of keys) if (compareText(key, last) > 0) last = key;
  return last;
}
