/**
 * Resolves `extends`, which lets a service inherit the fields of a service in the same file or another file. Top-level
 * declarations of the other file, such as volumes, are not inherited, and neither are the services that the base
 * service depends on.
 */
import type { FileNode, MapEntry, Place } from '../file/file-tree.ts';
import { mergeService } from './merge.ts';
import { entryOf, textIn, scalarText, withoutEntry, nodeAt, mapEntries } from './nodes.ts';
import { treeOf, withVariables, type Loading } from './parse-file.ts';
import { directoryOf, shownPath } from './paths.ts';
import { rebased } from './rebase.ts';

const field = 'extends';

/** The file in which a base service is looked up, and the services in that file. */
interface Source {
  readonly services: readonly MapEntry[];
  /** The file name as given in `extends`, or '' for the current file. */
  readonly file: string;
}

/** Resolves `extends` in all services of a file. `names` lists the services in all files of the project. */
export function withExtends(tree: FileNode, loading: Loading, names: readonly string[]): FileNode {
  const services = nodeAt(tree, 'services');
  if (services?.kind !== 'map') return tree;
  if (!services.entries.some(({ value }) => entryOf(value, field) !== undefined)) return tree;
  const work = new ExtendsResolver(loading, names);
  const own = { services: services.entries, file: '' };
  const extended = mapEntries(services, (entry) => work.whole(entry, own));
  return mapEntries(tree, ({ key, value }) => (key === 'services' ? extended : value));
}

class ExtendsResolver {
  readonly #loading: Loading;
  readonly #names: readonly string[];
  /**
   * The services of files referenced by `extends`, cached by file path. Null means that the file was unreadable and the
   * error was already reported.
   */
  readonly #others = new Map<string, readonly MapEntry[] | null>();

  constructor(loading: Loading, names: readonly string[]) {
    this.#loading = loading;
    this.#names = names;
  }

  /** Merges a service with its base services. `trail` lists the services visited so far, to detect cycles. */
  whole(entry: MapEntry, from: Source, trail: readonly string[] = []): FileNode {
    const service = entry.value;
    const extended = entryOf(service, field);
    if (service.kind !== 'map' || extended === undefined) return service;
    const own = withoutEntry(service, field);
    const declared = extended.value;
    const name = scalarText(declared) ?? textIn(declared, 'service') ?? '';
    const file = textIn(declared, 'file') ?? from.file;
    const path = `services.${entry.key}.${field}`;
    const place = (one: string, of: string): string => (of === '' ? one : `${one} in ${of}`);
    const way = [...trail, place(entry.key, from.file)];
    if (way.includes(place(name, file))) {
      const words = `${path}: ${way.join(', ')} extend each other in a cycle`;
      this.#loading.errors.add(extended.at, path, words);
      return own;
    }
    const services = file === from.file ? from.services : this.#servicesOf(file, declared, path);
    const found = services?.find(({ key }) => key === name);
    if (services !== null && found === undefined)
      this.#loading.errors.add(
        extended.at,
        path,
        name === ''
          ? `${path} must specify a service`
          : `${path}: no such service: ${place(name, file)}`,
      );
    if (services === null || found === undefined) return own;
    const isOther = file !== from.file;
    // Interpolate only the services that are extended, because the others may use variables that are not set.
    const value =
      isOther || from.file !== '' ? withVariables(found.value, this.#loading) : found.value;
    const base = this.whole({ ...found, value }, { services, file }, way);
    return mergeService(isOther ? withoutExternalDependencies(base, this.#names) : base, own);
  }

  #servicesOf(file: string, at: Place, path: string): readonly MapEntry[] | null {
    const known = this.#others.get(file);
    if (known !== undefined) return known;
    const { files, errors } = this.#loading;
    const text = files.text(file);
    if (text === null) errors.add(at, path, `${path}: ${file}: no such file`);
    const tree = text === null ? null : treeOf({ text, fileName: shownPath(file) }, errors);
    const services =
      tree === null ? undefined : entryOf(rebased(tree, directoryOf(file)), 'services')?.value;
    if (tree !== null && services?.kind !== 'map')
      errors.add(at, path, `${path}: ${file} has no services`);
    const found = services?.kind === 'map' ? services.entries : null;
    this.#others.set(file, found);
    return found;
  }
}

/** Drops `depends_on` and `links` entries inherited from another file if they refer to services outside this project. */
function withoutExternalDependencies(service: FileNode, here: readonly string[]): FileNode {
  const isHere = (name: string): boolean => here.includes(name);
  const kept = (node: FileNode): FileNode => {
    if (node.kind === 'map')
      return { ...node, entries: node.entries.filter(({ key }) => isHere(key)) };
    if (node.kind !== 'list') return node;
    return { ...node, items: node.items.filter((item) => isHere(targetOf(item))) };
  };
  return mapEntries(service, ({ key, value }) =>
    ['depends_on', 'links'].includes(key) ? kept(value) : value,
  );
}

/** Returns the service name of a link, such as 'db' for 'db:database'. */
function targetOf(item: FileNode): string {
  return (scalarText(item) ?? '').split(':')[0] ?? '';
}
