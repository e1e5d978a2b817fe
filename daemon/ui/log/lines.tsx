/** The scrollable list of log lines, with pointer and keyboard navigation. */
import arrowDown from 'icon:arrow-down';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { nowMs } from '../data/clock.ts';
import { Icon } from '../parts/icon.tsx';
import { LogBlock, type LogViewState } from './block.tsx';
import type { LogFeed, FeedState } from './feed.ts';
import type { LogRow } from './rows.ts';
import { useLogScroll } from './scroll.ts';
import { dayOf } from './times.ts';
import { Warning } from '../parts/status.tsx';
import { Button } from '../parts/buttons.tsx';
import { preference } from '../data/browser-storage.ts';

export function LogLines({ look }: { readonly look: LogViewState }) {
  const { feed, active, at, current } = look;
  const element = useRef<HTMLDivElement>(null);
  const content = useRef<HTMLDivElement>(null);
  const onScroll = useLogScroll(element, content, feed);
  const blocks = feed.blocks.value;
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
    isWrapped.value && 'wrapped',
    (look.isPlain ?? !areTimesShown.value) && 'timeless',
  ];
  return (
    <div class="log-frame">
      <div
        ref={element}
        class={classes.filter(Boolean).join(' ')}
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
          {blocks.length > 0 && (!look.isPlain || feed.hasOlder.value) && (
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
    <Button class="log-end" onClick={() => void feed.toEnd()}>
      <Icon shapes={arrowDown} />
      {newLinesLabel(unseen, isPast)}
    </Button>
  );
}

function newLinesLabel(unseen: number, isPast: boolean): string {
  if (unseen === 0) return 'Jump to latest';
  const lines = unseen === 1 ? '1 new line' : `${unseen.toLocaleString('en-GB')} new lines`;
  return isPast ? `More than ${lines}` : lines;
}

function rowAt(target: EventTarget | null, feed: LogFeed): LogRow | null {
  const line = target instanceof Element ? target.closest<HTMLElement>('.log-line') : null;
  const id = Number(line?.parentElement?.dataset['block']);
  const block = feed.blocks.peek().find((one) => one.id === id);
  return block?.rows[Number(line?.dataset['row'])] ?? null;
}

/** Moves the focus between log lines with the arrow keys. If no line has the focus, the keys scroll as usual. */
function chooseLine(event: KeyboardEvent): void {
  const { target, key } = event;
  const step = { ArrowUp: -1, ArrowDown: 1 }[key];
  if (step === undefined || !(target instanceof HTMLElement)) return;
  if (!target.classList.contains('log-line')) return;
  event.preventDefault();
  const lines = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>('.log-line')];
  const next = lines[lines.indexOf(target) + step];
  next?.focus({ preventScroll: true });
  next?.scrollIntoView({ block: 'nearest' });
}

/**
 * Copies selected log lines as one line of text each. By default, the browser would put the timestamp, instance and
 * message on separate lines.
 */
function copyLines(event: ClipboardEvent): void {
  const selection = getSelection();
  if (selection === null || selection.rangeCount === 0 || event.clipboardData === null) return;
  const range = selection.getRangeAt(0);
  const messageElement = (node: Node): Element | null =>
    (node instanceof Element ? node : node.parentElement)?.closest('.log-said') ?? null;
  const isPart = messageElement(range.startContainer) !== null;
  if (isPart && messageElement(range.startContainer) === messageElement(range.endContainer)) return;
  const log = event.currentTarget as HTMLElement;
  const lines = [...log.querySelectorAll('.log-line')].filter((line) => range.intersectsNode(line));
  event.clipboardData.setData('text/plain', lines.map((line) => `${lineText(line)}\n`).join(''));
  event.preventDefault();
}

function lineText(line: Element): string {
  const parts = `${line.closest('.timeless') === null ? 'time, ' : ''}.log-from, .log-said, .log-ended`;
  return [...line.querySelectorAll(parts)].map((part) => part.textContent).join(' ');
}

const words: Readonly<Partial<Record<FeedState, string>>> = {
  opening: 'Loading logs…',
  quiet: 'No instance is running. New output will appear here.',
};

/** Shows the status of a log view, including warnings when the stream is interrupted or some output is missing. */
export function LogState({ feed }: { readonly feed: LogFeed }) {
  const problem = feed.problem.value ?? feed.pageError.value;
  const missing = feed.missing.value;
  const isBehind = feed.state.value === 'past' && feed.isFollowing.value;
  const state = isBehind ? 'Loading the latest lines…' : words[feed.state.value];
  return (
    <div class="log-state" role="status">
      {problem !== null && (
        <Warning>
          {feed.problem.value === null
            ? `Could not load more lines: ${problem}`
            : `The log stream was interrupted: ${problem}. Retrying…`}
        </Warning>
      )}
      {problem === null && state !== undefined && <p class="muted">{state}</p>}
      {missing.map(({ instance, host, reason }) => (
        <Warning key={`${host}/${instance}`} tone="unknown" word="Missing">
          Logs are unavailable for {instance} on {host}: {reason}
        </Warning>
      ))}
    </div>
  );
}

/** The user's log display preferences, which are saved in the browser. */
export const isWrapped = preference('log.wrap', (text) => text !== 'false');
export const areTimesShown = preference('log.times', (text) => text !== 'false');
