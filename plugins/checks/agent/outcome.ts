/** The outcome of one run of a check, and the rules that turn outcomes into results and due times. */
import { hash32 } from '../../../crdt/hash32.ts';
import type { HostCheck } from '../definitions.ts';
import type { Listing } from '../listing.ts';
import type { Result } from '../report.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { nextRunMs } from '../../../daemon/sdk/cluster.ts';
import { zoneOffset } from '../../../daemon/sdk/basics.ts';

export interface Outcome {
  readonly state: 'ok' | 'failing' | 'skipped';
  /** Every viewer can read the reason, but only admins the output. */
  readonly reason: string;
  readonly output?: string;
  readonly listing?: Listing;
  /** Set if a second run would only confirm the failure. */
  readonly isCertain?: true;
}

export const passed: Outcome = { state: 'ok', reason: '' };

export function failed(reason: string, output = ''): Outcome {
  return { state: 'failing', reason, output };
}

export function outcomeOf(problems: readonly string[]): Outcome {
  return problems.length === 0 ? passed : failed(problems.join('; '));
}

export function nextResult(
  check: HostCheck,
  before: Result,
  outcome: Outcome,
  now: { wallMs: number; boot: string },
): Result {
  const isFailure = outcome.state === 'failing';
  const failures = isFailure ? before.failures + 1 : 0;
  const state =
    isFailure && failures < (check.failures ?? (outcome.isCertain ? 1 : 2))
      ? before.state
      : outcome.state;
  return {
    ...before,
    state,
    failures,
    reason: outcome.reason,
    sinceMs: state === before.state ? before.sinceMs : now.wallMs,
    passedBoot: isFailure ? before.passedBoot : now.boot,
  };
}

const scheduledMs = memoized((check: HostCheck) =>
  memoized(({ ranMs }: Result) => nextRunMs(check, ranMs, zoneOffset) ?? Infinity),
);

/** Returns when a check should run next, by the wall clock. A run that was missed is due at once. */
export function dueMs(
  check: HostCheck,
  result: Result,
  daemon: { startedMs: number; boot: string },
): number {
  const { ranMs, failures, state } = result;
  const isBlocking = check.required === true && result.passedBoot !== daemon.boot;
  const runsAtStart = check.run === undefined || check.form === 'hardware' || isBlocking;
  if (result.version !== check.version || (runsAtStart && ranMs < daemon.startedMs))
    return daemon.startedMs + check.delayMs;
  if (isBlocking) return ranMs + Math.max(15_000, result.tookMs);
  // The offset keeps the hosts from all running a check at the same moment.
  const regularMs =
    check.run === undefined
      ? ranMs + check.everyMs
      : scheduledMs(check)(result) + (Math.abs(hash32(daemon.boot)) % 20_000);
  const retryMs =
    failures > 0 && state !== 'failing' ? (check.isConfigured ? 60_000 : 300_000) : Infinity;
  return Math.min(regularMs, ranMs + retryMs);
}
