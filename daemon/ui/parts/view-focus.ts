/**
 * Manages keyboard focus after a dialog closes or a view is opened from the keyboard. The focus returns to the previous
 * element, or else moves to the view's heading so that screen readers announce it.
 */

/** How long to wait for a lazily loaded view to render its heading. */
const waitMsMax = 5_000;

/**
 * The last focused element outside any dialog. It is the fallback for restoring the focus when one dialog opens another
 * and closes first.
 */
let origin: HTMLElement | null = null;

/** Remembers the focused element, and returns a function that refocuses it unless another element has the focus by then. */
export function rememberFocus(): () => void {
  const { activeElement: before } = document;
  if (before instanceof HTMLElement && before.closest('dialog') === null) origin = before;
  return () => {
    for (const place of [before, origin]) {
      if (document.activeElement !== document.body) return;
      if (place instanceof HTMLElement && place !== document.body) place.focus();
    }
    if (document.activeElement === document.body) focusHeading();
  };
}

export function focusHeading(): void {
  // Wait for the next frame, because the previous view is still rendered.
  requestAnimationFrame(() => {
    const main = document.getElementById('main');
    if (main === null || document.querySelector('dialog[open]') !== null) return;
    // Clear the focus first, because the search dialog has just returned it to an element that is unrelated to the new
    // page.
    if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
    if (tryFocusHeading(main)) return;
    const watch = new MutationObserver(() => {
      if (tryFocusHeading(main)) watch.disconnect();
    });
    setTimeout(() => watch.disconnect(), waitMsMax);
    watch.observe(main, { childList: true, subtree: true });
  });
}

/** Focuses the view's heading, unless the user has already moved the focus. Returns false if there is no heading yet. */
function tryFocusHeading(main: HTMLElement): boolean {
  const { activeElement } = document;
  const isElsewhere = activeElement !== null && activeElement !== document.body;
  const heading = main.querySelector<HTMLElement>('h1, h2');
  if (isElsewhere) return true;
  if (heading === null) return false;
  heading.tabIndex = -1;
  heading.focus({ preventScroll: true });
  return true;
}

/** As a `ref`, focuses an element when it appears. */
export function focus(element: HTMLElement | null): void {
  element?.focus();
}
