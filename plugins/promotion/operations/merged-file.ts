/** Turns merged fields into the objects that `apply` writes, and finds the values that the target lacks for them. */
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { segmentsOf } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { variablesPointer, localVariables } from '../../../crdt/file/project-origin.ts';
import { secretsInTexts, valuesIn } from '../../../crdt/file/templates.ts';
import { effectiveValue } from '../../../crdt/files/model.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { listsOf, objectsOf } from '../../../crdt/kinds/kinds.ts';
import type {
  ConfigObject,
  ObjectKind,
  ObjectLists,
  SpecLists,
} from '../../../crdt/kinds/kinds.ts';
import { isProblem, objectFromLeaves, objectToLeaves } from '../../../crdt/kinds/object.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PromoteAnswer, Question } from '../answers.ts';
import { isLocal, specOf, type Fields } from '../model/fields.ts';
import { objectPath, ownerOf, placeOf, isImagePath, parseImagePath } from '../model/paths.ts';
import { hasPassword } from '../../../crdt/compose/secrets/guess.ts';
import { imagePointer } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { tagAfter } from '../model/images.ts';

type Objects = { readonly kind: ObjectKind; readonly object: ConfigObject }[];

export class MergedFile {
  readonly questions: Question[] = [];
  /** Writes that a file cannot express: images, the owners of new objects, and which variables are local. */
  readonly puts: LeafPut[] = [];
  /** The paths of the objects that are written, or that use a written image. */
  readonly owners: ReadonlySet<string>;
  readonly #view: EnvView;
  readonly #given: ReadonlyMap<string, string>;
  /** For a revert, the values that the target had before, by path. */
  readonly #restored: ReadonlyMap<string, string>;
  readonly #used = new Set<string>();
  readonly #before: Objects = [];
  readonly #after: Objects = [];

  constructor(
    view: EnvView,
    writes: Fields,
    set: Readonly<Record<string, string>>,
    newId: (kind: ObjectKind, name: string) => ObjectId,
    restored: ReadonlyMap<string, string> = new Map(),
  ) {
    this.#view = view;
    this.#restored = restored;
    const values = [...restored].flatMap(([path, value]) => {
      const { kind, name = '' } = placeOf(path) ?? {};
      return kind === 'value' && writes.get(ownerOf(path))?.[1] === true
        ? [[name, value] as const]
        : [];
    });
    this.#given = new Map([...values, ...Object.entries(set)]);
    const groups = Map.groupBy(writes, ([path]) => ownerOf(path));
    const images = new Map(
      writes
        .keys()
        .filter(isImagePath)
        .map((path) => {
          const { reference, service } = parseImagePath(path)!;
          const tag =
            service === undefined ? { reference } : tagAfter(view, writes, service, reference);
          return [path, imagePointer(tag)];
        }),
    );
    const written = new Set(images.values());
    for (const service of view.services.values()) {
      if (!written.has(imagePointer(imageTagOf(view, service)))) continue;
      const owner = objectPath('service', service.name);
      groups.set(owner, groups.get(owner) ?? []);
    }
    this.owners = new Set(groups.keys());
    for (const [owner, fields] of groups) {
      const place = placeOf(owner);
      if (place !== null) this.#add(place, new Map(fields), newId);
      else if (images.has(owner)) this.#setting(images.get(owner)!, writes.get(owner)![1]);
    }
  }

