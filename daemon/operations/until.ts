/** Helpers that wait for a change in the cluster, with a timeout. */
import type { Hash } from '../../crdt/ids.ts';
import { waitMsDefault, waitMsMax } from '../commands/flags.ts';
import { ClusterError, type ErrorDetails } from '../base/errors.ts';
import { hostNames } from '../member/host-names.ts';
import { nodeOf, type OperationContext } from './operation.ts';
import { roundedSeconds } from '../base/format-time.ts';
import { refuseRemoved } from '../member/self.ts';

const recheckIntervalMs = 250;
/** The share of time that checks may take when changes follow each other closely. */
const checkShare = 0.1;

type Timeout = ErrorDetails & { readonly what: string; readonly todo: string };

/**
 * Resolves with the first non-null result of `check`, which runs immediately, after every node change, and every 250 ms
 * because some conditions depend only on time. At the deadline, rejects with the error from `timedOut`, or with
 * TIMED_OUT if that returns only the error's details. Without `timeoutMs`, the default timeout starts again whenever
 * `isProgressing` returns true.
 */
export async function pollUntil<T>(
  context: OperationContext,
  options: {
    timeoutMs: number | undefined;
    everyMs?: number | undefined;
    check: () => T | null;
    isProgressing?: () => boolean;
    timedOut: () => ClusterError | Timeout;
  },
): Promise<T> {
  let timeoutMs = options.timeoutMs ?? waitMsDefault;
  const limitMs = (waitedMs: number): number => {
    if (options.timeoutMs === undefined && options.isProgressing?.() === true)
      timeoutMs = Math.min(waitMsMax, waitedMs + waitMsDefault);
    return timeoutMs;
  };
  const found = await waitAtMost(context, limitMs, options.check, options.everyMs);
  if (found !== null) return found;
  const failure = options.timedOut();
  if (failure instanceof ClusterError) throw failure;
  const { what, ...rest } = failure;
  throw new ClusterError('TIMED_OUT', { what, seconds: roundedSeconds(timeoutMs), ...rest });
}

/** Like `until`, but returns null when the time is up. With `everyMs`, it checks only at that interval. */
export function waitAtMost<T>(
  context: OperationContext,
  limitMs: number | ((waitedMs: number) => number),
  check: () => T | null,
  everyMs?: number,
): Promise<T | null> {
  const node = nodeOf(context);
  const { clock, signal } = context;
  const beganMs = clock.monotonicMs();
  return new Promise((resolve, reject) => {
    let timer = clock.setTimer(0, poll);
    let restUntilMs = 0;
    const unsubscribe = node.onChange(() => {
      if (everyMs !== undefined) return;
      const restMs = restUntilMs - clock.monotonicMs();
      if (restMs <= 0) return poll();
      timer.cancel();
      timer = clock.setTimer(restMs, poll);
    });
    const finish = (act: () => void) => {
      timer.cancel();
      unsubscribe();
      signal.removeEventListener('abort', abort);
      act();
    };
    const canceled = { command: 'waiting', reason: 'the request was canceled' };
    const abort = () => finish(() => reject(new ClusterError('COMMAND_FAILED', canceled)));
    signal.addEventListener('abort', abort);
    function poll(): void {
      try {
        refuseRemoved(node);
        const startedMs = clock.monotonicMs();
        const found = check();
        restUntilMs =
          startedMs + Math.min(recheckIntervalMs, (clock.monotonicMs() - startedMs) / checkShare);
        if (found !== null) return finish(() => resolve(found));
        const waitedMs = clock.monotonicMs() - beganMs;
        const leftMs = (typeof limitMs === 'number' ? limitMs : limitMs(waitedMs)) - waitedMs;
        if (leftMs <= 0) return finish(() => resolve(null));
        timer.cancel();
        timer = clock.setTimer(Math.min(everyMs ?? recheckIntervalMs, Math.max(1, leftMs)), poll);
      } catch (error) {
        finish(() => reject(error as Error));
      }
    }
  });
}

/** Returns a function that gives the remaining time of a timeout that starts now, or undefined if there is none. */
export function countdown(
  { clock }: OperationContext,
  timeoutMs: number | undefined,
): () => number | undefined {
  const beganMs = clock.monotonicMs();
  return () => timeoutMs && Math.max(1, beganMs + timeoutMs - clock.monotonicMs());
}

/** Waits until all online members have received a configuration change, and returns their names. */
export function waitForSpread(
  context: OperationContext,
  hash: Hash,
  timeoutMs: number | undefined,
): Promise<string[]> {
  const node = nodeOf(context);
  const named = (ids: readonly string[]) => {
    const names = hostNames(node);
    return ids.map((id) => names.get(id) ?? id).toSorted();
  };
  return pollUntil(context, {
    timeoutMs,
    check: () => {
      const { have, missing } = node.spread(hash);
      return missing.length === 0 ? named(have) : null;
    },
    timedOut: () => ({
      what: `replicating the change to ${named(node.spread(hash).missing).join(', ')}`,
      todo: 'the change is saved and will reach them later',
      hash,
    }),
  });
}
