/** Helpers that read and modify the syntax tree of a Compose file. */
import type { FileNode, MapEntry, MapNode, Place, ScalarNode } from '../file/file-tree.ts';

export function scalarText(node: FileNode | undefined): string | undefined {
  return node?.kind === 'scalar' && node.value !== null ? node.text : undefined;
}

export function entriesOf(node: FileNode | undefined): readonly MapEntry[] {
  return node?.kind === 'map' ? node.entries : [];
}

export function entryOf(node: FileNode | undefined, key: string): MapEntry | undefined {
  return node?.kind === 'map' ? node.entries.find((entry) => entry.key === key) : undefined;
}

export function nodeAt(
  node: FileNode | undefined,
  ...keys: readonly string[]
): FileNode | undefined {
  return keys.reduce((outer, key) => entryOf(outer, key)?.value, node);
}

/** Returns the string under a map key, or undefined if it is missing, null or not a scalar. */
export function textIn(node: FileNode | undefined, key: string): string | undefined {
  return scalarText(nodeAt(node, key));
}

/** Returns a map with the value of each entry replaced by the result of `change`. Other nodes are returned unchanged. */
export function mapEntries(node: FileNode, change: (entry: MapEntry) => FileNode): FileNode {
  if (node.kind !== 'map') return node;
  return { ...node, entries: node.entries.map((entry) => ({ ...entry, value: change(entry) })) };
}

export function withoutEntry(map: MapNode, key: string): MapNode {
  return { ...map, entries: map.entries.filter((entry) => entry.key !== key) };
}

/** Returns a node as a list: a single value becomes one item, and a missing or null value becomes an empty list. */
export function itemsOf(node: FileNode | undefined): readonly FileNode[] {
  if (node === undefined) return [];
  if (node.kind === 'list') return node.items;
  return node.kind === 'scalar' && node.value === null ? [] : [node];
}

/** Returns the strings of a list or a single value, skipping other items. */
export function textsOf(node: FileNode | undefined): string[] {
  return itemsOf(node).flatMap((item) => scalarText(item) ?? []);
}

export function placeOf({ line, column, file }: Place): Place {
  return { line, column, ...(file === undefined ? {} : { file }) };
}

/** Lists the scalar values at any depth. */
export function scalarsIn(node: FileNode | undefined): readonly ScalarNode[] {
  if (node?.kind === 'scalar') return [node];
  if (node?.kind === 'list') return node.items.flatMap(scalarsIn);
  return entriesOf(node).flatMap(({ value }) => scalarsIn(value));
}

export function scalarAt(at: Place, value: string | number | null): ScalarNode {
  return { kind: 'scalar', value, text: String(value ?? ''), ...placeOf(at) };
}

export function mapAt(at: Place, fields: Readonly<Record<string, FileNode>>): MapNode {
  const entries = Object.entries(fields).map(([key, value]) => ({ key, at: placeOf(at), value }));
  return { kind: 'map', entries, ...placeOf(at) };
}

/** Converts a node to plain data. `convert` gets each scalar with its key, which is '' in a list. */
export function toPlain(
  node: FileNode,
  convert: (scalar: ScalarNode, key: string) => unknown,
  key = '',
): unknown {
  if (node.kind === 'scalar') return convert(node, key);
  if (node.kind === 'list') return node.items.map((item) => toPlain(item, convert));
  return Object.fromEntries(
    node.entries.map((one) => [one.key, toPlain(one.value, convert, one.key)]),
  );
}
