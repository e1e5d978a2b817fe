/** Finds text that the layout has squeezed to one or two characters per line. */
import type { Page } from 'playwright-core';

const charsMin = 5;
const charsPerLineMin = 3;

const script = `(() => {
  const found = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const { currentNode: node } = texts;
    const text = node.data.trim();
    if (text.length < ${charsMin} || node.parentElement.closest('svg, .unseen, .skip') !== null) continue;
    const range = document.createRange();
    range.selectNodeContents(node);
    const lines = new Set([...range.getClientRects()].map(({ top }) => Math.round(top))).size;
    if (lines > 2 && text.length / lines < ${charsPerLineMin}) found.push(text.slice(0, 60));
  }
  return found;
})()`;

export async function squeezed(page: Page): Promise<readonly string[]> {
  return (await page.evaluate(script)) as readonly string[];
}
