/** Gives the log viewer the log of a deployment. Its lines have no times, so each gets the time at which it arrived. */
import type { OutputText } from '../../answers/wire.ts';
import { callApi } from '../data/api.ts';
import { nowMs } from '../data/clock.ts';
import type { LogSource } from './feed.ts';
import { msOf } from './rows.ts';

const [pageRows, longPageRows] = [600, 5_000];

export function deploymentSource(
  project: string,
  number: number,
): LogSource & { readonly rows: readonly OutputText[] } {
  const rows: OutputText[] = [];
  /** Reads the log from its start, and returns only the lines that are not in `rows` yet. */
  const read = (
    follow: boolean,
    signal: AbortSignal,
    onRow?: (row: OutputText) => void,
  ): Promise<unknown> => {
    let seen = 0;
    const onData = ({ text: part }: { readonly text: string }): void => {
      for (const text of part.split('\n').slice(0, -1)) {
        if (seen++ < rows.length) continue;
        const atMs = Math.max(nowMs.peek(), rows.length === 0 ? 0 : msOf(rows.at(-1)!.at) + 1);
        const at = new Date(atMs).toISOString().replace('Z', '000000Z');
        rows.push({ at, text, host: '', instance: '', stream: 'stdout' });
        onRow?.(rows.at(-1)!);
      }
    };
    return callApi('project/deployment-log', { project, number, follow }, { signal, onData });
  };
  return {
    rows,
    past: async ({ before, after = '', isLong }, signal) => {
      if (rows.length === 0) await read(false, signal);
      const span = rows.filter(({ at }) => at > after && (before === undefined || at < before));
      const page = span.slice(-(isLong ? longPageRows : pageRows));
      const newest = new Map(page.slice(-1).map(({ at }) => ['/', at]));
      return { rows: page, isCut: page.length < span.length, newest, missing: [] };
    },
    follow: async (after, { onBegin, onRow }, signal) => {
      onBegin();
      for (const row of rows) if (row.at > (after.get('/') ?? '')) onRow(row);
      await read(true, signal, onRow);
    },
  };
}
