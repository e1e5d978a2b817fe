/**
 * Rewrites the relative paths of a Compose file from another directory so that they are relative to the project
 * directory.
 */
import type { FileNode } from '../file/file-tree.ts';
import { joined } from './paths.ts';
import { textIn, placeOf, mapEntries, scalarAt } from './nodes.ts';

type Change = (node: FileNode) => FileNode;

/** Resolves a file's relative paths against `base`, where '' is the project directory. */
export function rebased(tree: FileNode, base: string): FileNode {
  if (base === '') return tree;
  const resolve = (value: string): string => joined(base, value);
  const resolveContext = (value: string): string =>
    isNonLocalContext(value) ? value : resolve(value);
  const path = text(resolve);
  const context = text(resolveContext);
  // In the list form, an additional build context is written as `NAME=./directory`.
  const additionalContext = text((value) => {
    const [name = ''] = /^\w+=/.exec(value) ?? [];
    return name + resolveContext(value.slice(name.length));
  });
  const profile = text((value) =>
    value.replace(/(?<=^seccomp[=:])(\.{0,2}\/.*|.*\.json)$/, resolve),
  );
  const mount = text((value) => (value.startsWith('.') ? joined(base, value) : value));
  const file = each(fields({ file: path }));
  const service = fields({
    build: (node) =>
      node.kind === 'map'
        ? fields({ context, additional_contexts: each(additionalContext) })(withContext(node))
        : context(node),
    env_file: each(fields({ path }, path)),
    extends: fields({ file: path }),
    label_file: each(path),
    security_opt: each(profile),
    volumes: each((node) =>
      textIn(node, 'type') === 'bind' ? fields({ source: path })(node) : mount(node),
    ),
  });
  const entry = { path: each(path), project_directory: path, env_file: each(path) };
  return fields({
    configs: file,
    include: each(fields(entry, path)),
    secrets: file,
    services: each(service),
    volumes: each(fields({ driver_opts: fields({ device: mount }) })),
  })(tree);
}

function text(change: (value: string) => string): Change {
  return (node) => {
    if (node.kind !== 'scalar' || typeof node.value !== 'string') return node;
    const value = change(node.value);
    return { ...node, value, text: value };
  };
}

/** Applies a transformation to every value of a map or list, or to a single scalar. */
function each(change: Change): Change {
  return (node) => {
    if (node.kind === 'list') return { ...node, items: node.items.map(change) };
    return node.kind === 'map' ? mapEntries(node, ({ value }) => change(value)) : change(node);
  };
}

/** Applies a transformation to each named field of a map. `short` handles the short string syntax. */
function fields(changes: Readonly<Record<string, Change>>, short: Change = (node) => node): Change {
  return (node) => {
    if (node.kind !== 'map') return short(node);
    return mapEntries(node, ({ key, value }) =>
      Object.hasOwn(changes, key) ? (changes[key]?.(value) ?? value) : value,
    );
  };
}

/** Whether a build context is a repository, an image or another service instead of a local path. */
function isNonLocalContext(context: string): boolean {
  return /^([a-z+-]+:|git@|github\.com\/)/.test(context);
}

/** Adds the default build context, which is the directory of the Compose file. */
function withContext(build: FileNode): FileNode {
  if (build.kind !== 'map' || build.entries.some(({ key }) => key === 'context')) return build;
  const context = { key: 'context', at: placeOf(build), value: scalarAt(build, '.') };
  return { ...build, entries: [...build.entries, context] };
}
