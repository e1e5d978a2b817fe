/** Opens the web UI of a simulated cluster in Chromium, with an operator logged in. */
import { chromium } from 'playwright-core';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { chromiumPath, openPage, chromiumFlags } from '../testbed/browser.ts';
import type { WatchedPage } from '../testbed/browser.ts';
import type { Actor, PageWorld } from './world.ts';

/** Matches the placeholder texts that a view shows while it waits for a response. */
const waiting = /Connecting…|Loading…|Loading (?:the plan|instances|activity)|Computing the plan/;

export function launch(): Promise<Browser> {
  return chromium.launch({ executablePath: chromiumPath(), args: chromiumFlags });
}

export interface LoggedInPage extends WatchedPage {
  /** Navigates to a path under /ui/, and resolves when the view has finished loading. */
  readonly go: (path: string) => Promise<void>;
}

/** Opens a browser page that is logged in as `actor`, or not logged in if `actor` is null. */
export async function pageOf(
  browser: Browser,
  { world, base }: { readonly world: PageWorld; readonly base: string },
  actor: Actor | null = {},
  options: BrowserContextOptions = {},
): Promise<LoggedInPage> {
  const watched = await openPage(browser, { ignoreHTTPSErrors: true, ...options });
  const { page } = watched;
  if (actor !== null)
    await page.addInitScript(
      (login) => {
        // Store the session only on the first load, so that a page that logs out stays logged out.
        if (localStorage.getItem('logged in') === null)
          sessionStorage.setItem('trellis.session', login);
        localStorage.setItem('logged in', 'yes');
      },
      JSON.stringify(world.login(actor)),
    );
  return {
    ...watched,
    go: async (path) => {
      await page.goto(`${base}/ui/${path}`);
      await settled(watched);
    },
  };
}

/** Locates the table rows that contain a cell with exactly this text. */
export function rowOf(within: Page | Locator, text: string): Locator {
  const page = 'page' in within ? within.page() : within;
  return within.getByRole('row').filter({ has: page.getByText(text, { exact: true }) });
}

/** Resolves when the page no longer shows a loading placeholder. */
export async function settled({ page }: Pick<WatchedPage, 'page'>): Promise<void> {
  const body = page.locator('body', { has: page.locator('main, .kiosk, .login') });
  await body.filter({ hasNotText: waiting }).waitFor();
}

/** Reads a short file from the editor, which renders only the lines near the visible ones. */
export async function editorText(editor: Locator): Promise<string> {
  await editor.waitFor();
  return (await editor.locator('.cm-line:not(:has(.cm-placeholder))').allTextContents()).join('\n');
}
