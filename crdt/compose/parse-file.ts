/** Parses one Compose file into a tree with source positions, and interpolates its variables. */
import { FileErrors, parseTree, textBytesMax } from '../file/file-tree.ts';
import type { FileNode, MapNode } from '../file/file-tree.ts';
import { mergeTags } from './merge.ts';
import type { ProjectFiles } from './project-files.ts';
import { warnAt, type ComposeWarning } from './warnings.ts';
import { replaceVariables, unsetVariableMessage, type Variables } from './variables.ts';
import { mapEntries } from './nodes.ts';
import { withoutPasswords } from './secrets/syntax-errors.ts';

export interface ComposeText {
  readonly text: string;
  /** The file name shown in messages, relative to the project directory. */
  readonly fileName: string;
}

/** State that all files of a project share while they are read. */
export interface Loading {
  readonly files: ProjectFiles;
  readonly errors: FileErrors;
  readonly warnings: ComposeWarning[];
  /** Variables that are referenced without a default and are not set. */
  readonly unset: Set<string>;
  /** The number of characters added by interpolation so far, and the warnings already issued. */
  readonly expansion: { chars: number; readonly warned: Set<string> };
  /** The variables for these files. An included project can define additional ones. */
  readonly variables: Variables;
  /** The base directory for paths in these files, relative to the project directory; '' is the project directory itself. */
  readonly base: string;
  /** The chain of files that included this one. */
  readonly trail: readonly string[];
  /**
   * For each declaration that came from an included project, the variables of that project. Keys are paths such as
   * 'services.db'.
   */
  readonly owners: Map<string, Variables>;
  /** Replaces the secret variables of an included project or `env_file` with markers; see `secrets/markers.ts`. */
  readonly mark?: (variables: Variables) => Variables;
  /** Called for each text before it is interpolated, with the name of its entry. */
  readonly onText?: (text: string, entry: string, variables: Variables) => void;
}

/** Returns the variables that apply at a path such as 'services.db', including those of an included project. */
export function variablesAt({ owners, variables }: Loading, path: string): Variables {
  return owners.get(path) ?? variables;
}

/** Parses a Compose file. Returns null and reports errors if it is not valid YAML. */
export function treeOf({ text, fileName }: ComposeText, errors: FileErrors): FileNode | null {
  // Each file gets its own error list, so that errors in other files do not cut its parsing short.
  const own = new FileErrors(fileName);
  const tree = parseTree(text, own, { tags: mergeTags, file: fileName });
  errors.take(withoutPasswords(own.sorted(), text));
  return tree;
}

/**
 * Compose sections whose keys are names chosen by the user. In these, a key such as `x-ui` is an ordinary name and not
 * an `x-` extension.
 */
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

/** Interpolates variables in all string values, except in map keys and in `x-` extensions meant for other tools. */
export function withVariables(tree: FileNode, loading: Loading): FileNode {
  const { errors, warnings, unset, variables, expansion } = loading;
  const replace = (node: FileNode, key = ''): FileNode => {
    if (node.kind === 'list') return { ...node, items: node.items.map((item) => replace(item)) };
    if (node.kind === 'map') return replaceIn(node, nameMaps.has(key));
    if (typeof node.value !== 'string' || !node.value.includes('$')) return node;
    if (expansion.chars > textBytesMax) return node;
    const written = node.value;
    // An entry of a list has the form NAME=value.
    const entry = key || (/^[\w.-]+(?==)/.exec(written)?.[0] ?? '');
    loading.onText?.(written, entry, variables);
    const text = replaceVariables(written, variables, {
      entry,
      unset: (name, shown) => {
        unset.add(name);
        const message = `${unsetVariableMessage(shown)}; write $$ for a literal $`;
        const warning = `${node.file}:${node.line} ${name}`;
        if (expansion.warned.has(warning)) return;
        expansion.warned.add(warning);
        warnAt(warnings, node, '', message, { unset: shown });
      },
      error: (words) => errors.add(node, '', words),
    });
    expansion.chars += Math.max(0, text.length - node.value.length);
    if (expansion.chars > textBytesMax)
      errors.add(
        node,
        '',
        `the variables of this project expand to more than ${textBytesMax >> 20} MiB; move the data to a file`,
      );
    const names = written.replaceAll('$$', '').match(/(?<=\$\{?)\w+/g) ?? [];
    const substitutions = names.filter((name) => Object.hasOwn(variables, name)).length;
    return { ...node, value: text, text, isPlain: false, substitutions };
  };
  const replaceIn = (node: MapNode, hasNames: boolean): FileNode =>
    mapEntries(node, ({ key, value }) =>
      !hasNames && key.startsWith('x-') && key !== extensionKey ? value : replace(value, key),
    );
  return replace(tree);
}

/** The extension key for Trellis-specific settings in a Compose file. */
export const extensionKey = 'x-trellis';

export function loadingOf(
  { files, base = '' }: { readonly files: ProjectFiles; readonly base?: string },
  errors: FileErrors,
  variables: Variables,
): Loading {
  return {
    files,
    errors,
    warnings: [],
    variables,
    base,
    unset: new Set(),
    expansion: { chars: 0, warned: new Set() },
    trail: [],
    owners: new Map(),
  };
}
