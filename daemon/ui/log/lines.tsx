/** The scrollable list of log lines, with pointer and keyboard navigation. */
import arrowDown from 'icon:arrow-down';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { nowMs } from '../data/clock.ts';
import { Icon } from '../parts/icon.tsx';
import { LogBlock } from './block.tsx';
import type { LogViewState } from './view-state.ts';
import { copyLines } from './copy.ts';
import type { LogFeed } from './feed.ts';
import { chooseLine } from './line-keys.ts';
import type { LogRow } from './rows.ts';
import { useLogScroll } from './scroll.ts';
import { areTimesShown, isWrapped } from './settings.ts';
import { dayOf } from './times.ts';

export function LogLines({ feed, look }: { readonly feed: LogFeed; readonly look: LogViewState }) {
  const element = useRef<HTMLDivElement>(null);
  const content = useRef<HTMLDivElement>(null);
  const onScroll = useLogScroll(element, content, feed);
  const blocks = feed.blocks.value;
  const { active, at, current } = look;
  const shown = useRef<string | null>(null);
  useLayoutEffect(() => {
    const selected = element.current?.querySelector('.selected') ?? null;
    if (at === null || selected === null || shown.current === at) return;
    shown.current = at;
    selected.scrollIntoView({ block: 'center' });
    onScroll();
  }, [at, blocks]);
  useLayoutEffect(() => {
    if (current.value === null) return;
    feed.stay();
    element.current?.querySelector('.current')?.scrollIntoView({ block: 'center' });
    onScroll();
  }, [current.value]);
  const point = (event: Event): void => void (active.value = rowAt(event.target, feed));
  const classes = [
    'log-lines',
    ...(isWrapped.value ? ['wrapped'] : []),
    ...(areTimesShown.value ? [] : ['timeless']),
  ];
  return (
    <div class="log-frame">
      <div
        ref={element}
        class={classes.join(' ')}
        role="region"
        aria-label={`Logs of ${look.instance ?? look.service}; use the arrow keys to select a line`}
        tabIndex={0}
        onScroll={onScroll}
        onPointerOver={point}
        onPointerLeave={() => (active.value = null)}
        onFocusIn={point}
        onKeyDown={chooseLine}
        onCopy={copyLines}
      >
        <div ref={content}>
          {feed.state.value !== 'opening' &&
            blocks.length === 0 &&
            feed.missing.value.length === 0 && <p class="muted">No log output yet.</p>}
          {blocks.length > 0 && (
            <p class="muted">
              {feed.hasOlder.value ? 'Loading older lines…' : 'No older lines are available.'}
            </p>
          )}
          {blocks.map((block, i) => (
            <LogBlock
              key={block.id}
              block={block}
              look={look}
              dayBefore={dayOf(
                blocks[i - 1]?.rows.at(-1)?.at ?? new Date(nowMs.peek()).toISOString(),
              )}
              isLast={i === blocks.length - 1}
            />
          ))}
        </div>
      </div>
      <EndButton feed={feed} />
    </div>
  );
}

/** The button that jumps to the newest lines. It appears after the user has scrolled up. */
function EndButton({ feed }: { readonly feed: LogFeed }) {
  const unseen = feed.unseen.value;
  const isPast = feed.state.value === 'past';
  if (feed.isFollowing.value || (unseen === 0 && !isPast)) return null;
  return (
    <button type="button" class="log-end" onClick={() => void feed.toEnd()}>
      <Icon shapes={arrowDown} />
      {newLinesLabel(unseen, isPast)}
    </button>
  );
}

function newLinesLabel(unseen: number, isPast: boolean): string {
  if (unseen === 0) return 'Jump to latest';
  const lines = unseen === 1 ? '1 new line' : `${unseen.toLocaleString('en-GB')} new lines`;
  return isPast ? `More than ${lines}` : lines;
}

/** Returns the log row that contains a DOM event's target. */
function rowAt(target: EventTarget | null, feed: LogFeed): LogRow | null {
  const line = target instanceof Element ? target.closest<HTMLElement>('.log-line') : null;
  const id = Number(line?.parentElement?.dataset['block']);
  const block = feed.blocks.peek().find((one) => one.id === id);
  return block?.rows[Number(line?.dataset['row'])] ?? null;
}
