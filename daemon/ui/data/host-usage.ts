/** Polls the current CPU, memory and disk usage of hosts, which the live stream does not include. */
import { useEffect } from 'preact/hooks';
import type { HostLoadAnswer } from '../../operations/hosts/load-answers.ts';
import { ApiError, call } from './api.ts';
import { isPageActive } from './visibility.ts';
import { IdleTimeout } from './idle-timeout.ts';
import { Table } from './table.ts';

const refreshMs = 30_000;
const timeoutMs = 5_000;

/** The most recent usage by host name. A host has no row if its last request failed. */
export const hostUsage = new Table<HostLoadAnswer>();

/** Keeps `hostUsage` up to date for the named hosts while the tab is visible. */
export function useHostUsage(names: readonly string[]): void {
  const isActive = isPageActive.value;
  useEffect(() => {
    if (!isActive) return undefined;
    const ending = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async (): Promise<void> => {
      // Browsers open only a few connections to a server, so query one host at a time.
      for (const name of names) if (!ending.signal.aborted) await refresh(name, ending.signal);
      if (!ending.signal.aborted) timer = setTimeout(() => void poll(), refreshMs);
    };
    void poll();
    return () => {
      ending.abort();
      clearTimeout(timer);
    };
  }, [names.join(' '), isActive]);
}

async function refresh(host: string, signal: AbortSignal): Promise<void> {
  const timeout = new IdleTimeout(signal, timeoutMs);
  try {
    const usage = await call<HostLoadAnswer>('host/load', { host }, { signal: timeout.signal });
    hostUsage.take({ [host]: usage }, [], false);
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    hostUsage.take({}, [host], false);
  } finally {
    timeout.end();
  }
}
