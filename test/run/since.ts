/**
 * Which test files a change concerns.
 *
 * A fast test is chosen when it or anything that it names, directly or by way of others, was changed: imports, and every
 * other path of the project that stands in quotes, since tests also start programs and read files. Types alone change no
 * result. End-to-end tests start the whole product and would all be reached that way: for them a table says which folders
 * matter to whom, and only what they import from test/ is followed.
 */
import { posix as path } from 'node:path';

/** Paths from the root of the project, with their content. */
export type Sources = ReadonlyMap<string, string>;

/** Folder to end-to-end tests; see areas.ts. */
export type Areas = Readonly<Record<string, readonly string[]>>;

/** Changes of these files concern every test. */
const concernsAll =
  /^(package(-lock)?\.json|tsconfig\.json|vitest\.config\.ts|\.npmrc|test\/testbed\/(use|work-tree)-build\.ts)$/;

/** These look at all files of the project, whatever they import. */
const concernedByAll = /^test\/unit\/house\//;

const isE2e = (file: string): boolean => file.startsWith('test/e2e/');

export function testsSince(changed: readonly string[], sources: Sources, areas: Areas): string[] {
  const tests = [...sources.keys()].filter((file) => file.endsWith('.test.ts')).toSorted();
  if (changed.some((file) => concernsAll.test(file))) return tests;
  const named = namedBy(sources);
  const concerned = new Set(changed.flatMap((file) => e2eOf(file, areas) ?? tests.filter(isE2e)));
  const isReached = (test: string): boolean => {
    if (!isE2e(test)) return reaches(test, changed, (file) => named.get(file) ?? []);
    const inTests = (file: string) =>
      (named.get(file) ?? []).filter((one) => one.startsWith('test/'));
    return concerned.has(test) || reaches(test, changed, inTests);
  };
  return tests.filter((test) => concernedByAll.test(test) || isReached(test));
}

/** Null when no folder of the table has the file. */
function e2eOf(file: string, areas: Areas): string[] | null {
  if (file === 'README.md') return ['test/e2e/quick/readme-tour.test.ts'];
  if (file.startsWith('test/') || file.endsWith('.md')) return [];
  for (let dir = path.dirname(file); dir !== '.'; dir = path.dirname(dir)) {
    const names = areas[dir];
    if (names !== undefined) return names.map((name) => `test/e2e/${name}.test.ts`);
  }
  return null;
}

function reaches(
  from: string,
  changed: readonly string[],
  next: (file: string) => readonly string[],
): boolean {
  const wanted = new Set(changed);
  const seen = new Set([from]);
  for (const file of seen) {
    if (wanted.has(file)) return true;
    for (const one of next(file)) seen.add(one);
  }
  return false;
}

/** File to those that it names. A folder that is named stands for all that is in it. */
function namedBy(sources: Sources): Map<string, string[]> {
  const inDir = new Map<string, string[]>();
  for (const file of sources.keys())
    for (let dir = path.dirname(file); dir !== '.'; dir = path.dirname(dir))
      inDir.set(dir, [...(inDir.get(dir) ?? []), file]);
  const find = (name: string): readonly string[] =>
    sources.has(name) ? [name] : (inDir.get(name) ?? []);
  const namesOf = (file: string, text: string): string[] =>
    quotedPaths(text).flatMap((name) => [
      ...find(path.join(path.dirname(file), name)),
      ...(name.startsWith('.') ? [] : find(path.normalize(name))),
    ]);
  return new Map(
    [...sources].map(([file, text]) => [file, file.endsWith('.md') ? [] : namesOf(file, text)]),
  );
}

/** Comments and documents name files that they do not use. */
function quotedPaths(text: string): string[] {
  const code = text
    .replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
    .replaceAll(/^(?:import|export) type [^;]*;/gm, '');
  return [...code.matchAll(/['"`]([\w@.-]+(?:\/[\w@.-]+)+)\/?['"`]/g)].map(([, name = '']) => name);
}
