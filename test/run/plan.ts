/** Selects the test files for a run and groups them into jobs. Each job is one Vitest process. */
import { levelOf } from './levels.ts';
import type { Mode, Options } from './options.ts';

/**
 * What a job runs besides Vitest: at most an engine, a cluster or browser, or emulated machines. A `background` job only
 * computes, and uses the CPU time that the others leave.
 */
export type Load = 'background' | 'light' | 'heavy' | 'guests';

export interface Job {
  readonly name: string;
  /** Project names from vitest.config.ts. */
  readonly projects: readonly string[];
  /** The files, or the user's filters and options, to pass to Vitest. */
  readonly args: readonly string[];
  readonly load: Load;
}

const quickDir = 'test/e2e/quick';
/** The quick end-to-end tests that do not use the shared cluster. */
const standalone = [`${quickDir}/readme-tour.test.ts`];

/** Files of the `unit` project share a process, up to this number. Results are stored after each batch. */
const batchFilesMax = 125;

/** Takes as long as all other simulations together, so it has its own job, which must start early. */
const explorer = 'test/sim/explorer.ci.test.ts';

/** The assumed duration in seconds of a file that has never run in this clone, by the first of these prefixes that matches it. */
const assumedSeconds = {
  'conformance/docker/replacement': 180,
  'sim/explorer': 450,
  'e2e/adopt-safety': 330,
  'e2e/project-limits': 330,
  'e2e/quick': 130,
  e2e: 300,
  model: 60,
  page: 40,
  conformance: 30,
  sim: 7,
  property: 3,
};

function projectOf(file: string): string {
  if (file.startsWith(`${quickDir}/`)) return 'e2e-quick';
  const [, layer = ''] = file.split('/');
  return ['e2e', 'conformance', 'page', 'model'].includes(layer) ? layer : 'unit';
}

function loadOf(file: string): Load {
  if (file === explorer) return 'background';
  if (file.includes('.guest.')) return 'guests';
  return /^test\/(e2e|page)\//.test(file) ? 'heavy' : 'light';
}

/**
 * Returns the files in `tests` that belong to this run. Shards depend only on the file names, so that machines with
 * different stored durations agree on them.
 */
export function selectTests(
  { mode, size, shard }: Pick<Options, 'mode' | 'size' | 'shard'>,
  tests: readonly string[],
): string[] {
  const isSelected = (file: string): boolean => {
    if (mode === 'e2e') return file.startsWith(size === 'quick' ? `${quickDir}/` : 'test/e2e/');
    return size !== 'quick' || levelOf(file) === mode;
  };
  return tests
    .filter(isSelected)
    .toSorted()
    .filter((_, place) => shard === null || place % shard.count === shard.index - 1);
}

/**
 * Groups the files into jobs. The longest comes first, because it would otherwise run alone at the end. Jobs that only
 * compute come last, because they slow clusters down much more than the conformance tests do, which mostly wait.
 */
export function jobsOf(files: readonly string[], storedMs: ReadonlyMap<string, number>): Job[] {
  const durationOf = ({ args }: Job): number =>
    args.reduce((sum, file) => sum + (storedMs.get(file) ?? assumedMs(file)), 0);
  return [...Map.groupBy(files, groupOf).values()]
    .flatMap(batchesOf)
    .map(jobOf)
    .toSorted(
      (a, b) => Number(comesLast(a)) - Number(comesLast(b)) || durationOf(b) - durationOf(a),
    );
}

function comesLast({ load, projects }: Job): boolean {
  return load !== 'background' && projects.every((project) => ['unit', 'model'].includes(project));
}

/** Returns the job for files that can share a process. */
export function jobOf(files: readonly string[]): Job {
  const [first = ''] = files;
  return {
    name: files.length === 1 ? first : `${first} and ${files.length - 1} more`,
    projects: [projectOf(first)],
    args: files,
    load: loadOf(first),
  };
}

function groupOf(file: string): string {
  if (projectOf(file) === 'unit' && file !== explorer) return file.split('/', 2).join('/');
  return projectOf(file) === 'e2e-quick' && !standalone.includes(file) ? quickDir : file;
}

function batchesOf(files: readonly string[]): string[][] {
  return [...Map.groupBy(files, (_, place) => Math.floor(place / batchFilesMax)).values()];
}

function assumedMs(file: string): number {
  const [, seconds = 1] =
    Object.entries(assumedSeconds).find(([prefix]) => file.startsWith(`test/${prefix}`)) ?? [];
  return seconds * 1_000;
}

/**
 * Creates a single job that passes the user's filters and options to Vitest unchanged, whichever level their files
 * belong to.
 */
export function typedJob(mode: Mode, args: readonly string[]): Job {
  const names = (word: string): boolean => args.some((argument) => argument.includes(word));
  const projects =
    mode === 'e2e' || names('e2e')
      ? ['e2e-quick', 'e2e']
      : ['unit', 'conformance', ...['model', 'page'].filter((layer) => names(`test/${layer}`))];
  return { name: args.join(' '), projects, args, load: names('guest') ? 'guests' : 'heavy' };
}
