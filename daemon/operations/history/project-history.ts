/** Reconstructs the versions of a project by reverting the history's edits in memory, newest first. */
import { imageNotes, type Definition } from '../../../crdt/compose/export/definition.ts';
import type { LeafMap, LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import { variablesPointer } from '../../../crdt/file/project-origin.ts';
import { objectKinds, objectsOf, type ConfigObject } from '../../../crdt/kinds/kinds.ts';
import { commandSource, isFileLeaf, objectFromLeaves } from '../../../crdt/kinds/object.ts';
import { isSecretOf } from '../../../crdt/privileges/project-claims.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import type { Problem } from '../../../crdt/document/problem.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { envDoc, type NodeApi, type PastEdit } from '../../node-api.ts';
import { notFound } from '../../base/only-match.ts';
import { createYielder } from '../yielding.ts';
import { allPartsOf, findEdit } from './past-edits.ts';
import { findProject } from '../projects/find-project.ts';
import { imageLeafOf } from '../../../crdt/stored-images.ts';

export interface ProjectObject extends Definition {
  readonly name: string;
  /** For a service, its entry in the cluster's list of images, and the names of its local variables. */
  readonly image: LeafValue;
  readonly variables: LeafValue;
}

export type ProjectState = ReadonlyMap<string, ProjectObject>;

export interface Version {
  readonly edit: PastEdit;
  readonly writes: readonly LeafPut[];
  readonly before: ProjectState;
  readonly after: ProjectState;
}

/** An instance can walk the history once. */
export class ProjectHistory {
  readonly project: string;
  readonly current: ProjectState;
  readonly #node: NodeApi;
  readonly #leaves = new Map<LeafPut['object'], Map<string, LeafValue>>();

  constructor(node: NodeApi, name: string) {
    this.#node = node;
    this.project = findProject(node, name).name;
    if (this.project === commandSource) throw notFound('project', name);
    this.#track('settings');
    for (const kind of objectKinds)
      for (const { id } of objectsOf(node.envView(), kind).values()) this.#track(id);
    this.current = this.#state();
  }

  async *versions(): AsyncGenerator<Version> {
    const [node, turn, seen] = [this.#node, createYielder(), new Set<PastEdit>()];
    for (const edit of node.past.edits()) {
      if (edit.doc !== envDoc(node) || seen.has(edit)) continue;
      await turn(edit.opCount);
      const parts = allPartsOf(node, edit);
      for (const part of parts) seen.add(part);
      const writes = parts.flatMap((part) => node.past.writes(part));
      if (!writes.some((put) => this.#concerns(put))) continue;
      const changes = parts
        .flatMap((part) => node.past.changes(part))
        .filter((put) => this.#concerns(put));
      if (changes.some(({ before }) => before === undefined)) return;
      // Reverting a concurrent edit of the same field has also reverted this one.
      for (const { object, pointer, before = null, value } of changes)
        if (equalLeaves(this.#leaves.get(object)!.get(pointer) ?? null, before))
          this.#leaves.get(object)!.set(pointer, value);
      const after = this.#state();
      for (const { object, pointer, before = null } of changes.toReversed())
        this.#leaves.get(object)!.set(pointer, before);
      const before = this.#state();
      const hasServices = after.values().some(({ kind }) => kind === 'service');
      if (hasServices && differingObjects(before, after).length > 0)
        yield { edit, writes, before, after };
    }
  }

  /** Finds a version by a prefix of its edit's hash. */
  async find(prefix: string): Promise<Version> {
    for await (const version of this.versions())
      if (version.edit.hash.startsWith(prefix) && findEdit(this.#node, prefix) === version.edit)
        return version;
    throw notFound('version', prefix, `trellis project versions ${this.project}`);
  }

  /** Returns the state to which an edit would lead. */
  stateAfter(puts: readonly LeafPut[]): ProjectState {
    const all = new Map([...this.#leaves].map(([id, leaves]) => [id, new Map(leaves)]));
    for (const { object, pointer, value } of puts)
      if (pointer === '/source' && value === this.project && !all.has(object))
        all.set(object, new Map());
    for (const { object, pointer, value } of puts) all.get(object)?.set(pointer, value);
    return this.#state(all);
  }

  #concerns({ object, pointer }: LeafPut): boolean {
    if (object !== 'settings') return this.#track(object);
    return pointer.startsWith('/images/') || pointer.startsWith(variablesPointer(''));
  }

  /** Copies an object's fields if it belongs to the project, or did when it was removed. */
  #track(object: LeafPut['object']): boolean {
    if (this.#leaves.has(object)) return true;
    const reader = this.#node.reader(envDoc(this.#node));
    const [kind, name, source] = ['/kind', '/name', '/source'].map((at) => reader.leaf(object, at));
    const isSecret =
      kind === 'secret' && source === commandSource && isSecretOf(this.project, String(name));
    if (object === 'settings' || source === this.project || isSecret)
      this.#leaves.set(object, new Map(reader.leaves(object)));
    return this.#leaves.has(object);
  }

  #state(all = this.#leaves): ProjectState {
    const settings = all.get('settings')!;
    const objects = [...all.values()].flatMap((leaves) => objectOf(leaves, settings) ?? []);
    return new Map(objects.map((one) => [`${one.kind} ${one.name}`, one]));
  }
}

/** Leaves out what commands such as `stop` and `restart` set, so that they make no version. */
function objectOf(all: LeafMap, settings: LeafMap): ProjectObject | null {
  const kind = objectKinds.find((one) => one === all.get('/kind'));
  if (kind === undefined || all.get('/deleted') === true) return null;
  const isKept = (at: string): boolean =>
    isFileLeaf(kind, at) || ['/name', '/source', '/version'].includes(at);
  const leaves = new Map([...all].filter(([at, value]) => value !== null && isKept(at)));
  const [name, version] = [String(all.get('/name')), all.get('/version')];
  const user = { image: String(all.get('/image') ?? ''), source: String(all.get('/source')) };
  const image = imageLeafOf(user, (pointer) => settings.get(pointer));
  const notes =
    kind === 'secret' && version ? [`value ${String(version).slice(0, 8)}`] : imageNotes(image);
  return {
    kind,
    name,
    leaves,
    notes,
    image,
    variables: settings.get(variablesPointer(name)) ?? null,
  };
}

export function differingObjects(a: ProjectState, b: ProjectState): readonly string[] {
  return [...new Set([...a.keys(), ...b.keys()])].filter((title) => {
    const [one, other] = [a.get(title), b.get(title)];
    if (one === undefined || other === undefined || !equalLeaves(one.notes, other.notes))
      return true;
    return !isSameValue(contentOf(one), contentOf(other));
  });
}

/** Fills in the defaults, because spelling one out changes nothing. */
export function contentOf({ kind, leaves }: Definition): ConfigObject | Problem {
  return objectFromLeaves(kind, '' as ObjectId, leaves);
}
