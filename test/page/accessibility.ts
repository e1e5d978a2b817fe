/** Checks a page with axe, which must first be evaluated in it, and for fitting the screen. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Page } from 'playwright-core';

export const axe = readFileSync(
  createRequire(import.meta.url).resolve('axe-core/axe.min.js'),
  'utf8',
);

interface Violation {
  readonly id: string;
  readonly help: string;
  readonly nodes: readonly { readonly html: string }[];
}

export async function violations(page: Page, only?: string): Promise<readonly string[]> {
  const options = only === undefined ? {} : { runOnly: { type: 'rule', values: [only] } };
  const found = (await page.evaluate(
    `axe.run(document, ${JSON.stringify({ resultTypes: ['violations'], ...options })}).then((result) => result.violations)`,
  )) as readonly Violation[];
  return found.flatMap(({ id, help, nodes }) =>
    nodes.map(({ html }) => `${id}: ${help}: ${html.slice(0, 160)}`),
  );
}

/** Returns 0, or how many pixels wider the page is than the viewport and which elements stick out. */
export function overhang(page: Page): Promise<unknown> {
  return page.evaluate(`(() => {
    const { scrollWidth, clientWidth } = document.documentElement;
    if (scrollWidth === clientWidth) return 0;
    const wide = [...document.querySelectorAll('main *')].filter((one) => one.getBoundingClientRect().right > clientWidth);
    return [scrollWidth - clientWidth, ...wide.slice(0, 12).map((one) => one.localName + '.' + one.getAttribute('class'))];
  })()`);
}
