/**
 * Identifies the objects that past configuration changes affected, named as in the rest of the API: 'service mail',
 * 'host h4', 'setting voters'. Removed objects keep their last name.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectKinds } from '../../../crdt/kinds/kinds.ts';
import { segmentsOf, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import { hostNames } from '../../member/host-names.ts';
import { envDoc, type NodeApi, type PastEdit } from '../../node-api.ts';
import { findHost } from '../find-host.ts';
import { createYielder } from '../yielding.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { parseImageKey } from '../../../crdt/stored-images.ts';

/** An object and one of its fields. Hosts are identified by ID, because their names can change. */
interface Place {
  readonly subject: string;
  /** The field's path within the object. */
  readonly field: string;
}

export type Field = Pick<LeafPut, 'object' | 'pointer'>;

const imageFields = new Map([
  ['images', 'content'],
  ['exposed', 'ports'],
  ['pushed', 'pushed'],
]);
const kinds: readonly string[] = [...objectKinds, 'host', 'image', 'setting'];
const hostIdPattern = /^[0-9a-f]{32}$/;
const idCharsShown = 12;

export class Subjects {
  readonly #node: NodeApi;
  readonly #names = new Map<ObjectId, string>();
  readonly #of = new WeakMap<PastEdit, ReadonlySet<string>>();

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /**
   * Indexes the configuration changes made since the last call by the objects that they affect. Call this before any
   * other method.
   */
  async learn(): Promise<void> {
    const turn = createYielder();
    const { past } = this.#node;
    // Go from oldest to newest, because the edit that created an object contains its name.
    for (const edit of past.edits().toReversed()) {
      if (this.#of.has(edit)) continue;
      const puts = past.writes(edit);
      this.#noteNames(puts);
      this.#of.set(edit, new Set(puts.flatMap((put) => this.#subjectsOf(put))));
      await turn(edit.opCount);
    }
  }

  #noteNames(puts: readonly LeafPut[]): void {
    const kindOf = new Map<string, unknown>();
    for (const { object, pointer, value } of puts)
      if (pointer === '/kind') kindOf.set(object, value);
    for (const { object, pointer, value } of puts) {
      const kind = pointer === '/name' ? kindOf.get(object) : undefined;
      if (typeof kind === 'string' && typeof value === 'string')
        this.#names.set(object as ObjectId, `${kind} ${value}`);
    }
  }

  /** Returns the objects that a field concerns. Assigning a role to a host concerns both the host and the role. */
  #subjectsOf(field: Field): readonly string[] {
    const { subject, field: path } = this.placeOf(field);
    const role = subject.startsWith('host ') ? /^roles\/(.+)$/.exec(path)?.[1] : undefined;
    return role === undefined ? [subject] : [subject, `role ${role}`];
  }

  isAbout(edit: PastEdit, subject: string): boolean {
    return this.#of.get(edit)?.has(subject) === true;
  }

  concerns(field: Field, subject: string): boolean {
    return this.#subjectsOf(field).includes(subject);
  }

  placeOf({ object, pointer }: Field): Place {
    const [group = '', name = '', ...rest] = segmentsOf(pointer);
    if (object === 'names') return { subject: `${group} ${name}`, field: 'name' };
    const path = segmentsOf(pointer).join('/');
    if (object !== 'settings')
      return { subject: this.#names.get(object) ?? `object ${object}`, field: path };
    if (group === 'hosts') return { subject: `host ${name}`, field: rest.join('/') };
    if (group === 'numbers')
      return { subject: `service ${name}`, field: `numbers/${rest.join('/')}` };
    if (group === 'addresses') return { subject: `service ${name}`, field: 'address' };
    const imageField = imageFields.get(group);
    if (imageField !== undefined) {
      const { reference, project } = parseImageKey(name);
      const field = project === undefined ? imageField : `${project}/${imageField}`;
      return { subject: `image ${reference}`, field };
    }
    return { subject: `setting ${group}`, field: [name, ...rest].join('/') };
  }

  /** Formats an object's label, such as 'service mail', for display. A host ID is replaced with the host's name. */
  titleOf(subject: string): string {
    const id = /^host ([0-9a-f]{32})$/.exec(subject)?.[1];
    if (id === undefined) return subject;
    return `host ${hostNames(this.#node).get(id) ?? id.slice(0, idCharsShown)}`;
  }

  /** Replaces host IDs with names in list values, such as the voters or the host on which storage is initialized. */
  valueOf(value: LeafValue): LeafValue {
    if (!Array.isArray(value)) return value;
    const names = hostNames(this.#node);
    return (value as readonly string[]).map((one) => names.get(one) ?? one);
  }

  /** Resolves a host name to its ID, including hosts that are no longer members. */
  #hostId(name: string): string {
    const { id } = this.#node.formerHosts().find((host) => host.name === name) ?? { id: null };
    const isMember = this.#node.hosts().some((host) => host.name === name);
    return id === null || isMember ? findHost(this.#node, name).id : id;
  }

  /**
   * Resolves user input such as 'service mail', 'service/mail' or 'host h4' to the label under which the object's
   * history is indexed. Throws INVALID, NOT_FOUND or AMBIGUOUS.
   */
  find(text: string): string {
    const [, kind = '', name = ''] = /^([a-z]+)[ /](.+)$/.exec(text.trim()) ?? [];
    if (!kinds.includes(kind)) {
      const reason = `${JSON.stringify(text)} is not a valid object: specify a kind and a name, such as 'service mail'; the kinds are ${kinds.join(', ')}`;
      throw invalid(reason);
    }
    const isHost = kind === 'host' && !hostIdPattern.test(name);
    const subject = `${kind} ${isHost ? this.#hostId(name) : name}`;
    const edits = this.#node.past.edits().filter(({ doc }) => doc === envDoc(this.#node));
    if (kind === 'host' || edits.some((edit) => this.isAbout(edit, subject))) return subject;
    throw new ClusterError('NOT_FOUND', { kind, name, list: 'trellis history' });
  }
}

const known = memoized((node: NodeApi) => new Subjects(node));

/**
 * Returns the up-to-date index of which objects each configuration change affected. The index is cached for the
 * lifetime of the node.
 */
export async function subjectsOf(node: NodeApi): Promise<Subjects> {
  const subjects = known(node);
  await subjects.learn();
  return subjects;
}
