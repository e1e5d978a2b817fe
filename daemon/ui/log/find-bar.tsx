/** The log search bar. It highlights matches and jumps between them, loading older lines as needed. */
import arrowDown from 'icon:arrow-down';
import arrowUp from 'icon:arrow-up';
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from '../parts/icon.tsx';
import { foundIn, findFurther } from './find.ts';
import type { LogRow } from './rows.ts';
import { formatTime } from './times.ts';
import { count } from '../../../crdt/listed.ts';
import { Button } from '../parts/buttons.tsx';
import type { LogViewState } from './block.tsx';

export function FindBar(look: LogViewState) {
  const { feed, find: text, current } = look;
  const { looking, nowhere, jump, stop } = useSearch(look);
  const found = foundIn(feed.blocks.value, text.value);
  return (
    <span class="log-find">
      <input
        type="search"
        aria-label="Search logs"
        placeholder="Search"
        value={text.value}
        onInput={(event) => {
          stop();
          text.value = event.currentTarget.value;
          current.value = null;
        }}
        onKeyDown={(event) => {
          if (event.key !== 'Enter') return;
          event.preventDefault();
          // Enter searches upward, because the newest lines are at the bottom.
          void jump(!event.shiftKey);
        }}
      />
      {text.value !== '' && (
        <>
          <span role="status" class="muted">
            {looking ?? formatMatches(found, current.value, nowhere)}
          </span>
          {looking !== null && <Button onClick={stop}>Stop</Button>}
          <Button aria-label="Previous match" onClick={() => void jump(true)}>
            <Icon shapes={arrowUp} />
          </Button>
          <Button aria-label="Next match" onClick={() => void jump(false)}>
            <Icon shapes={arrowDown} />
          </Button>
        </>
      )}
    </span>
  );
}

interface Searching {
  /** The progress message of the current search, or null if no search is running. */
  readonly looking: string | null;
  /** A description of the range that was searched without a match, or null. */
  readonly nowhere: string | null;
  readonly jump: (isUp: boolean) => Promise<void>;
  readonly stop: () => void;
}

function useSearch({ feed, find: text, current }: LogViewState): Searching {
  const looking = useSignal<string | null>(null);
  const nowhere = useSignal<string | null>(null);
  const ending = useRef<AbortController | null>(null);
  const stop = (): void => {
    ending.current?.abort();
    ending.current = null;
    looking.value = null;
    nowhere.value = null;
  };
  useEffect(() => stop, [feed]);
  const jump = async (isUp: boolean): Promise<void> => {
    if (text.peek() === '' || ending.current !== null) return;
    const own = new AbortController();
    ending.current = own;
    looking.value = 'Searching…';
    let lines = 0;
    const next = await findFurther(feed, {
      text: text.peek(),
      from: current.peek(),
      isUp,
      onPage: (searched, at) => {
        lines += searched;
        looking.value = `Searched ${lines.toLocaleString('en-GB')} older lines, back to ${formatTime(at)}…`;
      },
      signal: own.signal,
    });
    if (own.signal.aborted) return;
    stop();
    if (next !== null) current.value = next;
    else if (feed.pageError.peek() === null) {
      const isAll = isUp ? feed.state.peek() !== 'past' : !feed.hasOlder.peek();
      nowhere.value = isAll ? 'in the log' : `in these or ${isUp ? 'older' : 'newer'} lines`;
    }
  };
  return { looking: looking.value, nowhere: nowhere.value, jump, stop };
}

function formatMatches(
  found: readonly LogRow[],
  row: LogRow | null,
  nowhere: string | null,
): string {
  if (found.length === 0)
    return `No matches ${nowhere ?? 'in the loaded lines; press Enter to search older ones'}`;
  const here = row === null ? -1 : found.indexOf(row);
  const lines = count(found.length, 'line');
  return here < 0 ? lines : `${here + 1} of ${lines}`;
}
