/** Selects the test files for a run and groups them into jobs. Each job is one Vitest process. */
import { fullOnly, secondsOf, weightOf } from './durations.ts';

/** `quick` is `npm test`, `full` is `npm run test:full`, `e2e` is `npm run e2e`. */
export type Mode = 'quick' | 'full' | 'e2e';

export interface Job {
  readonly name: string;
  /** Project names from vitest.config.ts. */
  readonly projects: readonly string[];
  /** The files and options to pass to Vitest. */
  readonly args: readonly string[];
  /** The job's CPU weight; see `weightOf`. */
  readonly weight: number;
}

const quickDir = 'test/e2e/quick';
/** The only quick end-to-end test that does not use the shared cluster. */
const tour = `${quickDir}/readme-tour.test.ts`;

function projectOf(file: string): string {
  if (file.startsWith(`${quickDir}/`)) return 'e2e-quick';
  const [, layer = ''] = file.split('/');
  return ['e2e', 'conformance', 'page', 'model'].includes(layer) ? layer : 'unit';
}

/** Returns the files in `tests` that belong to this kind of run. */
export function selectTests(mode: Mode, isFull: boolean, tests: readonly string[]): string[] {
  const isQuick = (file: string): boolean =>
    ['unit', 'conformance', 'e2e-quick'].includes(projectOf(file)) && !fullOnly.includes(file);
  return tests.filter(
    (file) => (isFull || isQuick(file)) && (mode !== 'e2e' || file.startsWith('test/e2e/')),
  );
}

/**
 * Creates one job for each end-to-end file that starts its own hosts, and one for each other test layer. The longest
 * job comes first.
 */
export function jobsOf(files: readonly string[], isFull = false): Job[] {
  const nameOf = (file: string): string => {
    if (projectOf(file) === 'e2e' || file === tour) return file;
    return projectOf(file) === 'e2e-quick' ? quickDir : file.split('/', 2).join('/');
  };
  return [...Map.groupBy(files, nameOf)]
    .map(([name, args]) => ({
      name,
      projects: [...new Set(args.map(projectOf))],
      args,
      weight: isFull ? weightOf(name) : 1,
    }))
    .toSorted((a, b) => secondsOf(b.name) - secondsOf(a.name));
}

/**
 * Creates a single job that passes the user's filters and options to Vitest unchanged, whichever kind of run their
 * files belong to.
 */
export function typedJob(mode: Mode, args: readonly string[]): Job {
  const names = (word: string): boolean => args.some((argument) => argument.includes(word));
  const projects =
    mode === 'e2e' || names('e2e')
      ? ['e2e-quick', 'e2e']
      : ['unit', 'conformance', ...['model', 'page'].filter((layer) => names(`test/${layer}`))];
  return { name: args.join(' '), projects, args, weight: 1 };
}
