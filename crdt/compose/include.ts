/**
 * Resolves `include`, which merges another Compose project into this one. The included project uses its own directory
 * and `.env` file, but this project's variables take precedence. Anything that both files declare must be identical in
 * both.
 */
import type { FileNode, MapEntry, MapNode } from '../file/file-tree.ts';
import { readVariables } from './env-text.ts';
import { entriesOf, entryOf, itemsOf, nodeAt, textIn, textsOf, withoutEntry } from './nodes.ts';
import type { ComposeText, Loading } from './parse-file.ts';
import { directoryOf, joined, shownPath } from './paths.ts';
import type { Variables } from './variables.ts';

type Load = (texts: readonly ComposeText[], loading: Loading) => FileNode | null;

const field = 'include';
const sections = ['services', 'volumes', 'networks', 'secrets', 'configs', 'models'] as const;

/** Merges included projects into the tree. `load` reads the files of a project as one tree. */
export function withIncluded(tree: FileNode, loading: Loading, load: Load): FileNode {
  const included = entryOf(tree, field);
  if (tree.kind !== 'map' || included === undefined) return tree;
  let whole = withoutEntry(tree, field);
  for (const item of itemsOf(included.value)) {
    const project = projectOf(item, loading);
    const other = project === null ? null : load(project.texts, project.loading);
    if (project !== null && other !== null) whole = withAll(whole, other, project.loading);
  }
  return whole;
}

/** Locates the files and variables of one included project. Returns null after reporting an error. */
function projectOf(
  item: FileNode,
  loading: Loading,
): { readonly texts: readonly ComposeText[]; readonly loading: Loading } | null {
  const refuse = (words: string): null => {
    loading.errors.add(item, field, `${field}: ${words}`);
    return null;
  };
  const declared = item.kind === 'map' ? nodeAt(item, 'path') : item;
  const paths = textsOf(declared);
  const [first] = paths;
  if (first === undefined) return refuse('must specify a file');
  if (/^([a-z0-9+-]+:|git@)/.test(first))
    return refuse(`${first} is a remote file; download it and specify its local path`);
  if (loading.trail.includes(first)) {
    const way = [...loading.trail, first].map(shownPath);
    return refuse(`${way.join(', which includes ')}: includes must not form a cycle`);
  }
  const texts = paths.map((path) => ({ path, text: loading.files.text(path) }));
  const missing = texts.find(({ text }) => text === null);
  if (missing !== undefined) return refuse(`${shownPath(missing.path)}: no such file`);
  const base = textIn(item, 'project_directory') ?? directoryOf(first);
  const variables = variablesOf(item, base, loading);
  return {
    texts: texts.map(({ path, text }) => ({ fileName: shownPath(path), text: text ?? '' })),
    loading: { ...loading, base, variables, trail: [...loading.trail, first] },
  };
}

function variablesOf(item: FileNode, base: string, loading: Loading): Variables {
  const { errors, files, warnings } = loading;
  const declared = textsOf(nodeAt(item, 'env_file'));
  // Skip `.env` if the included file is in the same directory as the including file, because it was already read.
  const own = base === loading.base ? [] : [joined(base, '.env')];
  const paths = declared.length > 0 ? declared : own;
  let { variables } = loading;
  for (const path of paths) {
    const text = files.text(path);
    if (text === null && declared.length > 0)
      errors.add(item, field, `${field}: ${shownPath(path)}: no such file`);
    const read = readVariables(text ?? '', variables, shownPath(path));
    errors.take(read.errors);
    warnings.push(...read.warnings);
    variables = read.ok;
  }
  return loading.mark?.(variables) ?? variables;
}

function withAll(whole: MapNode, other: FileNode, loading: Loading): MapNode {
  const entries = [...whole.entries];
  for (const section of sections) {
    const added = entryOf(other, section);
    if (added?.value.kind !== 'map') continue;
    const at = entries.findIndex(({ key }) => key === section);
    const known = entriesOf(entries[at]?.value);
    const fresh = added.value.entries.filter((entry) => isFresh(section, entry, known, loading));
    const value = { ...added.value, entries: [...known, ...fresh] };
    if (at < 0) entries.push({ ...added, value });
    else entries[at] = { ...added, at: entries[at]?.at ?? added.at, value };
  }
  return { ...whole, entries };
}

function isFresh(
  section: string,
  entry: MapEntry,
  known: readonly MapEntry[],
  { errors, owners, variables }: Loading,
): boolean {
  const path = `${section}.${entry.key}`;
  const other = known.find(({ key }) => key === entry.key);
  if (other === undefined) {
    if (!owners.has(path)) owners.set(path, variables);
    return true;
  }
  if (contentOf(other.value) !== contentOf(entry.value)) {
    const { file = '', line } = entry.at;
    const words = `${path} is defined differently in the included file ${file}, line ${line}; rename one of them, or override it in compose.override.yaml`;
    errors.add(other.at, path, words);
  }
  return false;
}

/** Serializes a node for comparison, without its source positions. */
function contentOf(node: FileNode): string {
  const plain = (one: FileNode): unknown => {
    if (one.kind === 'scalar') return one.value;
    if (one.kind === 'list') return one.items.map(plain);
    return one.entries.map(({ key, value }) => [key, plain(value)]);
  };
  return JSON.stringify(plain(node));
}
