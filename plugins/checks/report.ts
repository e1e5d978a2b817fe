/** What a host publishes about its checks. Every viewer can read it, so it has no output, file names or log lines. */
import { enumOr, fieldsOf, numberOr, textOr } from '../../crdt/facts/fact-fields.ts';
import { memoized } from '../../crdt/memoized.ts';

export const checksTopic = 'checks';

/** Times are from the host's wall clock, and 0 means never. */
export interface Result {
  /** A check is `pending` until it has passed, or has failed often enough. */
  readonly state: 'pending' | 'ok' | 'failing' | 'skipped';
  readonly reason: string;
  readonly version: number;
  readonly ranMs: number;
  readonly tookMs: number;
  /** When the state last changed. */
  readonly sinceMs: number;
  readonly failures: number;
  /** When `onFailure` last ran. */
  readonly reactedMs: number;
  /** When a log check last had enough matches. */
  readonly matchedMs: number;
  /** The last boot during which the check passed. */
  readonly passedBoot: string;
  /** The hashes of the accepted and the latest listing, or ''. */
  readonly accepted: string;
  readonly current: string;
}

export interface Updates {
  readonly all: number;
  readonly security: number;
  /** When the package lists were last refreshed. */
  readonly listsMs: number;
}

export interface Report {
  readonly results: ReadonlyMap<string, Result>;
  readonly installedMs: number;
  readonly updates: Updates | null;
}

function timeOr(value: unknown): number {
  return Math.abs(numberOr(value)) < 8e15 ? numberOr(value) : 0;
}

export function readResult(value: unknown): Result {
  const fields = fieldsOf(value);
  const hash = (key: string): string => /^[0-9a-f]{64}$/.exec(textOr(fields[key]))?.[0] ?? '';
  return {
    state: enumOr(fields['state'], ['ok', 'failing', 'skipped'], 'pending'),
    reason: textOr(fields['reason']).slice(0, 250),
    version: numberOr(fields['version']),
    ranMs: timeOr(fields['ranMs']),
    tookMs: numberOr(fields['tookMs']),
    sinceMs: timeOr(fields['sinceMs']),
    failures: numberOr(fields['failures']),
    reactedMs: timeOr(fields['reactedMs']),
    matchedMs: timeOr(fields['matchedMs']),
    passedBoot: textOr(fields['passedBoot']),
    accepted: hash('accepted'),
    current: hash('current'),
  };
}

const parse = memoized(
  ({ results, installedMs, updates }: Readonly<Record<string, unknown>>): Report => {
    const { all, security, listsMs } = fieldsOf(updates);
    return {
      results: new Map(Object.entries(fieldsOf(results)).map(([id, one]) => [id, readResult(one)])),
      installedMs: timeOr(installedMs),
      updates:
        all === undefined
          ? null
          : { all: numberOr(all), security: numberOr(security), listsMs: timeOr(listsMs) },
    };
  },
);

const nothing = {};

export function readReport(value: unknown): Report {
  return parse(fieldsOf(value ?? nothing));
}
