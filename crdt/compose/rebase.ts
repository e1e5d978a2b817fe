/**
 * Rewrites the relative paths of a Compose file from another directory so that they are relative to the project
 * directory.
 */
import type { FileNode } from '../file/file-tree.ts';
import { joined } from './paths.ts';

type Change = (node: FileNode) => FileNode;

/** Resolves a file's relative paths against `base`, where '' is the project directory. */
export function rebased(tree: FileNode, base: string): FileNode {
  if (base === '') return tree;
  const path = text((value) => joined(base, value));
  const context = text((value) => (isNonLocalContext(value) ? value : joined(base, value)));
  const mount = text((value) => (value.startsWith('.') ? joined(base, value) : value));
  const file = each(fields({ file: path }));
  const service = fields({
    build: (node) =>
      node.kind === 'map'
        ? fields({ context, additional_contexts: each(contextIn(context)) })(withContext(node))
        : context(node),
    env_file: each(fields({ path }, path)),
    extends: fields({ file: path }),
    label_file: each(path),
    security_opt: each(profileIn(path)),
    volumes: each((node) => (isBind(node) ? fields({ source: path })(node) : mount(node))),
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
    if (node.kind === 'scalar') return change(node);
    const entries = node.entries.map((entry) => ({ ...entry, value: change(entry.value) }));
    return { ...node, entries };
  };
}

/** Applies a transformation to each named field of a map. `short` handles the short string syntax. */
function fields(changes: Readonly<Record<string, Change>>, short: Change = (node) => node): Change {
  return (node) => {
    if (node.kind !== 'map') return short(node);
    const entries = node.entries.map((entry) => {
      const change = Object.hasOwn(changes, entry.key) ? changes[entry.key] : undefined;
      return change === undefined ? entry : { ...entry, value: change(entry.value) };
    });
    return { ...node, entries };
  };
}

/** Whether a build context is a repository, an image or another service instead of a local path. */
function isNonLocalContext(context: string): boolean {
  return /^([a-z+-]+:|git@|github\.com\/)/.test(context);
}

/** Rewrites an additional build context, including the list form `NAME=./directory`. */
function contextIn(context: Change): Change {
  return (node) => {
    const [, name, value] = node.kind === 'scalar' ? (/^(\w+=)(.*)$/s.exec(node.text) ?? []) : [];
    if (name === undefined || value === undefined || node.kind !== 'scalar') return context(node);
    const changed = context({ ...node, value, text: value });
    return text(() => `${name}${changed.kind === 'scalar' ? changed.text : ''}`)(node);
  };
}

/** Adds the default build context, which is the directory of the Compose file. */
function withContext(build: FileNode): FileNode {
  if (build.kind !== 'map' || build.entries.some(({ key }) => key === 'context')) return build;
  const { line, column, file } = build;
  const at = { line, column, ...(file === undefined ? {} : { file }) };
  const value = { kind: 'scalar', value: '.', text: '.', ...at } as const;
  return { ...build, entries: [...build.entries, { key: 'context', at, value }] };
}

/** Rewrites the file path in a `seccomp=./profile.json` option. */
function profileIn(path: Change): Change {
  return (node) => {
    const [, option, value] =
      node.kind === 'scalar' ? (/^(seccomp[=:])(\.{0,2}\/.*|.*\.json)$/.exec(node.text) ?? []) : [];
    if (option === undefined || value === undefined || node.kind !== 'scalar') return node;
    const changed = path({ ...node, value, text: value });
    return text(() => `${option}${changed.kind === 'scalar' ? changed.text : ''}`)(node);
  };
}

function isBind(node: FileNode): boolean {
  const type = node.kind === 'map' ? node.entries.find(({ key }) => key === 'type') : undefined;
  return type?.value.kind === 'scalar' && type.value.text === 'bind';
}