  /** The affected objects before and after the merge. */
  files(fileName: string): { readonly was: DesiredFile; readonly file: DesiredFile } {
    const fileOf = (objects: Objects): DesiredFile => {
      const specs = (of: ObjectKind): readonly unknown[] =>
        objects.flatMap(({ kind, object }) => (kind === of ? specOf(kind, object) : []));
      return { fileName, ...(listsOf(specs) as SpecLists) };
    };
    return { was: fileOf(this.#before), file: fileOf(this.#after) };
  }

  get objects(): Partial<ObjectLists> {
    return listsOf((of) =>
      this.#after.flatMap(({ kind, object }) => (kind === of ? object : [])),
    ) as Partial<ObjectLists>;
  }

  /** Lists the values and secrets of the merged objects, asks for missing ones, and sorts `--set` into the two. */
  values(): {
    rows: PromoteAnswer['values'];
    set: Record<string, string>;
    secrets: Record<string, string>;
  } {
    const [view, { file }] = [this.#view, this.files('')];
    const texts = file.services.flatMap(({ env = {}, command = [] }) => [
      ...Object.values(env),
      ...command,
    ]);
    const names = new Set([
      ...[...(file.values ?? []), ...(file.secrets ?? [])].map(({ name }) => name),
      ...valuesIn(texts),
      ...secretsInTexts(texts),
      ...file.services.flatMap(({ secrets = [] }) => secrets.map(({ secret }) => secret)),
    ]);
    const secretOf = (name: string) =>
      file.secrets?.find((one) => one.name === name) ?? view.secrets.get(name);
    const rows = [...names].toSorted().flatMap((name): PromoteAnswer['values'] => {
      const value = file.values?.find((one) => one.name === name) ?? view.values.get(name);
      const secret = secretOf(name);
      const own =
        this.#given.get(name) ?? view.values.get(name)?.own ?? view.secrets.get(name)?.version;
      if (value === undefined && secret === undefined) return [];
      if (own !== undefined) return [{ name, state: 'set' }];
      if (secret?.generate !== undefined) return [{ name, state: 'generated' }];
      const fallback = value && effectiveValue(value);
      if (fallback !== undefined) return [{ name, state: 'default', default: fallback }];
      this.#ask(secret === undefined ? 'value' : 'secret', name, (value ?? secret)?.description);
      return [{ name, state: 'missing' }];
    });
    const left = [...this.#given].filter(([name]) => names.has(name) || !this.#used.has(name));
    const secrets = left.filter(([name]) => secretOf(name) !== undefined);
    return {
      rows,
      set: Object.fromEntries(left.filter((pair) => !secrets.includes(pair))),
      secrets: Object.fromEntries(
        secrets.map(([name, text]) => [name, Buffer.from(text).toString('base64')]),
      ),
    };
  }

  #add(
    { kind, name }: { kind: ObjectKind; name: string },
    fields: Fields,
    newId: (kind: ObjectKind, name: string) => ObjectId,
  ): void {
    const owner = objectPath(kind, name);
    const current = objectsOf(this.#view, kind).get(name);
    if (current !== undefined) this.#before.push({ kind, object: current });
    if (kind === 'service') this.#noteVariables(name, fields);
    if (fields.get(owner)?.[1] === null) return;
    const leaves = objectToLeaves(kind, current === undefined ? { name } : specOf(kind, current));
    for (const [path, [, to]] of fields) {
      const pointer = path.slice(owner.length);
      const value = isLocal(to) ? this.#localValue(path, leaves.get(pointer)) : to;
      if (value === null) leaves.delete(pointer);
      else if (pointer !== '') leaves.set(pointer, value);
    }
    const id = current?.id ?? newId(kind, name);
    const object = objectFromLeaves(kind, id, leaves);
    if (isProblem(object)) {
      const todo = 'correct the change set, or check the fields given with --keep and --stay';
      const text = `the result is not valid: ${object.detail}`;
      this.questions.push({ kind: 'blocker', subject: owner, text, todo });
      return;
    }
    this.#after.push({ kind, object });
    if (current === undefined && object.source !== '')
      this.puts.push({ object: id, pointer: '/source', value: object.source });
  }

  /** Returns the target's value for a field that each environment sets itself. A variable can be set by its name alone. */
  #localValue(path: string, current: LeafValue | undefined): LeafValue {
    const [, , field, variable = ''] = segmentsOf(`/${path}`);
    const key = field === 'env' && !this.#given.has(path) ? variable : path;
    this.#used.add(key);
    const typed = this.#given.get(key);
    if (field === 'env' && hasPassword(typed?.replaceAll(/\{\{[^}]*\}\}/g, '') ?? ''))
      this.questions.push({
        kind: 'blocker',
        subject: path,
        text: `the value for ${path} contains a password, which every host could read`,
        todo: 'store the password with `trellis secret put NAME`, and write {{secret.NAME}} in its place',
      });
    const value = typed ?? this.#restored.get(path) ?? current;
    if (value === undefined) this.#ask('value', path);
    return value ?? null;
  }

  #noteVariables(service: string, fields: Fields): void {
    const names = new Set(localVariables(this.#view, service));
    for (const [path, [, to]] of fields) {
      const [, , field, variable = ''] = segmentsOf(`/${path}`);
      if (field === 'env' && isLocal(to)) names.add(variable);
      // A removed variable stays listed, because a rollback can bring it back.
      else if (field === 'env' && to !== null) names.delete(variable);
    }
    const after = [...names].toSorted();
    const isNew = !this.#view.services.has(service);
    if (isNew || fields.keys().some((path) => path.split('/')[2] === 'env'))
      this.#setting(variablesPointer(service), after);
  }

  #setting(pointer: string, value: LeafValue): void {
    this.puts.push({ object: 'settings', pointer, value });
  }

  #ask(kind: 'value' | 'secret', subject: string, description?: string): void {
    const about = description === undefined ? '' : ` (${description.slice(0, 200)})`;
    const put =
      kind === 'secret'
        ? `run \`trellis secret put ${subject} --env ${this.#view.env}\` first, or `
        : '';
    const name = subject.replace(/^services\/([^/]+)\/env\/(.+)$/, 'variable $2 of $1');
    const text = `${this.#view.env} has no value for ${kind === 'secret' ? 'secret ' : ''}${name}${about}`;
    this.questions.push({ kind, subject, text, todo: `${put}add --set ${subject}=VALUE` });
  }
}
