/** Files that import each other in a circle cannot be read, moved or tested alone. Types and `import()` count as well. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { filesOf, root } from './repository.ts';
import { pluginLists } from '../../../bootstrap/generate/plugin-lists.ts';
import { plugins } from '../../../plugins/list.ts';
import { pluginContracts } from '../../../bootstrap/lint/boundary-rules.mjs';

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
  return pluginOf(file) !== undefined && /^plugins\/[\w-]+\/(schema|service)\.ts$/.test(target);
}

test('the core reaches plugins only through the generated lists, and plugins only use what others publish', () => {
  const forbidden = [...files].flatMap((file) =>
    importsOf(file)
      .filter((target) => !mayImport(file, target))
      .map((target) => `${file} imports ${target}`),
  );
  expect(forbidden).toEqual([]);
  expect(mayImport('daemon/process/workload.ts', 'plugins/sites/schema.ts')).toBe(false);
  expect(mayImport('plugins/sites/daemon.ts', 'plugins/firewall/host/plugin.ts')).toBe(false);
});

test('the plugin lists are up to date (otherwise run npm run generate)', () => {
  for (const [file, text] of pluginLists())
    expect(readFileSync(path.join(root, file), 'utf8'), file).toBe(text);
});

test('plugins may import at most 40 modules of the daemon, which the guide lists', () => {
  const modules = [
    ...pluginContracts,
    ...filesOf('daemon/sdk/*.ts').map((file) => path.relative('daemon', file)),
  ];
  expect(modules.length).toBeLessThanOrEqual(40);
  const guide = readFileSync(path.join(root, 'daemon/docs/internals/extending.md'), 'utf8');
  expect(modules.filter((module) => !guide.includes(`\`${module}\``))).toEqual([]);
});
