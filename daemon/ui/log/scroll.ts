/**
 * Manages the scroll position of a log. It follows the end as lines arrive, keeps the top line in place when older
 * lines are inserted, and loads more lines near either end. The browser's own scroll anchoring is not used, because
 * some browsers lack it and it does not work at the very top.
 */
import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useMemo } from 'preact/hooks';
import type { LogFeed } from './feed.ts';

/** The view counts as scrolled to the end within this many pixels of the bottom. */
const endPx = 8;
/** More lines are loaded when the user scrolls within this many pixels of either end. */
const nearPx = 600;

type SeenLine = { readonly element: Element; readonly px: number };

/** Returns the scroll handler to attach to `element`. */
export function useLogScroll(
  element: RefObject<HTMLElement | null>,
  content: RefObject<HTMLElement | null>,
  feed: LogFeed,
): () => void {
  const anchor = useMemo((): { line: SeenLine | null } => ({ line: null }), [feed]);
  /** Restores the scroll position after any change that may have moved the lines. */
  const keep = (): void => {
    const { current } = element;
    if (current === null) return;
    if (feed.isFollowing.peek()) current.scrollTop = current.scrollHeight;
    else if (anchor.line?.element.isConnected === true)
      current.scrollTop += pxBelow(current, anchor.line.element) - anchor.line.px;
    anchor.line = firstSeen(current);
  };
  const blocks = feed.blocks.value;
  useLayoutEffect(keep, [blocks, feed.isFollowing.value]);
  useEffect(() => loadNearEnds(element.current, feed), [blocks, feed]);
  useEffect(() => {
    const { current } = content;
    if (current === null) return;
    // Restore the scroll position whenever the content is resized, because off-screen lines have only an estimated
    // height until they scroll into view.
    const observer = new ResizeObserver(keep);
    observer.observe(current);
    return () => observer.disconnect();
  }, [feed]);
  return () => {
    const { current } = element;
    if (current === null) return;
    anchor.line = firstSeen(current);
    const isAtEnd = current.scrollHeight - current.scrollTop - current.clientHeight < endPx;
    if (!isAtEnd) feed.stay();
    else if (feed.state.peek() !== 'past') void feed.toEnd();
    loadNearEnds(current, feed);
  };
}

function loadNearEnds(element: HTMLElement | null, feed: LogFeed): void {
  if (element === null) return;
  const { scrollTop, scrollHeight, clientHeight } = element;
  const isShort = scrollHeight <= clientHeight;
  if (scrollTop < nearPx && (isShort || !feed.isFollowing.peek())) void feed.older();
  if (scrollHeight - scrollTop - clientHeight < nearPx) void feed.newer();
}

function pxBelow(element: Element, line: Element): number {
  return line.getBoundingClientRect().top - element.getBoundingClientRect().top;
}

function firstSeen(element: Element): SeenLine | null {
  const isSeen = (one: Element): boolean =>
    one.getBoundingClientRect().bottom > element.getBoundingClientRect().top;
  const block = [...element.querySelectorAll('.log-block')].find(isSeen);
  const line = [...(block?.children ?? [])].find(isSeen);
  return line === undefined ? null : { element: line, px: pxBelow(element, line) };
}
