/** Moves the focus between log lines with the arrow keys. If no line has the focus, the keys scroll as usual. */

export function chooseLine(event: KeyboardEvent): void {
  const { target, key } = event;
  const step = { ArrowUp: -1, ArrowDown: 1 }[key];
  if (step === undefined || !(target instanceof HTMLElement)) return;
  if (!target.classList.contains('log-line')) return;
  event.preventDefault();
  const next = beside(target, step);
  next?.focus({ preventScroll: true });
  next?.scrollIntoView({ block: 'nearest' });
}

/** Returns the previous or next log line, crossing block boundaries and skipping date headings. */
function beside(line: HTMLElement, step: number): HTMLElement | null {
  const to = (element: Element | null): Element | null =>
    (step < 0 ? element?.previousElementSibling : element?.nextElementSibling) ?? null;
  const end = (block: Element | null): Element | null =>
    (step < 0 ? block?.lastElementChild : block?.firstElementChild) ?? null;
  let next = to(line) ?? end(to(line.parentElement));
  while (next !== null && !next.classList.contains('log-line')) next = to(next);
  return next instanceof HTMLElement ? next : null;
}
