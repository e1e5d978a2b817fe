/**
 * Determines which test files a change affects.
 *
 * A fast test is selected if it has changed, or if anything that it references directly or indirectly has. References
 * are imports and any other quoted project path, because tests also start programs and read files. Type-only imports
 * are ignored, because they cannot change a result.
 *
 * End-to-end tests start the whole product, so this rule would select all of them. Only their references within test/
 * are followed. A change to the product selects those of the CI level, and those that use a feature which contains or
 * imports the changed file; see features.ts.
 */
import { posix as path } from 'node:path';
import type { Feature } from './features.ts';
import { levelOf } from './levels.ts';

/** File contents by path, relative to the project root. */
export type Sources = ReadonlyMap<string, string>;

/** The files that each file references. */
type References = ReadonlyMap<string, readonly string[]>;

/** Changes to these files affect every test. */
const affectsAll =
  /^(package(-lock)?\.json|tsconfig\.json|vitest\.config\.ts|\.npmrc|test\/testbed\/(use|work-tree)-build\.ts)$/;

/** These tests check all files in the project, whatever they import. */
const alwaysAffected = /^test\/unit\/house\//;

/** Nearly every end-to-end test imports this file, so what it mentions says nothing about a test. */
const commonHelper = 'test/testbed/cluster.ts';

const isE2e = (file: string): boolean => file.startsWith('test/e2e/');
const isTestCode = (file: string): boolean => file.startsWith('test/');
const isProduct = (file: string): boolean => !/^(test|\.ci|\.github)\/|\.md$/.test(file);
const isIn = ({ dirs }: Feature, file: string): boolean =>
  dirs.some((dir) => file.startsWith(`${dir}/`));

export function testsSince(
  changed: readonly string[],
  sources: Sources,
  features: readonly Feature[],
): string[] {
  const tests = [...sources.keys()].filter((file) => file.endsWith('.test.ts')).toSorted();
  if (changed.some((file) => affectsAll.test(file))) return tests;
  const references = referencesByFile(sources);
  const product = changed.filter(isProduct);
  const affected = affectedFeatures(product, references, features);
  const common = reachedFrom(commonHelper, references, isTestCode);

  const isAffected = (test: string): boolean => {
    const reached = reachedFrom(test, references, isE2e(test) ? isTestCode : () => true);
    if (alwaysAffected.test(test) || changed.some((file) => reached.has(file))) return true;
    if (!isE2e(test)) return false;
    if (changed.some((file) => runsDocument(test, sources.get(test) ?? '', file))) return true;
    if (product.length > 0 && levelOf(test) !== 'full') return true;
    const code = [...reached.difference(common)].map((file) =>
      withoutComments(sources.get(file) ?? ''),
    );
    return affected.some((feature) => usesFeature(test, code.join('\n'), feature));
  };
  return tests.filter(isAffected);
}

/** Whether an end-to-end test, given with its source, runs the commands in a document. */
export function runsDocument(test: string, source: string, file: string): boolean {
  if (file === 'README.md') return test === 'test/e2e/quick/readme-tour.test.ts';
  const guide = /^daemon\/docs\/guides\/(.+)\.md$/.exec(file)?.[1];
  return guide !== undefined && source.includes('/testbed/guide') && source.includes(`'${guide}'`);
}

/** Returns the features that contain one of the files, and the plugins that import one directly. */
function affectedFeatures(
  changed: readonly string[],
  references: References,
  features: readonly Feature[],
): Feature[] {
  const importers = [...references]
    .filter(
      ([file, named]) => file.startsWith('plugins/') && changed.some((one) => named.includes(one)),
    )
    .map(([file]) => file);
  return features.filter((feature) =>
    [...changed, ...importers].some((file) => isIn(feature, file)),
  );
}

/** Whether a test is named after the feature, imports from it, or contains one of its phrases. */
function usesFeature(test: string, code: string, { name, dirs, phrases }: Feature): boolean {
  if (path.basename(test).includes(name.replace(/s$/, ''))) return true;
  if (dirs.some((dir) => dir.includes('/') && code.includes(`../${dir}/`))) return true;
  // Tests write a command as `storage ls`, `['storage', 'ls']` or `storage/ls`.
  const words = code.replaceAll(/^import [^;]*;/gm, '').replaceAll(/',\s*'|\//g, ' ');
  return phrases.some((phrase) => new RegExp(`(?<!\\w)${phrase}(?!\\w)`).test(words));
}

function reachedFrom(
  from: string,
  references: References,
  isFollowed: (file: string) => boolean,
): Set<string> {
  const reached = new Set([from]);
  for (const file of reached)
    for (const one of references.get(file) ?? []) if (isFollowed(one)) reached.add(one);
  return reached;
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
  const code = withoutComments(text).replaceAll(/^(?:import|export) type [^;]*;/gm, '');
  return [...code.matchAll(/['"`]([\w@.-]+(?:\/[\w@.-]+)+)\/?['"`]/g)].map(([, name = '']) => name);
}

function withoutComments(text: string): string {
  return text.replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '');
}
