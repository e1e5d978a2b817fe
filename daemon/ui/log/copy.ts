/**
 * Copies selected log lines as one line of text each. By default, the browser would put the timestamp, instance and
 * message on separate lines.
 */
import { areTimesShown } from './settings.ts';

export function copyLines(event: ClipboardEvent): void {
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
  const parts = areTimesShown.peek()
    ? 'time, .log-from, .log-said, .log-ended'
    : '.log-from, .log-said, .log-ended';
  return [...line.querySelectorAll(parts)].map((part) => part.textContent).join(' ');
}
