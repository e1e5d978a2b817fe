/**
 * Computes the edit that `apply` makes, using a three-way comparison of the file, the current environment, and the
 * environment after the last apply of the same source.
 *
 * - Only fields that differ are written, so applying a file twice changes nothing the second time.
 * - A differing field that was changed elsewhere since the last apply is stale, and then nothing is written unless
 *   `overwrite` is set. Nothing is stale on a source's first apply. Making a default explicit does not count as a
 *   change.
 * - An object belongs to the source that created it, and fields that this source omits revert to their defaults. For
 *   another file's object, only the listed fields are written and ownership does not change. The first file that lists
 *   an object created by a command adopts it. `overwrite` adopts every listed object.
 * - Objects of this source that are no longer in the file are reported, and removed only with `prune`. Another file's
 *   objects are never pruned.
 * - Fields set by commands (`isEnabled`, `restarts`) are never touched.
 *
 * An export that was edited by hand is handled differently; see `was`.
 */
import type { DesiredFile } from './desired-file.ts';
import type { ObjectId } from '../ids.ts';
import { deletionPuts } from '../document/deletion.ts';
import type { LeafSource } from '../document/leaf-source.ts';
import type { LeafPut, LeafReader, LeafValue, LeafMap } from '../document/leaves.ts';
import { objectKinds, objectsOf, specsIn } from '../kinds/kinds.ts';
import type { ConfigObject, ObjectKind } from '../kinds/kinds.ts';
import {
  commandSource,
  isFileLeaf,
  objectToLeaves,
  areEquivalent,
  objectFromLeaves,
} from '../kinds/object.ts';
import type { EnvView } from '../model.ts';
import { equalLeaves, pointerOf } from '../document/leaves.ts';
import type { ApplyResult, ChangeSummary, FieldChange, StaleField } from './apply-result.ts';
import { editMessage } from './edit-message.ts';
import { addressPuts, numberPuts } from './number-allocation.ts';
import { compareText } from '../codec.ts';
import { isComposeProject } from '../projects/project.ts';

/**
 * The path of the service field that lists which other fields a rollback has changed since the service's file was
 * applied.
 */
export const rolledBackPointer = '/rolledBack';

export interface ApplyInputs {
  readonly file: DesiredFile;
  /** The name that marks objects as belonging to this file, by convention the file's path. */
  readonly source: string;
  /** The name under which older releases recorded this file as the owner of its objects. They did not include the path. */
  readonly former?: LegacySource;
  readonly current: { readonly view: EnvView; readonly reader: LeafSource };
  /** The configuration right after this file was last applied, or null if it was never applied. */
  readonly lastApplied: LeafReader | null;
  readonly options: { readonly prune: boolean; readonly overwrite: boolean };
  /**
   * When a user edits exported configuration, the export as it was before the edit. If set, only the differences
   * between the two texts are written: other fields keep their current values, objects keep their owning file, and
   * objects deleted from the text are removed. A field whose current value matches neither text is reported as changed
   * by someone else. The next apply of an object's own file treats the edit as if a command had made it.
   */
  readonly was?: DesiredFile;
  /** With `was`, the project that gets the objects which the user added. Otherwise they belong to no file. */
  readonly project?: string | undefined;
  /** Set if the file's backup schedule replaces one that is a setting of the project, which is not a conflict. */
  readonly replacesBackup?: boolean;
  /** Returns a unique ID for a new object. */
  readonly newId: (kind: ObjectKind, name: string) => ObjectId;
}

export interface LegacySource {
  readonly name: string;
  /**
   * Groups of objects that were created by the same apply. Older releases recorded only the file name as an object's
   * owner, so the groups are needed to tell apart different files with the same name.
   */
  readonly together: readonly (readonly ObjectId[])[];
}

export function applyEdits(inputs: ApplyInputs): ApplyResult {
  const work = new EditBuilder(inputs);
  const objects = leavesIn(inputs.file);
  if (inputs.was === undefined) {
    for (const one of objects) work.write(one);
    work.removeAbsent();
  } else {
    const before = leavesIn(inputs.was);
    const known = new Map(before.map((one) => [`${one.kind} ${one.name}`, one.leaves]));
    for (const one of objects) work.change(one, known.get(`${one.kind} ${one.name}`) ?? null);
    work.removeFrom(before);
  }
  const { puts, summary, stale } = work;
  const { source, was } = inputs;
  const edit = {
    message: editMessage(summary, was === undefined ? source : undefined),
    ...(was === undefined ? { source } : {}),
    puts: stale.length > 0 ? [] : [...puts, ...numberPuts(inputs, summary), ...addressPuts(inputs)],
  };
  return { edit, summary, stale };
}

