/**
 * Renders one block of log lines. A block re-renders only when one of its lines changes, is hovered or matches the
 * search.
 */
import { computed, useSignal, type ReadonlySignal, type Signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { foundInBlock, marked } from './find.ts';
import { parseAnsi } from './ansi.ts';
import { isEnd, formatExit, type LogRow } from './rows.ts';
import { dayOf, formatDay, formatTime, formatTimeWithMs } from './times.ts';
import type { Block } from './window.ts';
import { copyText } from '../parts/copy-text.ts';
import { at as addressOf, go } from '../route.ts';
import { Button } from '../parts/buttons.tsx';
import type { LogChoice } from './source.ts';
import { LogFeed } from './feed.ts';

/** The display state of a log view: what is selected, searched for and hovered. */
export interface LogViewState extends LogChoice {
  readonly feed: LogFeed;
  readonly instances: readonly string[];
  /** Whether the log combines several instances, in which case each line shows its instance name. */
  readonly isMany: boolean;
  /** Set for a log whose lines have no times, and so no links. */
  readonly isPlain?: true;
  /** The row that is hovered or focused. */
  readonly active: Signal<LogRow | null>;
  /** The exact timestamp of the line that the URL links to, or null. */
  readonly at: string | null;
  readonly find: Signal<string>;
  /** The current search match. */
  readonly current: Signal<LogRow | null>;
  /** The time whose activity is shown next to the log, or null. */
  readonly activityAt: Signal<string | null>;
}

interface BlockProps {
  readonly block: Block;
  readonly look: LogViewState;
  /** The day of the preceding line as returned by `dayOf`, or '' if there is no preceding line. */
  readonly dayBefore: string;
  readonly isLast: boolean;
}

/** The height in pixels of an unwrapped line, used to estimate the height of off-screen blocks. */
const lineHeight = 20;

export function LogBlock({ block, look, dayBefore, isLast }: BlockProps) {
  const { rows } = block;
  // Recreate the computed signal when the rows change, because its cached result would not include the new rows.
  const within = (row: ReadonlySignal<LogRow | null>): ReadonlySignal<LogRow | null> =>
    useMemo(
      () => computed(() => (row.value !== null && rows.includes(row.value) ? row.value : null)),
      [row, rows],
    );
  const active = within(look.active).value;
  const current = within(look.current).value;
  const { at, isMany } = look;
  const find = look.find.value;
  const selected = at === null ? null : (rows.find((row) => row.at === at) ?? null);
  return useMemo(() => {
    const found = new Set(foundInBlock(block, find));
    let day = dayBefore;
    return (
      <div
        class="log-block"
        data-block={block.id}
        style={{ containIntrinsicHeight: `auto ${rows.length * lineHeight}px` }}
      >
        {rows.map((row, i) => {
          const isNewDay = dayOf(row.at) !== day && !look.isPlain;
          day = dayOf(row.at);
          const state = `${row === selected ? ' selected' : ''}${row === current ? ' current' : ''}`;
          return [
            isNewDay && (
              <p key={day} class="log-day">
                {formatDay(row.at)}
              </p>
            ),
            <div
              key={i}
              class={`log-line${isEnd(row) ? ' end' : ` ${row.stream}`}${state}`}
              data-row={i}
              // The whole log is a single tab stop. The arrow keys move between lines.
              tabIndex={row === active || (isLast && i === rows.length - 1) ? 0 : -1}
            >
              <Line row={row} isMany={isMany} find={found.has(row) ? find : ''} />
              {row === active && !look.isPlain && <LineActions row={row} look={look} />}
            </div>,
          ];
        })}
      </div>
    );
  }, [block, active, current, selected, find, isMany, dayBefore, isLast]);
}

interface LineProps {
  readonly row: LogRow;
  readonly isMany: boolean;
  readonly find: string;
}

function Line({ row, isMany, find }: LineProps) {
  if (isEnd(row))
    return (
      <span class="log-ended">
        ── {formatTime(row.at)} {isMany && `${row.instance} `}
        {formatExit(row)} ──
      </span>
    );
  return (
    <>
      <time title={row.at}>{formatTimeWithMs(row.at)}</time>
      {isMany && (
        <span class="log-from" title={`${row.instance} on ${row.host}`}>
          {row.instance}
        </span>
      )}
      <span class="log-said">
        {marked(parseAnsi(row.text), find).map(({ text, look, isFound }) => {
          const Tag = isFound ? 'mark' : 'span';
          return isFound || look !== '' ? <Tag class={look}>{text}</Tag> : text;
        })}
        {row.leftOutBytes !== undefined && (
          <span class="muted"> {row.leftOutBytes} more bytes truncated</span>
        )}
      </span>
    </>
  );
}

/** The buttons on a log line, which copy a link to the line or show the cluster activity at that time. */
function LineActions({ row, look }: { readonly row: LogRow; readonly look: LogViewState }) {
  const isCopied = useSignal(false);
  const copy = (): void => {
    const { service, instance } = look;
    // The link's path does not depend on the host, so it also works in any other host's web UI.
    const address = addressOf(['services', service], {
      ...(instance === null ? {} : { instance }),
      at: row.at,
    });
    void copyText(new URL(address, location.href).href).then((isDone) => {
      if (isDone) isCopied.value = true;
      // If copying failed, navigate to the link so that the user can copy it from the address bar.
      else go(address);
    });
  };
  return (
    <span class="line-actions">
      <Button onClick={copy}>{isCopied.value ? 'Link copied' : 'Copy link'}</Button>
      <Button onClick={() => (look.activityAt.value = row.at)}>Show activity</Button>
    </span>
  );
}
