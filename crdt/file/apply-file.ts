/**
 * The edit that `apply` makes: a three-way comparison of the file, the environment as it is, and the environment as the last
 * apply of the same source left it.
 *
 * - Only fields that differ are written; applying a file twice writes nothing the second time.
 * - A field that differs and was changed elsewhere since the last apply is stale, and then nothing is written at all,
 *   unless `overwrite`. Where this source was never applied there is no "since", and the file's fields are written.
 *   A default that was written out meanwhile says what was so before, and is no change.
 * - An object belongs to the source that made it; there a field that the file leaves out goes back to its default.
 *   In an object of another file only the fields that this file names are written, and it stays the other's.
 *   Objects that a command made are taken over by the first file that names them. `overwrite` takes over all.
 * - Objects of this source that the file no longer names are kept and listed, and go only with `prune`. What came from
 *   another file is never pruned.
 * - What commands set (`isEnabled`, `restarts`) is no file's business.
 *
 * A text that was exported and changed by hand is no file: see `was`.
 */
import type { DesiredFile } from './desired-file.ts';
import type { ObjectId } from '../ids.ts';
import type { LeafSource } from '../document/leaf-source.ts';
import type { LeafPut, LeafReader, LeafValue } from '../document/leaves.ts';
import { objectKinds, objectsOf, saidIn } from '../kinds/kinds.ts';
import type { ConfigObject, ObjectKind } from '../kinds/kinds.ts';
import { commandSource, isFileLeaf, objectToLeaves, readsTheSame } from '../kinds/object.ts';
import type { EnvView } from '../model.ts';
import { equalLeaves, pointerOf } from '../document/pointer.ts';
import type { ApplyResult, ChangeSummary, FieldChange, StaleField } from './apply-result.ts';
import { editMessage } from './edit-message.ts';
import {
  changedSince,
  inFile,
  isDefault,
  isNumberOfInstances,
  meansTheSame,
  pointersToCompare,
} from './file-comparison.ts';
import { addressPuts, numberPuts } from './given-numbers.ts';

/** Leaf of a service with the pointers that a rollback has set since its file was applied. */
export const rolledBackPointer = '/rolledBack';

export interface ApplyInputs {
  readonly file: DesiredFile;
  /** Mark on every object of this file; by custom the file's path. */
  readonly source: string;
  /** The same file as an earlier release called it, when that knew no paths. */
  readonly former?: FormerSource;
  readonly current: { readonly view: EnvView; readonly reader: LeafSource };
  /** The environment right after the newest edit with this source; null: never applied. */
  readonly lastApplied: LeafReader | null;
  readonly options: { readonly prune: boolean; readonly overwrite: boolean };
  /**
   * The file before somebody changed it by hand, as `export` gave it. Then only the differences between the two are written: all else
   * is left as it is by now, objects stay with their files, and those that are no longer in the text go. It is stale where the
   * environment says neither. The next apply of an object's file is told of the change, as of one that a command has made.
   */
  readonly was?: DesiredFile;
  /** For an object that is made: an id that no other has. */
  readonly newId: (kind: ObjectKind, name: string) => ObjectId;
}

export interface FormerSource {
  readonly name: string;
  /** Objects that were created together. Two files of one name were one source then, and this tells them apart. */
  readonly together: readonly (readonly ObjectId[])[];
}

export function applyEdits(inputs: ApplyInputs): ApplyResult {
  const work = new Application(inputs);
  const objects = leavesIn(inputs.file);
  if (inputs.was === undefined) {
    for (const { kind, name, leaves } of objects) work.write(kind, name, leaves);
    work.removeAbsent();
  } else {
    const before = leavesIn(inputs.was);
    const known = new Map(before.map((one) => [`${one.kind} ${one.name}`, one.leaves]));
    for (const { kind, name, leaves: wanted } of objects)
      work.change(kind, name, { was: known.get(`${kind} ${name}`) ?? null, wanted });
    work.removeFrom(before);
  }
  const { puts, summary, stale } = work;
  const { source, was } = inputs;
  const isOfFile = was === undefined && source !== commandSource;
  const edit = {
    message: editMessage(summary, isOfFile ? source : null),
    ...(was === undefined ? { source } : {}),
    puts: stale.length > 0 ? [] : [...puts, ...numberPuts(inputs, summary), ...addressPuts(inputs)],
  };
  return { edit, summary, stale };
}

