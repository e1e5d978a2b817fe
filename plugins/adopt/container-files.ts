/** Reads configuration files as a container sees them. Docker resolves the links, so none can lead to the host's files. */
import { posix } from 'node:path';
import { text } from 'node:stream/consumers';
import tar from 'tar-stream';
import { parse } from 'yaml';
import type { Settings } from '../../crdt/compose/proxies/route.ts';
import { programOutput } from '../../daemon/system/start-program.ts';
import type { Container } from './originals.ts';

/** Contents by path. They are null for anything that cannot be read as a regular file. */
export type ContainerFiles = ReadonlyMap<string, string | null>;

const limits = { bytesMax: 16 << 20, timeout: 60_000 };

/** Returns the file at a path, or the files below it. The container need not be running. */
export async function filesAt({ Id }: Container, path: string): Promise<ContainerFiles> {
  const args = ['cp', '--follow-link', `${Id}:${path}`, '-'];
  const { code, stdout, stderr } = await programOutput('docker', args, limits);
  if (code !== 0)
    return new Map(
      /could not find the file|no such container:path/i.test(stderr) ? [] : [[path, null]],
    );
  const [files, archive] = [new Map<string, string | null>(), tar.extract()];
  archive.end(stdout);
  for await (const entry of archive) {
    const [{ name, type }, content] = [entry.header, await text(entry)];
    if (type !== 'directory')
      files.set(posix.join(path, ...name.split('/').slice(1)), type === 'file' ? content : null);
  }
  return files;
}

/** Flattens a YAML or TOML file to dotted names. Returns null if it is not understood. */
export function settingsIn(path: string, content: string | null): Settings | null {
  // Traefik runs its dynamic configuration as a template. `defaultRule` is one too, but only for containers.
  if (content === null || /^(?![ \t#]*defaultRule\b).*\{\{/im.test(content)) return null;
  if (path.endsWith('.toml')) return tomlSettings(content);
  try {
    return new Map(flattened(parse(content, { merge: true, logLevel: 'error' }) ?? {}, []));
  } catch {
    return null;
  }
}

function flattened(value: unknown, path: readonly string[]): (readonly [string, string])[] {
  const entries = typeof value === 'object' ? Object.entries(value ?? {}) : null;
  if (entries?.length) return entries.flatMap(([key, inner]) => flattened(inner, [...path, key]));
  return path.length === 0 ? [] : [[path.join('.'), entries === null ? String(value) : 'true']];
}

/** Understands tables, and keys with a plain value or a list of those. */
function tomlSettings(content: string): Settings | null {
  const settings = new Map<string, string>();
  const value = String.raw`"(?:[^"\\\n]|\\")*"|'[^'\n]*'|[\w.]+|\[[^[\]{}]*\]`;
  const statement = new RegExp(
    String.raw`\s+|#.*|\[\[?([\w.-]+)\]\]?|([\w.-]+) *= *(${value})|([^])`,
    'g',
  );
  let table = '';
  for (const [, header, key, written = '', unknown] of content.matchAll(statement)) {
    if (unknown !== undefined) return null;
    if (header !== undefined) settings.set(header, 'true');
    table = header === undefined ? table : `${header}.`;
    if (key !== undefined) settings.set(table + key, written.replace(/^(["'])(.*)\1$/, '$2'));
  }
  const parents = new Set(
    [...settings.keys()].flatMap((name) =>
      name.split('.').map((_, at, parts) => parts.slice(0, at).join('.')),
    ),
  );
  return new Map([...settings].filter(([name]) => !parents.has(name)));
}
