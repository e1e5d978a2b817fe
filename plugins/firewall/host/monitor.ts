/** Follows `nft monitor` to detect immediately when Trellis rules are deleted by a flush, a firewall reload or a user. */
import type { Machine } from './machine.ts';
import type { PluginContext } from '../../api.ts';
import { backoff } from '../../timers.ts';
import { startProgram, type StartedProgram } from '../../../daemon/system/start-program.ts';

const restartMsMin = 200;
const restartMsMax = 30_000;
/**
 * `nft monitor` misses events while it is starting, so the table is checked once after this delay, and again after
 * `listensAfterMsMax` in case the host is busy.
 */
const listensAfterMs = 300;
const listensAfterMsMax = 3_000;
const lineCharsMax = 1_000;

/** A wrapper that stops the monitor when its stdin closes, so that a killed daemon leaves no monitor behind. */
const script = 'exec 3<&0; (read _ <&3; kill 0) >/dev/null & exec "$@"';

/** Receives the highest handle of the deleted rules, or null if events may have been missed. */
type OnNews = (handle: number | null) => void;

/** Starts monitoring, and returns a function that stops it. */
export function monitorTable(
  { clock, timers }: PluginContext,
  machine: Machine,
  table: string,
  onNews: OnNews,
): () => void {
  const deleted = new RegExp(`^delete rule inet ${table} \\w+ handle (\\d+)`, 'gm');
  let current: StartedProgram['child'] | null = null;
  let cancelTimer = (): void => {};
  let failures = 0;

  function spawn(): void {
    const words = [...machine.enter, 'nft', 'monitor', 'destroy', 'rules'];
    const { child } = startProgram('/bin/sh', ['-c', script, 'sh', ...words], {
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    });
    const startMs = clock.monotonicMs();
    const ended = (): void => {
      child.stdin.destroy();
      if (current !== child) return;
      current = null;
      const hasLasted = clock.monotonicMs() - startMs > restartMsMax;
      failures = hasLasted ? 0 : failures + 1;
      later(backoff(failures + 1, restartMsMin, restartMsMax), spawn);
    };
    current = child;
    child.on('error', ended).on('exit', ended);
    child.stdin.on('error', ended);
    let rest = '';
    child.stdout.setEncoding('utf8').on('data', (part: string) => {
      const text = rest + part;
      const end = text.lastIndexOf('\n') + 1;
      rest = text.slice(end, end + lineCharsMax);
      handleOutput(text.slice(0, end));
    });
    for (const one of [child, child.stdin, child.stdout] as unknown as NodeJS.Timeout[])
      one.unref();
    later(listensAfterMs, () => {
      later(listensAfterMsMax, () => onNews(null));
      onNews(null);
    });
  }

  function handleOutput(lines: string): void {
    let highest = 0;
    for (const [, handle] of lines.matchAll(deleted)) highest = Math.max(highest, Number(handle));
    if (highest > 0) onNews(highest);
    else if (lines.includes('lost some netlink events')) onNews(null);
  }

  function later(afterMs: number, work: () => void): void {
    cancelTimer();
    cancelTimer = timers.after(afterMs, work);
  }

  spawn();
  return () => {
    cancelTimer();
    current?.stdin?.destroy();
    current = null;
  };
}
