/** Finds the next log line that contains the search text, loading more pages if necessary. */
import type { LogFeed } from './feed.ts';
import { foundIn, hasText, nextFound } from './find.ts';
import type { LogRow } from './rows.ts';

export interface Search {
  readonly text: string;
  /** The row to search from, or null to start at the last row (searching up) or the first row (searching down). */
  readonly from: LogRow | null;
  readonly isUp: boolean;
  /** Called after each page without a match, with the page's line count and oldest timestamp. */
  readonly onPage: (lines: number, at: string) => void;
  readonly signal: AbortSignal;
}

/** Returns the next matching row, or null if there is none or the search was canceled. */
export async function findFurther(feed: LogFeed, search: Search): Promise<LogRow | null> {
  const { text, from, isUp, onPage, signal } = search;
  const wanted = text.toLowerCase();
  const stop = (): void => feed.endTurn();
  signal.addEventListener('abort', stop);
  try {
    while (!signal.aborted) {
      const next = nextFound(foundIn(feed.blocks.peek(), text), from, isUp);
      if (next !== null) return next;
      const isMore = isUp ? feed.seek((row) => hasText(row, wanted), onPage) : loadNewer(feed);
      if (!(await isMore)) break;
    }
    return null;
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

async function loadNewer(feed: LogFeed): Promise<boolean> {
  if (feed.state.peek() !== 'past') return false;
  feed.endTurn();
  await feed.newer();
  return feed.pageError.peek() === null;
}