/**
 * Lists the changes that `apply --prune` would make, for `trellis diff`. It includes fields that `apply` would refuse
 * to overwrite because someone else changed them.
 */
export function diffFile(
  inputs: Pick<ApplyInputs, 'file' | 'source' | 'former' | 'current'>,
): readonly ChangeSummary[] {
  // Do not list an object if the only change is which file owns it.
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
    specsIn(file, kind).map((spec) => ({
      kind,
      name: spec.name,
      leaves: objectToLeaves(kind, spec),
    })),
  );
}

class EditBuilder {
  readonly #inputs: ApplyInputs;
  readonly puts: LeafPut[] = [];
  readonly summary: ChangeSummary[] = [];
  readonly stale: StaleField[] = [];
  /** The objects that the file lists, as '<kind> <name>'. */
  readonly #named = new Set<string>();

  constructor(inputs: ApplyInputs) {
    this.#inputs = inputs;
  }

  write({ kind, name, leaves: wanted }: FileObject): void {
    this.#named.add(`${kind} ${name}`);
    wanted.set('/source', this.#inputs.source);
    const id = this.#find(kind, name);
    if (id === null) this.#create(kind, name, wanted);
    else this.#update(kind, name, id, wanted);
  }

  /** Writes the user's edits to one exported object. `was` is null if the object was not in the export. */
  change({ kind, name, leaves: wanted }: FileObject, was: LeafMap | null): void {
    this.#named.add(`${kind} ${name}`);
    const id = this.#find(kind, name);
    // Someone else created or removed the object since the export.
    if ((id === null) !== (was === null)) {
      const [current, applied] = id === null ? [null, name] : [name, null];
      this.stale.push({ object: kind, name, pointer: '/name', applied, current, wanted: name });
      return;
    }
    if (id === null || was === null) {
      wanted.set('/source', this.#inputs.project ?? commandSource);
      this.#create(kind, name, wanted);
      return;
    }
    const now = this.#inputs.current.reader.leaves(id);
    // Making a default explicit does not count as a change.
    const isChanged = (pointer: string): boolean =>
      !areEquivalent(kind, now, new Map(now).set(pointer, was.get(pointer) ?? null));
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

  /** Removes the objects that the user deleted from the exported text. */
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

  /**
   * Returns a function that checks whether an object missing from the file still belongs to it. If an older release
   * recorded only the file name as the owner, the object must also have been created together with one that the file
   * still lists.
   */
  #ownership(): (object: Pick<ConfigObject, 'id' | 'source'>) => boolean {
    const { source, former, current, file } = this.#inputs;
    const named = new Set(
      [...file.services, ...(file.storage ?? [])].flatMap(({ name }) => [
        current.view.services.get(name)?.id,
        current.view.storage.get(name)?.id,
      ]),
    );
    const siblings = new Set(
      (former?.together ?? []).filter((group) => group.some((id) => named.has(id))).flat(),
    );
    return (object) =>
      object.source === source || (object.source === former?.name && siblings.has(object.id));
  }

  /**
   * Lists the stored objects that fail validation. They still belong to a file, so `--prune` must be able to remove
   * them.
   */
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

  /** Finds an object by name, even an invalid one, so that applying the file can repair it. */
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

  #create(kind: ObjectKind, name: string, wanted: LeafMap): void {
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
      this.#noteForeign({ kind, name, leaves: wanted }, now, String(owner));
    }
    const after = isOurs ? inFile(kind, now, wanted) : new Map([...now, ...wanted]);
    // Adding or omitting a default value does not count as a change.
    const isSame = areEquivalent(kind, now, after);
    const wasChanged = changedSince(kind, applied, now);
    const isSetting = (pointer: string): boolean =>
      kind === 'site'
        ? owner === commandSource && isComposeProject(current.view, source)
        : this.#inputs.replacesBackup === true && pointer.startsWith('/backup/');
    const isChanged = (pointer: string): boolean => !isSetting(pointer) && wasChanged(pointer);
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
      // A field that a rollback changed may be overwritten without a conflict, provided that the file now has a
      // different value than the one that was rolled back.
      const isStale = !options.overwrite && !isNewer(pointer, to) && isChanged(pointer);
      if (isFileField && isStale) {
        const was = applied?.get(pointer) ?? null;
        this.stale.push({ object: kind, name, pointer, applied: was, current: from, wanted: to });
      }
      fields.push({ pointer, from, to });
      this.puts.push({ object: id, pointer, value: to });
    }
    if (fields.length === 0) return;
    if (rolledBack !== null)
      this.puts.push({ object: id, pointer: rolledBackPointer, value: null });
    // Repair the index from names to objects: its entry may be missing, or point to another object that was
    // concurrently created with the same name.
    const index = pointerOf(kind, name);
    if (current.reader.leaf('names', index) !== id)
      this.puts.push({ object: 'names', pointer: index, value: id });
    this.summary.push({ kind: 'update', object: kind, name, fields });
  }

  /**
   * Reports the fields that this file omits from an object owned by another file. They keep their values, because only
   * the owning file resets omitted fields to their defaults.
   */
  #noteForeign({ kind, name, leaves: wanted }: FileObject, now: LeafMap, owner: string): void {
    const fields = pointersToCompare(kind, new Map(), now)
      .filter((pointer) => !wanted.has(pointer) && (now.get(pointer) ?? null) !== null)
      .map((pointer) => ({ pointer, from: now.get(pointer) ?? null, to: null }))
      .filter(({ pointer }) => !isDefault(kind, now, pointer));
    if (fields.length > 0)
      this.summary.push({ kind: 'foreign', object: kind, name, fields, owner });
  }

  /** Deletes an object. `applied` is the state that the user last saw, or null if it is unknown. */
  #delete(kind: ObjectKind, name: string, id: ObjectId, applied: LeafMap | null): void {
    const { current, options } = this.#inputs;
    const now = current.reader.leaves(id);
    const pointers = new Set([...now.keys(), ...(applied?.keys() ?? [])]);
    const isChanged = changedSince(kind, applied, now);
    // Ignore fields that a rollback changed when checking whether someone modified the object that is about to be
    // deleted.
    const rolledBack = now.get(rolledBackPointer);
    if (Array.isArray(rolledBack)) for (const one of rolledBack) pointers.delete(one as string);
    const isStale = [...pointers].some(
      (one) => isFileLeaf(kind, one) && !isNumberOfInstances(kind, one) && isChanged(one),
    );
    const pointer = '/deleted';
    if (isStale && !options.overwrite)
      this.stale.push({ object: kind, name, pointer, applied: null, current: null, wanted: true });
    this.puts.push(...deletionPuts(id, current.view.problems));
    this.puts.push({ object: 'names', pointer: pointerOf(kind, name), value: null });
    const fields = [{ pointer, from: null, to: true }];
    this.summary.push({ kind: 'delete', object: kind, name, fields });
  }
}

