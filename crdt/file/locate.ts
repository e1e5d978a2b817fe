/** Finds source positions by key path, for errors that are detected after parsing. */
import type { FileNode, MapEntry, FileErrors, ErrorDetails } from './file-tree.ts';
import { entryOf, nodeAt, entriesOf } from '../compose/nodes.ts';

/** A path of keys and list indexes from the root of the file. */
export type Where = readonly (string | number)[];

export function pathOf(where: Where): string {
  return where
    .map((part) => (typeof part === 'number' ? `[${part}]` : `.${part}`))
    .join('')
    .slice(1);
}

/** Returns the keys of a section as written, including those of objects with errors. */
export function keysIn(tree: FileNode, section: string): readonly string[] {
  return entriesOf(nodeAt(tree, section)).map(({ key }) => key);
}

/** Returns the source position of a path, or of its deepest existing ancestor. */
export function locate(tree: FileNode, where: Where): { line: number; column: number } {
  let node: FileNode = tree;
  let place: { line: number; column: number } = tree;
  for (const part of where) {
    const entry: MapEntry | undefined = typeof part === 'string' ? entryOf(node, part) : undefined;
    const next: FileNode | undefined =
      node.kind === 'list' && typeof part === 'number' ? node.items[part] : entry?.value;
    if (next === undefined) break;
    place = entry?.at ?? next;
    node = next;
  }
  return place;
}

export type Report = (where: Where, words: string, details?: ErrorDetails) => void;

export function reporterFor(tree: FileNode, errors: FileErrors): Report {
  return (where, words, details) =>
    errors.add(locate(tree, where), pathOf(where), `${pathOf(where)}: ${words}`, details);
}