/** Changes that `apply --prune` would make, for `trellis diff`; also fields that it would refuse to change as stale. */
export function diffFile(
  inputs: Pick<ApplyInputs, 'file' | 'source' | 'former' | 'current'>,
): readonly ChangeSummary[] {
  // Differences are of content: who owns an object is not one.
  return applyEdits({
    ...inputs,
    lastApplied: null,
    options: { prune: true, overwrite: false },
    newId: () => '' as ObjectId,
  }).summary.filter(
    ({ kind, fields }) => kind !== 'update' || fields.some((field) => field.pointer !== '/source'),
  );
}

interface FileObject {
  readonly kind: ObjectKind;
  readonly name: string;
  readonly leaves: Map<string, LeafValue>;
}

function leavesIn(file: DesiredFile): readonly FileObject[] {
  return objectKinds.flatMap((kind) =>
    saidIn(file, kind).map((said) => ({
      kind,
      name: said.name,
      leaves: objectToLeaves(kind, said),
    })),
  );
}

class Application {
  readonly #inputs: ApplyInputs;
  readonly puts: LeafPut[] = [];
  readonly summary: ChangeSummary[] = [];
  readonly stale: StaleField[] = [];
  /** Of objects that the file has, as '<kind> <name>'. */
  readonly #named = new Set<string>();

  constructor(inputs: ApplyInputs) {
    this.#inputs = inputs;
  }

