/**
 * Runs a real Chromium in the network of a testbed host. It trusts only the certificates of the given hosts, like a
 * user who has verified their fingerprints.
 */
import { createHash, X509Certificate } from 'node:crypto';
import { chmodSync, existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { chromium } from 'playwright-core';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { Testbed } from './testbed.ts';

/** Flags that stop Chromium from contacting Google's servers at every start. */
export const chromiumFlags = [
  '--disable-background-networking',
  '--disable-component-update',
  // Chromium would otherwise preload its menus, which are web pages, for every window.
  '--disable-features=PreloadTopChromeWebUI,HttpsUpgrades,MediaRouter,OptimizationHints,PaintHolding,Translate',
  '--disable-gpu',
  '--disable-quic',
  '--disable-sync',
  '--no-first-run',
];

/** Prefer a `host` without containers, because Chromium aborts its requests whenever a network interface appears. */
export async function browserOn(
  bed: Testbed,
  host: LocalHost,
  trusted: readonly LocalHost[],
  flags: readonly string[] = [],
): Promise<Browser> {
  if (host.initPid === null) throw new Error(`${host.name} is off`);
  const program = path.join(bed.dir, `browser-${host.name}`);
  writeFileSync(program, `#!/bin/sh\nexec nsenter -t ${host.initPid} -n ${chromiumPath()} "$@"\n`);
  chmodSync(program, 0o755);
  const keys = trusted.map(keyHashOf).join(',');
  return chromium.launch({
    executablePath: program,
    args: [...chromiumFlags, ...flags, `--ignore-certificate-errors-spki-list=${keys}`],
  });
}

export function chromiumPath(): string {
  const places = (process.env['PATH'] ?? '').split(':').map((dir) => path.join(dir, 'chromium'));
  const found = places.find((place) => existsSync(place));
  if (found === undefined)
    throw new Error('there is no chromium; `npm run test:full` as root on Debian installs it');
  return found;
}

/** Returns the hash of the public key in the host's API certificate. */
function keyHashOf(host: LocalHost): string {
  const { publicKey } = new X509Certificate(host.readFile('/var/lib/trellis/api.pem'));
  const der = publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(der).digest('base64');
}

/** A browser page whose script and console errors are collected, so that a test can assert that there were none. */
export interface WatchedPage {
  readonly page: Page;
  readonly errors: string[];
}

export async function openPage(
  browser: Browser,
  options: BrowserContextOptions = {},
): Promise<WatchedPage> {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('console', (message) => {
    // Ignore failed requests, because many tests make hosts unreachable on purpose.
    const isOfNetwork = message.text().startsWith('Failed to load resource');
    if (message.type() === 'error' && !isOfNetwork) errors.push(message.text());
  });
  return { page, errors };
}

/** Opens a section of the navigation, and then follows links by their names. */
export async function navigate(page: Page, section: string, ...links: string[]): Promise<void> {
  await page
    .getByRole('navigation', { name: 'Sections' })
    .getByRole('link', { name: section })
    .click();
  for (const name of links)
    await page.getByRole('main').getByRole('link', { name, exact: true }).first().click();
}
