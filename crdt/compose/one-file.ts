/** One Compose file as a tree that knows its places, with its variables replaced. */
import { FileErrors, parseTree, textBytesMax } from '../file/file-tree.ts';
import type { FileNode, MapNode } from '../file/file-tree.ts';
import { mergeTags } from './merge.ts';
import type { ProjectFiles } from './project-files.ts';
import type { ComposeWarning } from './warnings.ts';
import { replaceVariables, unsetWords } from './variables.ts';
import type { Variables } from './variables.ts';

export interface ComposeText {
  readonly text: string;
  /** As people know it: from the directory of the project on. */
  readonly fileName: string;
}

/** State that all files of a project share while they are read. */
export interface Loading {
  readonly files: ProjectFiles;
  readonly errors: FileErrors;
  readonly warnings: ComposeWarning[];
  /** Variables that are named without a default and have no value. */
  readonly unset: Set<string>;
  /** Characters that variables have added so far, and the warnings that were given about them. */
  readonly expansion: { chars: number; readonly warned: Set<string> };
  /** Of these files; an included project has more of its own. */
  readonly variables: Variables;
  /** Directory that the paths of these files begin in, from that of the project on; '' is that one. */
  readonly base: string;
  /** Files that have led here by `include`. */
  readonly trail: readonly string[];
  /** 'services.db', where it came with variables of its own. */
  readonly owners: Map<string, Variables>;
}

/** Null: it is no YAML, and the errors say why. */
export function treeOf({ text, fileName }: ComposeText, errors: FileErrors): FileNode | null {
  // Each is read to its end, whatever is wrong with the others.
  const own = new FileErrors(fileName);
  const tree = parseTree(text, own, { tags: mergeTags, file: fileName });
  errors.take(own.sorted());
  return tree;
}

/** Maps whose keys the user chooses: `x-ui` is a name there, not an extension. */
const nameMaps: ReadonlySet<string> = new Set([
  'args',
  'configs',
  'depends_on',
  'environment',
  'extra_hosts',
  'labels',
  'networks',
  'secrets',
  'services',
  'volumes',
]);

/** In every text, but not in the keys of maps, nor in what is for other programs. */
export function withVariables(tree: FileNode, loading: Loading): FileNode {
  const { errors, warnings, unset, variables, expansion } = loading;
  const replace = (node: FileNode, key = ''): FileNode => {
    if (node.kind === 'list') return { ...node, items: node.items.map((item) => replace(item)) };
    if (node.kind === 'map') return replaceIn(node, nameMaps.has(key));
    if (typeof node.value !== 'string' || !node.value.includes('$')) return node;
    if (expansion.chars > textBytesMax) return node;
    const text = replaceVariables(node.value, variables, {
      unset: (name) => {
        unset.add(name);
        const message = `${unsetWords(name)}; write $$ if a $ is meant`;
        const { line, file } = node;
        const warning = `${file}:${line} ${name}`;
        if (expansion.warned.has(warning)) return;
        expansion.warned.add(warning);
        warnings.push({ ...(file === undefined ? {} : { file }), line, path: '', message });
      },
      error: (words) => errors.add(node, '', words),
    });
    expansion.chars += Math.max(0, text.length - node.value.length);
    if (expansion.chars > textBytesMax)
      errors.add(
        node,
        '',
        `the variables of this project expand to more than ${textBytesMax >> 20} MiB; put such data into a file`,
      );
    return { ...node, value: text, text, isPlain: false };
  };
  const replaceIn = (node: MapNode, hasNames: boolean): MapNode => ({
    ...node,
    entries: node.entries.map((entry) =>
      !hasNames && entry.key.startsWith('x-') && entry.key !== ours
        ? entry
        : { ...entry, value: replace(entry.value, entry.key) },
    ),
  });
  return replace(tree);
}

/** Fields of the file that are for Trellis alone. */
export const ours = 'x-trellis';
