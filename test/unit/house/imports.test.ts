/** Files that import each other in a circle cannot be read, moved or tested alone. Types and `import()` count as well. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { filesOf, root } from './repository.ts';
import { pluginLists } from '../../../bootstrap/generate/plugin-lists.ts';
import { corePlugins, plugins } from '../../../plugins/list.ts';

const files = new Set(filesOf('{daemon,crdt,plugins,bootstrap}/**/*.{ts,tsx,mjs}'));

function importsOf(file: string): string[] {
  const text = readFileSync(path.join(root, file), 'utf8');
  const code = text.replaceAll(/\/\*[\s\S]*?\*\/|^\s*\/\/.*$/gm, '');
  const named = [...code.matchAll(/(?:from|import)\s*\(?\s*'(\.[^']+)'/g)];
  return named
    .map(([, name = '']) => path.posix.join(path.posix.dirname(file), name))
    .filter((one) => files.has(one));
}

/** Files on a circle, or between two: those that remain when one after the other goes that imports nothing of the rest, or is imported by nothing. */
function inCircles(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const left = new Set(graph.keys());
  const isFree = (file: string): boolean =>
    !graph.get(file)?.some((one) => left.has(one)) ||
    ![...left].some((other) => graph.get(other)?.includes(file));
  for (let free = [...left]; free.length > 0;) {
    free = [...left].filter(isFree);
    for (const file of free) left.delete(file);
  }
  return [...left];
}

test('no file imports one that imports it, over however many others', () => {
  expect(inCircles(new Map([...files].map((file) => [file, importsOf(file)])))).toEqual([]);
});

test('a circle is found, and what only leads to it or away from it is not', () => {
  const graph = { start: ['a'], a: ['b'], b: ['c'], c: ['a', 'end'], end: [] };
  expect(inCircles(new Map(Object.entries(graph)))).toEqual(['a', 'b', 'c']);
});

function pluginOf(file: string): string | undefined {
  return plugins.find((name) => file.startsWith(`plugins/${name}/`));
}

function mayImport(file: string, target: string): boolean {
  const plugin = pluginOf(target);
  if (plugin === undefined || plugin === pluginOf(file)) return true;
  if (file.startsWith('plugins/generated/')) return true;
  if (file.startsWith('daemon/')) return corePlugins.includes(plugin);
  return pluginOf(file) !== undefined && /^plugins\/[\w-]+\/(schema|service)\.ts$/.test(target);
}

test('the core imports only core plugins, and plugins only use what others publish', () => {
  const forbidden = [...files].flatMap((file) =>
    importsOf(file)
      .filter((target) => !mayImport(file, target))
      .map((target) => `${file} imports ${target}`),
  );
  expect(forbidden).toEqual([]);
  expect(mayImport('daemon/process/workload.ts', 'plugins/firewall/schema.ts')).toBe(false);
  expect(mayImport('plugins/sites/daemon.ts', 'plugins/firewall/host/plugin.ts')).toBe(false);
});

test('the plugin lists are up to date (otherwise run npm run generate)', () => {
  for (const [file, text] of pluginLists())
    expect(readFileSync(path.join(root, file), 'utf8'), file).toBe(text);
});

test('the daemon imports nothing from plugins/shared/', () => {
  const imported = [...files].filter((file) => file.startsWith('daemon/')).flatMap(importsOf);
  expect(imported.filter((target) => target.startsWith('plugins/shared/'))).toEqual([]);
});

test('the SDK has at most 170 names, each with a comment, in modules that the guide lists', () => {
  const modules = filesOf('daemon/sdk/*.ts');
  const text = modules.map((file) => readFileSync(path.join(root, file), 'utf8')).join('');
  const documented = text.match(/^\/\*\* .+ \*\/\nexport (type )?\{ \w+ \} from /gm) ?? [];
  expect(documented).toHaveLength(text.match(/^export /gm)!.length);
  expect(documented.length).toBeLessThanOrEqual(170);
  const guide = readFileSync(path.join(root, 'daemon/docs/internals/extending.md'), 'utf8');
  expect(modules.filter((file) => !guide.includes(`\`${path.basename(file)}\``))).toEqual([]);
});

/** The entries of `daemon/` from the lowest layer to the highest, as the table in its README lists them. */
function layers(): string[] {
  const readme = readFileSync(path.join(root, 'daemon/README.md'), 'utf8');
  const table = readme.slice(readme.indexOf('## Layers'), readme.indexOf('## Where to look'));
  const cells = table.match(/^\| [^|]+/gm) ?? [];
  return [...cells.join('').matchAll(/`([\w.-]+)\/?`/g)].map(([, name = '']) => name);
}

test('daemon/ has at most 28 entries, and its README lists each', () => {
  const entries = readdirSync(path.join(root, 'daemon'));
  expect(entries.toSorted()).toEqual([...layers(), 'README.md', 'docs'].toSorted());
  expect(entries.length).toBeLessThanOrEqual(28);
});

test('at most 15 imports run from a layer of the daemon to a higher one', () => {
  const order = layers();
  const layerOf = (file: string): number =>
    file.startsWith('daemon/') ? order.indexOf(file.split('/')[1]!) : -1;
  const upward = filesOf('daemon/**/*.{ts,tsx}').flatMap((file) =>
    importsOf(file)
      .filter((target) => layerOf(target) > layerOf(file))
      .map((target) => `${file} imports ${target}`),
  );
  expect(upward.length, upward.join('\n')).toBeLessThanOrEqual(15);
});
