/** Parses the command line of the test runner. */

/** `quick` is `npm test`, `ci` is `npm run test:ci`, `full` is `npm run test:full`, and `e2e` is `npm run e2e`. */
export type Mode = 'quick' | 'ci' | 'full' | 'e2e';

/** How many cases, seeds and steps the tests try; see test-size.ts. */
export type Size = 'quick' | 'full' | 'soak';

export interface Shard {
  /** Counts from 1. */
  readonly index: number;
  readonly count: number;
}

export interface Options {
  readonly mode: Mode;
  readonly size: Size;
  readonly since: string | null;
  readonly shard: Shard | null;
  /** Whether to run files again that have already passed. */
  readonly isFresh: boolean;
  /** Whether to print the selected files instead of running them. */
  readonly isList: boolean;
  /** Files, or filters and options for Vitest. */
  readonly args: readonly string[];
}

export class UsageError extends Error {}

export function parseOptions(mode: Mode, words: readonly string[]): Options {
  const args = words.flatMap((word) => /^(--since|--shard)=(.*)$/.exec(word)?.slice(1) ?? word);
  const takeFlag = (name: string): boolean =>
    args.includes(name) && args.splice(args.indexOf(name), 1).length > 0;
  const takeValue = (name: string): string | null =>
    args.includes(name) ? (args.splice(args.indexOf(name), 2)[1] ?? '') : null;

  const since = takeValue('--since');
  if (since === '') throw new UsageError('--since needs a revision, such as main or HEAD~3');
  const shard = takeValue('--shard');
  const isFull = takeFlag('--full') || mode === 'full';
  const size = takeFlag('--soak') ? 'soak' : isFull ? 'full' : 'quick';
  const isFresh = takeFlag('--fresh');
  const isList = takeFlag('--list');
  if (args.length > 0 && (since !== null || shard !== null || isList))
    throw new UsageError(
      `--since, --shard and --list cannot be combined with other arguments; remove ${args.join(' ')}`,
    );
  return {
    mode,
    size,
    since,
    shard: shard === null ? null : parseShard(shard),
    isFresh,
    isList,
    args,
  };
}

function parseShard(text: string): Shard {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (index < 1 || index > count)
    throw new UsageError('--shard needs a part and the number of parts, such as 1/4 or 4/4');
  return { index, count };
}
