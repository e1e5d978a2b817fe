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

/** Returns the scroll handler to attach to `element`. */
export function useLogScroll(
  element: RefObject<HTMLElement | null>,
  content: RefObject<HTMLElement | null>,
  feed: LogFeed,
): () => void {
  const place = useMemo(() => new ScrollAnchor(element, feed), [feed]);
  const blocks = feed.blocks.value;
  useLayoutEffect(() => place.keep(), [blocks, feed.isFollowing.value]);
  useEffect(() => place.lookForMore(), [blocks, place]);
  useEffect(() => {
    const { current } = content;
    if (current === null) return;
    // Restore the scroll position whenever the content is resized, because off-screen lines have only an estimated
    // height until they scroll into view.
    const observer = new ResizeObserver(() => place.keep());
    observer.observe(current);
    return () => observer.disconnect();
  }, [place]);
  return () => {
    place.note();
    place.lookForMore();
  };
}

class ScrollAnchor {
  readonly #element: RefObject<HTMLElement | null>;
  readonly #feed: LogFeed;
  #line: { readonly element: Element; readonly px: number } | null = null;

  constructor(element: RefObject<HTMLElement | null>, feed: LogFeed) {
    this.#element = element;
    this.#feed = feed;
  }

  /** Restores the scroll position. Call this after any change that may have moved the lines. */
  keep(): void {
    const { current } = this.#element;
    if (current === null) return;
    if (this.#feed.isFollowing.peek()) current.scrollTop = current.scrollHeight;
    else if (this.#line?.element.isConnected === true)
      current.scrollTop += pxBelow(current, this.#line.element) - this.#line.px;
    this.#line = firstSeen(current);
  }

  /** Records the position after the user has scrolled. */
  note(): void {
    const { current } = this.#element;
    if (current === null) return;
    this.#line = firstSeen(current);
    const isAtEnd = current.scrollHeight - current.scrollTop - current.clientHeight < endPx;
    if (!isAtEnd) this.#feed.stay();
    else if (this.#feed.state.peek() !== 'past') void this.#feed.toEnd();
  }

  lookForMore(): void {
    const { current } = this.#element;
    if (current === null) return;
    const { scrollTop, scrollHeight, clientHeight } = current;
    const isShort = scrollHeight <= clientHeight;
    if (scrollTop < nearPx && (isShort || !this.#feed.isFollowing.peek())) void this.#feed.older();
    if (scrollHeight - scrollTop - clientHeight < nearPx) void this.#feed.newer();
  }
}

function pxBelow(element: Element, line: Element): number {
  return line.getBoundingClientRect().top - element.getBoundingClientRect().top;
}

/** Returns the topmost visible line and its offset. */
function firstSeen(element: Element): { readonly element: Element; readonly px: number } | null {
  const isSeen = (one: Element): boolean =>
    one.getBoundingClientRect().bottom > element.getBoundingClientRect().top;
  const block = [...element.querySelectorAll('.log-block')].find(isSeen);
  const line = [...(block?.children ?? [])].find(isSeen);
  return line === undefined ? null : { element: line, px: pxBelow(element, line) };
}