/** Returns an object's stored fields, with every field that a file can set replaced by its value in `file`. */
function inFile(kind: ObjectKind, now: LeafMap, file: LeafMap): LeafMap {
  const others = [...now].filter(([pointer]) => !isFileLeaf(kind, pointer));
  return new Map([...others, ...file]);
}

/**
 * Returns a function that checks whether a field changed since the last apply. If there was no previous apply, no field
 * counts as changed.
 */
function changedSince(
  kind: ObjectKind,
  applied: LeafMap | null,
  now: LeafMap,
): (pointer: string) => boolean {
  if (applied === null) return () => false;
  const isOther = (pointer: string): boolean =>
    !equalLeaves(now.get(pointer) ?? null, applied.get(pointer) ?? null);
  let isSame: boolean | undefined;
  return (pointer) => {
    if (!isOther(pointer)) return false;
    isSame ??= areEquivalent(kind, applied, now);
    if (isSame) return false;
    // Check the effect of this field alone. The object may differ because of another field, while this one was only set
    // explicitly to its default.
    const alone = new Map(applied).set(pointer, now.get(pointer) ?? null);
    return !areEquivalent(kind, applied, alone);
  };
}

/**
 * Whether a field is a service's instance count. Scaling is routine, so `--prune` may remove a service even if someone
 * has changed its count.
 */
function isNumberOfInstances(kind: ObjectKind, pointer: string): boolean {
  return kind === 'service' && pointer.startsWith('/count/');
}

/** Whether a stored field has its default value, so that removing it would change nothing. */
function isDefault(kind: ObjectKind, now: LeafMap, pointer: string): boolean {
  const without = new Map(now);
  without.delete(pointer);
  const read = (leaves: LeafMap): string =>
    JSON.stringify(objectFromLeaves(kind, '' as ObjectId, leaves));
  return read(now) === read(without);
}

/**
 * Returns the sorted paths of the fields to compare with a file: those that the file sets and, if `now` is given, all
 * other stored fields that a file can set. Pass `now` if the file owns the object, because omitted fields then revert
 * to their defaults.
 */
function pointersToCompare(kind: ObjectKind, wanted: LeafMap, now: LeafMap | null): string[] {
  const pointers = new Set(wanted.keys());
  for (const pointer of now?.keys() ?? []) if (isFileLeaf(kind, pointer)) pointers.add(pointer);
  return [...pointers].toSorted(compareText);
}
