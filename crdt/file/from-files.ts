/**
 * Resolves `{ from: FILE }` in the `files` section. The client uploads these files with the desired-state file, so the
 * daemon never opens a path named in it.
 */
import { flagOf, valueOf } from './field-reader.ts';
import type { FileErrors, FileNode } from './file-tree.ts';
import { mapEntries, scalarAt, mapAt } from '../compose/nodes.ts';

/** A file that is sent along with a desired-state file, either as text or as the hash of separately uploaded contents. */
export interface SentFile {
  /** The path as written in the desired-state file. */
  readonly from: string;
  /** Set if the file was referenced as `{ from: FILE, exact: true }`. */
  readonly isExact?: boolean | undefined;
  readonly text?: string | undefined;
  readonly blob?: string | undefined;
}

export interface FromFile {
  readonly from: string;
  readonly isExact: boolean;
  readonly isTemplate: boolean;
  readonly node: FileNode;
}

export function mapFromFiles(tree: FileNode, replace: (named: FromFile) => FileNode): FileNode {
  const body = (node: FileNode): FileNode =>
    mapEntries(node, ({ key, value }) => {
      if (key === 'variants' && value.kind === 'list')
        return { ...value, items: value.items.map(body) };
      const named = key === 'template' || key === 'content' ? fromIn(value) : null;
      return named === null ? value : replace({ ...named, isTemplate: key === 'template' });
    });
  return mapEntries(tree, ({ key, value }) =>
    key === 'files' ? mapEntries(value, (file) => body(file.value)) : value,
  );
}

function fromIn(node: FileNode): Omit<FromFile, 'isTemplate'> | null {
  if (node.kind !== 'map') return null;
  const { from, exact, ...rest } = Object.fromEntries(node.entries.map((e) => [e.key, e.value]));
  const isExact = exact === undefined ? false : flagOf(valueOf(exact));
  if (from?.kind !== 'scalar' || isExact === null || Object.keys(rest).length > 0) return null;
  return { from: from.text, isExact, node };
}

export function withSentFiles(
  tree: FileNode,
  sent: readonly SentFile[],
  errors: FileErrors,
): FileNode {
  return mapFromFiles(tree, ({ from, isExact, isTemplate, node }) => {
    const found = sent.find((one) => one.from === from && (one.isExact ?? false) === isExact);
    if (found?.text !== undefined) return scalarAt(node, found.text);
    if (found?.blob !== undefined && !isTemplate)
      return mapAt(node, { blob: scalarAt(node, found.blob) });
    const words =
      found === undefined
        ? 'was not uploaded; use `trellis apply -f`, or put its contents inline'
        : 'cannot be a template, which must be text of at most 64 kB; use content instead';
    errors.add(node, 'files', `files: ${JSON.stringify(from.slice(0, 200))} ${words}`);
    return scalarAt(node, '');
  });
}
