/**
 * `npm run shots [-- NAME…]` takes screenshots of every view, dialog and state of the web UI in both themes and two
 * widths, and writes an index page. Pass full or partial names to take only some of them.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { launch, pageOf, settled } from './browser.ts';
import { changingWorld } from './changing.ts';
import { emptyWorld } from './empty.ts';
import { smallWorld } from './small.ts';
import {
  changingViews,
  failureViews,
  views,
  approvingViews,
  projectViews,
  promotingViews,
} from './views.ts';
import type { View } from './views.ts';
import type { PageWorld } from './world.ts';
import { projectWorld } from './with-project.ts';
import { approvingWorld } from './approving.ts';
import { promotingChain } from './chained.ts';

const dir = path.join(import.meta.dirname, '../../dist/shots');
const variants = [
  { name: 'wide-light', width: 1_280, height: 860, colorScheme: 'light' },
  { name: 'wide-dark', width: 1_280, height: 860, colorScheme: 'dark' },
  { name: 'narrow-light', width: 360, height: 740, colorScheme: 'light' },
  { name: 'narrow-dark', width: 360, height: 740, colorScheme: 'dark' },
] as const;

const heightMax = 4_000;

const wanted = process.argv.slice(2);
const isWanted = ({ name }: Pick<View, 'name'>): boolean =>
  wanted.length === 0 || wanted.some((word) => name.includes(word));
const taken: string[] = [];

rmSync(dir, { recursive: true, force: true });
mkdirSync(dir, { recursive: true });
const browser = await launch();
try {
  if ([...views, ...failureViews].some(isWanted))
    await inWorld(smallWorld, async (world, base) => {
      for (const view of views.filter(isWanted)) await shoot(browser, { world, base }, view);
      for (const problem of failureViews.filter(isWanted)) {
        const { page, go } = await pageOf(browser, { world, base });
        await go(problem.path);
        await problem.begin(world, page);
        await takeAll(page, problem.name);
        await page.context().close();
      }
    });
  const first: readonly View[] = [
    '',
    'services',
    'hosts',
    'leases',
    'changes',
    'map',
    'activity',
  ].map((view) => ({ name: `first-day-${view === '' ? 'overview' : view}`, path: view }));
  await shootAll(changingWorld, changingViews);
  await shootAll(projectWorld, projectViews);
  await shootAll(approvingWorld, approvingViews);
  await shootAll(async () => (await promotingChain()).world, promotingViews);
  await shootAll(emptyWorld, first);
} finally {
  await browser.close();
}
writeFileSync(path.join(dir, 'index.html'), indexOf(taken));
console.log(`${taken.length * variants.length} screenshots: ${path.join(dir, 'index.html')}`);

async function inWorld(
  make: () => Promise<PageWorld>,
  act: (world: PageWorld, base: string) => Promise<void>,
): Promise<void> {
  const world = await make();
  try {
    await act(world, await world.open());
  } finally {
    await world.stop();
  }
}

async function shootAll(make: () => Promise<PageWorld>, all: readonly View[]): Promise<void> {
  const shown = all.filter(isWanted);
  if (shown.length === 0) return;
  await inWorld(make, async (world, base) => {
    for (const view of shown) await shoot(browser, { world, base }, view);
  });
}

async function shoot(
  browser: Browser,
  at: { readonly world: PageWorld; readonly base: string },
  view: View,
): Promise<void> {
  const { page, go, errors } = await pageOf(browser, at, view.isLoggedOut === true ? null : {});
  // The first request builds the web UI, which can be slow on a busy machine.
  page.setDefaultTimeout(120_000);
  await go(view.path);
  await view.open?.(page);
  await settled({ page });
  await takeAll(page, view.name);
  await page.context().close();
  for (const error of errors) console.log(`${view.name}: ${error}`);
}

async function takeAll(page: Page, name: string): Promise<void> {
  for (const { name: variant, width, height, colorScheme } of variants) {
    await page.setViewportSize({ width, height });
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    // Resize the viewport to the full page height, so that the bottom bars do not cover the middle of the screenshot.
    const all = Number(await page.evaluate('document.documentElement.scrollHeight'));
    if (all > height) await page.setViewportSize({ width, height: Math.min(all, heightMax) });
    await page.screenshot({ path: path.join(dir, `${name}-${variant}.png`) });
  }
  taken.push(name);
  console.log(name);
}

function indexOf(names: readonly string[]): string {
  const rows = names.map((name) => {
    const pictures = variants.map(
      ({ name: variant }) =>
        `<a href="${name}-${variant}.png"><img src="${name}-${variant}.png" alt=""></a>`,
    );
    return `<section id="${name}"><h2>${name}</h2>${pictures.join('')}</section>`;
  });
  return `<!doctype html><meta charset="utf-8"><title>Trellis: all views</title><style>
body { font: 14px system-ui; background: #888 }
section { display: flex; align-items: start; gap: 8px; padding: 8px 0; overflow-x: auto }
h2 { flex: 0 0 120px; font-size: 14px; overflow-wrap: anywhere }
img { width: 560px } a:nth-child(n + 4) img { width: 240px }
</style>${rows.join('\n')}\n`;
}
