/** Searches a log, loading more pages if necessary. Results are cached, so unchanged blocks are not searched again. */
import { stripAnsi, type StyledText } from './ansi.ts';
import { isEnd, type LogRow } from './rows.ts';
import type { Block } from './window.ts';
import type { LogFeed } from './feed.ts';

const searched = new WeakMap<Block, { readonly text: string; readonly found: readonly LogRow[] }>();

/** Returns the rows that contain the text, ignoring case. Container exit markers never match. */
export function foundIn(blocks: readonly Block[], text: string): readonly LogRow[] {
  return blocks.flatMap((block) => foundInBlock(block, text));
}

export function foundInBlock(block: Block, text: string): readonly LogRow[] {
  if (text === '') return [];
  const known = searched.get(block);
  if (known?.text === text) return known.found;
  const wanted = text.toLowerCase();
  const found = block.rows.filter((row) => hasText(row, wanted));
  searched.set(block, { text, found });
  return found;
}

/** Whether a row contains `wanted`, which must be lowercase. */
function hasText(row: LogRow, wanted: string): boolean {
  return !isEnd(row) && stripAnsi(row.text).toLowerCase().includes(wanted);
}

export interface Marked extends StyledText {
  readonly isFound: boolean;
}

/** Splits the colored segments of a line at the start and end of each match. A match can span several segments. */
export function marked(parts: readonly StyledText[], text: string): readonly Marked[] {
  if (text === '') return parts.map((part) => ({ ...part, isFound: false }));
  const line = parts.map((part) => part.text).join('');
  const spans = spansOf(line.toLowerCase(), text.toLowerCase());
  const result: Marked[] = [];
  let at = 0;
  for (const part of parts) {
    const end = at + part.text.length;
    const cuts = [at, ...spans.flat().filter((cut) => cut > at && cut < end), end];
    for (let i = 1; i < cuts.length; i++) {
      const [from = 0, to = 0] = [cuts[i - 1], cuts[i]];
      const isFound = spans.some(([begin, over]) => from >= begin && to <= over);
      result.push({ look: part.look, text: line.slice(from, to), isFound });
    }
    at = end;
  }
  return result;
}

function spansOf(line: string, text: string): readonly (readonly [number, number])[] {
  const spans: [number, number][] = [];
  for (let at = line.indexOf(text); at >= 0; at = line.indexOf(text, at + text.length))
    spans.push([at, at + text.length]);
  return spans;
}

/**
 * Returns the next match above or below a row, or null if there is none. Without a starting row, returns the last or
 * first match.
 */
export function nextFound(
  found: readonly LogRow[],
  from: LogRow | null,
  isUp: boolean,
): LogRow | null {
  if (from === null) return found.at(isUp ? -1 : 0) ?? null;
  const here = found.indexOf(from);
  if (here >= 0) return found[here + (isUp ? -1 : 1)] ?? null;
  return (
    (isUp ? found.findLast(({ at }) => at < from.at) : found.find(({ at }) => at > from.at)) ?? null
  );
}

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
