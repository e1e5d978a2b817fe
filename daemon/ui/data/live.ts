/**
 * Keeps the web UI's stream of live updates open. After a disconnect, the stream resumes from the last message
 * received. It pauses while the tab is hidden.
 */
import { effect, signal } from '@preact/signals';
import { ApiError, callApi } from './api.ts';
import { isPageActive } from './visibility.ts';
import { syncClock } from './clock.ts';
import { forgetInstances, applyMessage } from './store.ts';
import { useEffect } from 'preact/hooks';
import { hasAccess } from './permissions.ts';

/** The stream timeout. The host sends a message every three seconds, even if nothing has changed. */
const silenceMsMax = 8_000;
const retryDelaysMs = [250, 500, 1_000, 2_000, 4_000] as const;

/** The browser's time when the last message arrived, or null if none has arrived yet. */
export const lastUpdateMs = signal<number | null>(null);
/** The error that interrupted the stream, or null while it is connected or first connecting. */
export const streamError = signal<ApiError | null>(null);

interface Scope {
  readonly service?: string;
  readonly host?: string;
}

const scope = signal<Scope>({});
let mark: string | undefined;

/** Subscribes to the instances of one service or host while the component is shown. */
export function useInstancesOf(wanted: Scope): void {
  useEffect(() => {
    open(wanted);
    return () => open({});
  }, [wanted.service, wanted.host]);
}

function open(next: Scope): void {
  const { service, host } = scope.peek();
  if (service === next.service && host === next.host) return;
  forgetInstances();
  scope.value = next;
}

/** Starts the live stream, which runs until the page is closed. */
export function start(): void {
  effect(() => {
    const ending = new AbortController();
    if (isPageActive.value && hasAccess.value) void follow(scope.value, ending.signal);
    return () => ending.abort();
  });
}

async function follow(wanted: Scope, signal: AbortSignal): Promise<void> {
  for (let attempts = 0; !signal.aborted; attempts++) {
    let isFirst = true;
    try {
      await callApi('cluster/live', mark === undefined ? wanted : { ...wanted, after: mark }, {
        signal,
        idleMsMax: silenceMsMax,
        onData: (message) => {
          mark = message.mark;
          lastUpdateMs.value = Date.now();
          streamError.value = null;
          syncClock(message.at);
          applyMessage(message, isFirst);
          isFirst = false;
          attempts = 0;
        },
      });
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof ApiError) streamError.value = error;
      // Any other error is a bug in the web UI. Log it to the console and reconnect, without showing the host as
      // unreachable.
      else reportError(error);
    }
    const pauseMs = retryDelaysMs[Math.min(attempts, retryDelaysMs.length - 1)];
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}