  write(kind: ObjectKind, name: string, wanted: Map<string, LeafValue>): void {
    this.#named.add(`${kind} ${name}`);
    wanted.set('/source', this.#inputs.source);
    const id = this.#find(kind, name);
    if (id === null) this.#create(kind, name, wanted);
    else this.#update(kind, name, id, wanted);
  }

  /** `was` null: the object was not in the text. */
  change(
    kind: ObjectKind,
    name: string,
    {
      was,
      wanted,
    }: {
      readonly was: ReadonlyMap<string, LeafValue> | null;
      readonly wanted: Map<string, LeafValue>;
    },
  ): void {
    this.#named.add(`${kind} ${name}`);
    const id = this.#find(kind, name);
    // Somebody else has made, or removed, what this edit is about.
    if ((id === null) !== (was === null)) {
      const [current, applied] = id === null ? [null, name] : [name, null];
      this.stale.push({ object: kind, name, pointer: '/name', applied, current, wanted: name });
      return;
    }
    if (id === null || was === null) {
      wanted.set('/source', commandSource);
      this.#create(kind, name, wanted);
      return;
    }
    const now = this.#inputs.current.reader.leaves(id);
    // A default that was written out meanwhile says what was so before.
    const isChanged = (pointer: string): boolean =>
      !readsTheSame(kind, now, new Map(now).set(pointer, was.get(pointer) ?? null));
    const fields: FieldChange[] = [];
    for (const pointer of new Set([...was.keys(), ...wanted.keys()])) {
      const to = wanted.get(pointer) ?? null;
      const from = now.get(pointer) ?? null;
      if (equalLeaves(was.get(pointer) ?? null, to) || equalLeaves(from, to)) continue;
      if (isChanged(pointer) && !this.#inputs.options.overwrite) {
        const applied = was.get(pointer) ?? null;
        this.stale.push({ object: kind, name, pointer, applied, current: from, wanted: to });
      }
      fields.push({ pointer, from, to });
      this.puts.push({ object: id, pointer, value: to });
    }
    if (fields.length > 0) this.summary.push({ kind: 'update', object: kind, name, fields });
  }

  /** Removes objects that somebody has taken out of the text. */
  removeFrom(before: readonly FileObject[]): void {
    for (const { kind, name, leaves } of before) {
      const id = this.#named.has(`${kind} ${name}`) ? null : this.#find(kind, name);
      if (id === null) continue;
      const now = this.#inputs.current.reader.leaves(id);
      this.#delete(kind, name, id, inFile(kind, now, leaves));
    }
  }

  removeAbsent(): void {
    const { current, lastApplied } = this.#inputs;
    const { view } = current;
    const readable = objectKinds.flatMap((kind) =>
      [...objectsOf(view, kind).values()].map((object) => ({ kind, object })),
    );
    const all = [...readable, ...this.#unreadable()];
    const isOurs = this.#ownership();
    for (const { kind, object } of all) {
      if (this.#named.has(`${kind} ${object.name}`) || !isOurs(object)) continue;
      if (this.#inputs.options.prune)
        this.#delete(kind, object.name, object.id, lastApplied?.leaves(object.id) ?? null);
      else this.summary.push({ kind: 'absent', object: kind, name: object.name, fields: [] });
    }
  }

  /** Of what the file no longer names. Under the former name, only what was created together with something it does name. */
  #ownership(): (object: Pick<ConfigObject, 'id' | 'source'>) => boolean {
    const { source, former, current, file } = this.#inputs;
    const named = new Set(
      [...file.services, ...(file.storage ?? [])].flatMap(({ name }) => [
        current.view.services.get(name)?.id,
        current.view.storage.get(name)?.id,
      ]),
    );
    const kin = new Set(
      (former?.together ?? []).filter((group) => group.some((id) => named.has(id))).flat(),
    );
    return (object) =>
      object.source === source || (object.source === former?.name && kin.has(object.id));
  }

  /** Objects that cannot be used belong to a file as well, and must not stay for ever. */
  #unreadable(): { kind: ObjectKind; object: Pick<ConfigObject, 'id' | 'name' | 'source'> }[] {
    const { view, reader } = this.#inputs.current;
    return view.problems.flatMap(({ kind: problem, object: id }) => {
      if (problem !== 'poison' || id === null) return [];
      const leaves = reader.leaves(id);
      const kind = objectKinds.find((one) => one === leaves.get('/kind'));
      const [name, source] = [leaves.get('/name'), leaves.get('/source')];
      if (kind === undefined || typeof name !== 'string' || typeof source !== 'string') return [];
      return [{ kind, object: { id, name, source } }];
    });
  }

  /** Also finds an object that cannot be read: the file then repairs it. */
  #find(kind: ObjectKind, name: string): ObjectId | null {
    const { view, reader } = this.#inputs.current;
    const known = objectsOf(view, kind).get(name);
    if (known !== undefined) return known.id;
    const indexed = reader.leaf('names', pointerOf(kind, name));
    if (typeof indexed !== 'string') return null;
    const leaves = reader.leaves(indexed as ObjectId);
    const isLive =
      leaves.get('/kind') === kind &&
      leaves.get('/deleted') !== true &&
      leaves.get('/name') === name;
    return isLive ? (indexed as ObjectId) : null;
  }

  #create(kind: ObjectKind, name: string, wanted: ReadonlyMap<string, LeafValue>): void {
    const object = this.#inputs.newId(kind, name);
    const fields: FieldChange[] = [];
    for (const [pointer, value] of wanted) {
      this.puts.push({ object, pointer, value });
      if (isFileLeaf(kind, pointer)) fields.push({ pointer, from: null, to: value });
    }
    this.puts.push({ object: 'names', pointer: pointerOf(kind, name), value: object });
    this.summary.push({ kind: 'create', object: kind, name, fields });
  }

