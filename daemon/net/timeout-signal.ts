/** Returns a signal that is aborted after `timeoutMs`, or earlier if `signal` is. */
export function timeoutOr(timeoutMs: number, signal?: AbortSignal): AbortSignal {
  const limit = AbortSignal.timeout(timeoutMs);
  return signal === undefined ? limit : AbortSignal.any([limit, signal]);
}

/** Waits for `pending`. If the signal is aborted first, calls `cancel` and rejects `pending` with the signal's reason. */
export async function settledOrAborted<T>(
  pending: PromiseWithResolvers<T>,
  signal: AbortSignal | undefined,
  cancel?: () => void,
): Promise<T> {
  const onAbort = (): void => {
    cancel?.();
    pending.reject(signal?.reason);
  };
  signal?.addEventListener('abort', onAbort, { once: true });
  try {
    return await pending.promise;
  } finally {
    signal?.removeEventListener('abort', onAbort);
  }
}
