/**
 * Determines which test files a change affects.
 *
 * A fast test is selected if it has changed, or if anything that it references directly or indirectly has. References
 * are imports and any other quoted project path, because tests also start programs and read files. Type-only imports
 * are ignored, because they cannot change a result.
 *
 * End-to-end tests start the whole product, so this rule would select all of them. They are selected by a table of
 * folders instead, and only their imports from test/ are followed.
 */
import { posix as path } from 'node:path';

/** File contents by path, relative to the project root. */
export type Sources = ReadonlyMap<string, string>;

/** Maps each folder to its end-to-end tests; see areas.ts. */
export type Areas = Readonly<Record<string, readonly string[]>>;

/** Changes to these files affect every test. */
const affectsAll =
  /^(package(-lock)?\.json|tsconfig\.json|vitest\.config\.ts|\.npmrc|test\/testbed\/(use|work-tree)-build\.ts)$/;

/** These tests check all files in the project, whatever they import. */
const alwaysAffected = /^test\/unit\/house\//;

const isE2e = (file: string): boolean => file.startsWith('test/e2e/');

export function testsSince(changed: readonly string[], sources: Sources, areas: Areas): string[] {
  const tests = [...sources.keys()].filter((file) => file.endsWith('.test.ts')).toSorted();
  if (changed.some((file) => affectsAll.test(file))) return tests;
  const named = referencesByFile(sources);
  const concerned = new Set(changed.flatMap((file) => e2eOf(file, areas) ?? tests.filter(isE2e)));
  const isReached = (test: string): boolean => {
    if (!isE2e(test)) return reaches(test, changed, (file) => named.get(file) ?? []);
    const inTests = (file: string) =>
      (named.get(file) ?? []).filter((one) => one.startsWith('test/'));
    return concerned.has(test) || reaches(test, changed, inTests);
  };
  return tests.filter((test) => alwaysAffected.test(test) || isReached(test));
}

/** Returns the end-to-end tests that a file affects, or null if none of its parent folders is in the table. */
function e2eOf(file: string, areas: Areas): string[] | null {
  if (file === 'README.md') return ['test/e2e/quick/readme-tour.test.ts'];
  if (file.startsWith('daemon/docs/guides/')) return ['test/e2e/guides.test.ts'];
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

/** Maps each file to the files that it references. A reference to a folder covers everything in it. */
function referencesByFile(sources: Sources): Map<string, string[]> {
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

/** Returns the quoted paths in the code. Comments are skipped, because they mention files that they do not use. */
function quotedPaths(text: string): string[] {
  const code = text
    .replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
    .replaceAll(/^(?:import|export) type [^;]*;/gm, '');
  return [...code.matchAll(/['"`]([\w@.-]+(?:\/[\w@.-]+)+)\/?['"`]/g)].map(([, name = '']) => name);
}