  #update(kind: ObjectKind, name: string, id: ObjectId, wanted: Map<string, LeafValue>): void {
    const { current, lastApplied, options, source, former } = this.#inputs;
    const now = current.reader.leaves(id);
    const applied = lastApplied?.leaves(id) ?? null;
    const owner = now.get('/source') ?? null;
    const isOurs =
      [source, former?.name, commandSource, null, ''].includes(owner as string | null) ||
      options.overwrite;
    if (!isOurs) {
      wanted.delete('/source');
      this.#noteForeign(kind, name, { now, wanted, owner: String(owner) });
    }
    const isSame = meansTheSame(kind, now, { wanted, isWhole: isOurs });
    const isChanged = changedSince(kind, applied, now);
    const rolledBack = now.get(rolledBackPointer) ?? null;
    const isNewer = (pointer: string, to: LeafValue): boolean =>
      Array.isArray(rolledBack) &&
      rolledBack.includes(pointer) &&
      !equalLeaves(applied?.get(pointer) ?? null, to);
    const fields: FieldChange[] = [];
    for (const pointer of pointersToCompare(kind, wanted, isOurs ? now : null)) {
      const to = wanted.get(pointer) ?? null;
      const from = now.get(pointer) ?? null;
      const isFileField = isFileLeaf(kind, pointer);
      if (equalLeaves(from, to) || (isFileField && isSame)) continue;
      // A version that failed was rolled back, and its file has a newer one by now.
      const isStale = !options.overwrite && !isNewer(pointer, to) && isChanged(pointer);
      if (isFileField && isStale) {
        const was = applied?.get(pointer) ?? null;
        this.stale.push({ object: kind, name, pointer, applied: was, current: from, wanted: to });
      }
      fields.push({ pointer, from, to });
      this.puts.push({ object: id, pointer, value: to });
    }
    if (fields.length > 0 && rolledBack !== null)
      this.puts.push({ object: id, pointer: rolledBackPointer, value: null });
    // The index may still name a loser of two twins, or nothing.
    const index = pointerOf(kind, name);
    if (fields.length > 0 && current.reader.leaf('names', index) !== id) {
      this.puts.push({ object: 'names', pointer: index, value: id });
    }
    if (fields.length > 0) this.summary.push({ kind: 'update', object: kind, name, fields });
  }

  /** In a file of its own these would go back to their defaults. */
  #noteForeign(
    kind: ObjectKind,
    name: string,
    object: {
      readonly now: ReadonlyMap<string, LeafValue>;
      readonly wanted: ReadonlyMap<string, LeafValue>;
      readonly owner: string;
    },
  ): void {
    const { now, wanted, owner } = object;
    const fields = pointersToCompare(kind, new Map(), now)
      .filter((pointer) => !wanted.has(pointer) && (now.get(pointer) ?? null) !== null)
      .map((pointer) => ({ pointer, from: now.get(pointer) ?? null, to: null }))
      .filter(({ pointer }) => !isDefault(kind, now, pointer));
    if (fields.length > 0)
      this.summary.push({ kind: 'foreign', object: kind, name, fields, owner });
  }

  /** `applied`: as whoever removes it knows it; null: nobody can say. */
  #delete(
    kind: ObjectKind,
    name: string,
    id: ObjectId,
    applied: ReadonlyMap<string, LeafValue> | null,
  ): void {
    const { current, options } = this.#inputs;
    const now = current.reader.leaves(id);
    const pointers = new Set([...now.keys(), ...(applied?.keys() ?? [])]);
    const isChanged = changedSince(kind, applied, now);
    // A rollback adds nothing that would be lost.
    const rolledBack = now.get(rolledBackPointer);
    if (Array.isArray(rolledBack))
      for (const pointer of rolledBack) pointers.delete(pointer as string);
    const isStale = [...pointers].some(
      (pointer) =>
        isFileLeaf(kind, pointer) && !isNumberOfInstances(kind, pointer) && isChanged(pointer),
    );
    if (isStale && !options.overwrite) {
      this.stale.push({
        object: kind,
        name,
        pointer: '/deleted',
        applied: null,
        current: null,
        wanted: true,
      });
    }
    this.puts.push({ object: id, pointer: '/deleted', value: true });
    this.puts.push({ object: 'names', pointer: pointerOf(kind, name), value: null });
    this.summary.push({
      kind: 'delete',
      object: kind,
      name,
      fields: [{ pointer: '/deleted', from: null, to: true }],
    });
  }
}
