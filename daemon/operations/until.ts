/** Helpers that wait for a change in the cluster, with a timeout. */
import type { Hash } from '../../crdt/ids.ts';
import { ClusterError, type ErrorDetails } from '../errors.ts';
import { hostNames } from '../host-names.ts';
import type { OperationContext } from './operation.ts';
import { nodeOf, refuseRemoved } from './member-access.ts';
import { roundedSeconds } from './format-time.ts';

const recheckIntervalMs = 250;

type Timeout = ErrorDetails & { readonly what: string; readonly todo: string };

/**
 * Resolves with the first non-null result of `check`, which runs immediately, after every node change, and every 250 ms
 * because some conditions depend only on time. At the deadline, rejects with the error from `timedOut`, or with
 * TIMED_OUT if that returns only the error's details.
 */
export function until<T>(
  context: OperationContext,
  options: { timeoutMs: number; check: () => T | null; timedOut: () => ClusterError | Timeout },
): Promise<T> {
  const node = nodeOf(context);
  const { clock, signal } = context;
  const deadlineMs = clock.monotonicMs() + options.timeoutMs;
  const timeoutError = (): ClusterError => {
    const found = options.timedOut();
    if (found instanceof ClusterError) return found;
    const { what, ...rest } = found;
    return new ClusterError('TIMED_OUT', {
      what,
      seconds: roundedSeconds(options.timeoutMs),
      ...rest,
    });
  };
  return new Promise<T>((resolve, reject) => {
    let timer = clock.setTimer(0, poll);
    const unsubscribe = node.onChange(poll);
    const finish = (act: () => void) => {
      timer.cancel();
      unsubscribe();
      signal.removeEventListener('abort', abort);
      act();
    };
    const abort = () =>
      finish(() =>
        reject(
          new ClusterError('COMMAND_FAILED', {
            command: 'waiting',
            reason: 'the request was canceled',
          }),
        ),
      );
    signal.addEventListener('abort', abort);
    function poll(): void {
      try {
        refuseRemoved(node);
        const found = options.check();
        if (found !== null) return finish(() => resolve(found));
        if (clock.monotonicMs() >= deadlineMs) return finish(() => reject(timeoutError()));
      } catch (error) {
        return finish(() => reject(error as Error));
      }
      timer.cancel();
      const leftMs = deadlineMs - clock.monotonicMs();
      timer = clock.setTimer(Math.min(recheckIntervalMs, Math.max(1, leftMs)), poll);
    }
  });
}

/** Waits until all online members have received a configuration change, and returns their names. */
export function waitForSpread(
  context: OperationContext,
  hash: Hash,
  timeoutMs: number,
): Promise<string[]> {
  const node = nodeOf(context);
  const named = (ids: readonly string[]) => {
    const names = hostNames(node);
    return ids.map((id) => names.get(id) ?? id).toSorted();
  };
  return until(context, {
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
