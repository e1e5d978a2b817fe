/**
 * Measures the web UI with 1,000 services on 100 hosts, for the rows `page-first-view`, `page-change`,
 * `page-long-task`, `page-memory` and `page-cost`. Prints the samples as JSON. The argument is the number of samples
 * for each.
 *
 * The large simulated cluster from `test/page` runs in this process, and Chromium runs in another.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import type { Browser, Response } from 'playwright-core';
import { launch, pageOf } from '../page/browser.ts';
import { largeCluster } from '../page/large.ts';
import type { LargeCluster } from '../page/large.ts';
import { hourOfChanges } from './web-page-hour.ts';

export interface WebPageFigures {
  /** The times from opening the URL until the overview shows its totals, and the protection of its projects. */
  readonly overviewMs: readonly number[];
  readonly servicesMs: readonly number[];
  /** The gzipped size of everything that the first view loads. */
  readonly firstKilobytes: number;
  readonly changeMs: readonly number[];
  /** The longest browser task in each round. */
  readonly longTaskMs: readonly number[];
  readonly memoryMegabytes: readonly [begin: number, end: number];
  /** The additional CPU usage with the web UI open, in percent of one core. */
  readonly costPercent: readonly number[];
}

const wholeOverview = 'main:has(.totals) .projects .tile-foot .badge';
const changesPerSecond = 2;
const costWindowMs = 10_000;
/** How long to wait after opening the web UI, so that its one-time cost is not measured. */
const openedMs = 3_000;
/** The virtual time that a status fact takes to reach the host that serves the web UI. */
const spreadMs = 100;

interface Opened extends LargeCluster {
  readonly browser: Browser;
  readonly base: string;
}

async function main(times: number): Promise<WebPageFigures> {
  const [cluster, browser] = await Promise.all([largeCluster(), launch()]);
  const base = await cluster.world.open();
  const opened = { ...cluster, browser, base };
  try {
    // Warm up, so that anything initialized on first use is not measured.
    await firstView(opened, '', wholeOverview);
    const overview = await repeat(times, () => firstView(opened, '', wholeOverview));
    const services = await repeat(times, () => firstView(opened, 'services', '.service-row'));
    const changeMs = await changes(opened, times * 2);
    cluster.fleet.change(changesPerSecond);
    const longTaskMs = await repeat(times, () => longestTask(opened));
    const memoryMegabytes = await hourOfChanges(opened);
    return {
      overviewMs: overview.map(({ ms }) => ms),
      servicesMs: services.map(({ ms }) => ms),
      firstKilobytes: overview[0]?.kilobytes ?? 0,
      changeMs,
      longTaskMs,
      memoryMegabytes,
      costPercent: await cost(opened, times),
    };
  } finally {
    await browser.close();
    await cluster.world.stop();
  }
}

async function repeat<T>(times: number, act: () => Promise<T>): Promise<readonly T[]> {
  const found: T[] = [];
  for (let n = 0; n < times; n++) found.push(await act());
  return found;
}

/** Measures the first view of a page in a browser with an empty cache. */
async function firstView(
  { browser, ...at }: Opened,
  path: string,
  shown: string,
): Promise<{ readonly ms: number; readonly kilobytes: number }> {
  const { page } = await pageOf(browser, at);
  const bodies: Promise<number>[] = [];
  const weigh = (response: Response): void => {
    if (!response.url().includes('/api/'))
      bodies.push(response.body().then((body) => gzipSync(body, { level: 9 }).length));
  };
  page.on('response', weigh);
  await page.addInitScript(`
    window.shown = new Promise((resolve) => new MutationObserver((_, watch) => {
      if (document.querySelector(${JSON.stringify(shown)}) === null) return;
      watch.disconnect();
      // The element is painted at the start of the next frame.
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
    }).observe(document, { childList: true, subtree: true }));
  `);
  await page.goto(`${at.base}/ui/${path}`);
  const ms = await page.evaluate('shown');
  page.off('response', weigh);
  const bytes = (await Promise.all(bodies)).reduce((sum, one) => sum + one, 0);
  await page.context().close();
  return { ms: Number(ms), kilobytes: bytes / 1_000 };
}

/** Measures the time from when another host reports a change until the service's row is updated. */
async function changes(
  { world, fleet, base, browser }: Opened,
  times: number,
): Promise<readonly number[]> {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services');
  const found = await repeat(times, async () => {
    // Save all rows first, because the name of the changed service is known only after the change has started.
    await page.evaluate(`
      window.rowOf = (name) => [...document.querySelectorAll('.service-row')]
        .find((row) => row.querySelector('.name')?.textContent === name)?.innerHTML;
      window.before = new Map([...document.querySelectorAll('.service-row')]
        .map((row) => [row.querySelector('.name')?.textContent, row.innerHTML]));
    `);
    const beganMs = Date.now();
    const name = JSON.stringify(fleet.changeOne());
    const seenMs = await page.evaluate(`new Promise((resolve) => {
      const look = () => (rowOf(${name}) === before.get(${name}) ? requestAnimationFrame(look) : resolve(Date.now()));
      look();
    })`);
    return Number(seenMs) - beganMs;
  });
  await page.context().close();
  return found;
}

/** Returns the longest browser task while a user opens the web UI, searches for a service and switches views. */
async function longestTask({ browser, world, base }: Opened): Promise<number> {
  const { page, go } = await pageOf(browser, { world, base });
  await page.addInitScript(`
    window.tasks = [];
    new PerformanceObserver((list) => tasks.push(...list.getEntries().map(({ duration }) => duration)))
      .observe({ type: 'longtask', buffered: true });
  `);
  await go('services');
  await page.getByLabel('Filter services').pressSequentially('service-01', { delay: 30 });
  for (const view of ['Hosts', 'Map', 'Overview', 'Projects', 'Services']) {
    await page.getByRole('navigation').getByRole('link', { name: view }).first().click();
    await page.getByRole('heading', { name: view, level: 1 }).waitFor({ state: 'attached' });
  }
  const tasks = (await page.evaluate('tasks')) as readonly number[];
  await page.context().close();
  return Math.max(0, ...tasks);
}

/**
 * Measures the CPU cost of an open web UI. Virtual time advances only for the changes, which happen both with and
 * without the web UI open.
 */
async function cost(
  { browser, world, base, fleet }: Opened,
  times: number,
): Promise<readonly number[]> {
  world.stand();
  const percent = async (): Promise<number> => {
    const before = process.cpuUsage();
    for (let n = 0; n < (costWindowMs / 1_000) * changesPerSecond; n++) {
      fleet.changeOne();
      world.pass(spreadMs);
      await wait(1_000 / changesPerSecond);
    }
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 10 / costWindowMs;
  };
  return repeat(times, async () => {
    const without = await percent();
    const { page, go } = await pageOf(browser, { world, base });
    await go('');
    await wait(openedMs);
    const open = await percent();
    await page.context().close();
    return open - without;
  });
}

const [times] = process.argv.slice(2).map(Number) as [number];
process.stdout.write(`${JSON.stringify(await main(times))}\n`);
