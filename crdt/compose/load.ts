/**
 * Loads the Compose files of a project into one tree, resolving `extends` and `include` and merging later files over
 * earlier ones.
 */
import { join, type FileNode, type FileErrors } from '../file/file-tree.ts';
import { withExtends } from './extend.ts';
import { withIncluded } from './include.ts';
import { mergeFiles, withoutTags } from './merge.ts';
import { entriesOf, mapEntries, nodeAt } from './nodes.ts';
import { treeOf, withVariables, type ComposeText, type Loading } from './parse-file.ts';
import { rebased } from './rebase.ts';
import { flagOf } from '../file/field-reader.ts';

/** Returns the merged tree, or null if a file cannot be parsed. All problems are added to the loading errors. */
export function loadFiles(texts: readonly ComposeText[], loading: Loading): FileNode | null {
  const trees = texts.flatMap((one) => (isEmptyFile(one.text) ? [] : treeOf(one, loading.errors)));
  const services = trees.flatMap((tree) => entriesOf(nodeAt(tree ?? undefined, 'services')));
  const names = services.map(({ key }) => key);
  let whole: FileNode | null = null;
  for (const tree of trees) {
    if (tree === null) return null;
    const own = rebased(withVariables(tree, loading), loading.base);
    const made = withIncluded(withExtends(own, loading, names), loading, loadFiles);
    whole = whole === null ? made : mergeFiles(whole, made);
  }
  if (whole !== null) return withPlainFlags(withoutTags(whole), loading.errors);
  const [first] = texts;
  loading.errors.add({ line: 1, column: 1, file: first?.fileName ?? '' }, '', 'is empty');
  return null;
}

/** Whether a file has no content. Users often keep an override file with every line commented out. */
function isEmptyFile(text: string): boolean {
  return text.split('\n').every((line) => /^\s*(#.*|---\s*)?$/.test(line));
}

/** Paths of the boolean fields. `*` matches every key of a map and every item of a list. */
const flagPaths: readonly (readonly string[])[] = [
  'services.*.depends_on.*.required',
  'services.*.depends_on.*.restart',
  'services.*.env_file.*.required',
  'services.*.healthcheck.disable',
  'services.*.volumes.*.read_only',
  'services.*.volumes.*.volume.nocopy',
  'services.*.volumes.*.bind.create_host_path',
  'services.*.x-trellis.spread',
  'networks.*.internal',
  'networks.*.external',
  'volumes.*.external',
  'secrets.*.external',
  'configs.*.external',
].map((path) => path.split('.'));

/**
 * Normalizes nested boolean fields. Docker Compose accepts `True`, `yes` and `on`, including from variables. This
 * function rewrites them as `true` or `false` and rejects other values, so that later code cannot mistake an unknown
 * value for false.
 */
function withPlainFlags(tree: FileNode, errors: FileErrors): FileNode {
  return flagPaths.reduce((node, keys) => rewrite(node, keys, '', errors), tree);
}

function rewrite(
  node: FileNode,
  [key, ...rest]: readonly string[],
  path: string,
  errors: FileErrors,
): FileNode {
  if (key === undefined) return plainFlag(node, path, errors);
  if (node.kind === 'list')
    return key === '*'
      ? { ...node, items: node.items.map((item) => rewrite(item, rest, path, errors)) }
      : node;
  return mapEntries(node, ({ key: name, value }) =>
    key === '*' || key === name ? rewrite(value, rest, join(path, name), errors) : value,
  );
}

function plainFlag(node: FileNode, path: string, errors: FileErrors): FileNode {
  // Older Compose files write `external: { name: … }` instead of a boolean; leave that form unchanged.
  if (node.kind === 'map' && path.endsWith('.external')) return node;
  if (node.kind === 'scalar') {
    if (node.value === null) return node;
    const value = flagOf(node.text);
    if (value !== null) return { ...node, value, text: String(value) };
  }
  errors.add(node, path, `${path} must be true or false`);
  return node;
}
