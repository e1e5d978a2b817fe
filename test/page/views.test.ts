/** Checks every view for accessibility, for fitting a phone screen, and for showing user input as plain text. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { axe, overhang, violations } from './accessibility.ts';
import { launch, pageOf, settled } from './browser.ts';
import { changingWorld } from './changing.ts';
import { hostile, smallWorld } from './small.ts';
import { squeezed } from './squeezed.ts';
import { changingViews, views, approvingViews } from './views.ts';
import type { View } from './views.ts';
import type { PageWorld } from './world.ts';
import { approvingWorld } from './approving.ts';

let browser: Browser;

beforeAll(async () => {
  browser = await launch();
});
afterAll(() => browser?.close());

/** Returns the lines of the map that overflow their box when rendered in a font wider than Helvetica. */
async function overflowingMapText(page: Page): Promise<unknown> {
  await page.locator('.map tspan').first().waitFor();
  return await page.evaluate(`[...document.querySelectorAll('.map [role=button]')].flatMap((box) => {
    box.style.fontFamily = '"DejaVu Sans", Verdana';
    const { right } = box.querySelector('path').getBoundingClientRect();
    const lines = [...box.querySelectorAll('tspan')];
    return lines.filter((line) => line.getBoundingClientRect().right > right).map((line) => line.textContent);
  })`);
}

interface Scene {
  readonly name: string;
  readonly make: () => Promise<PageWorld>;
  readonly shown: readonly View[];
}

describe.each<Scene>([
  { name: 'a cluster with problems', make: smallWorld, shown: views },
  { name: 'a cluster with rollouts', make: changingWorld, shown: changingViews },
  { name: 'a cluster that requires approval', make: approvingWorld, shown: approvingViews },
])('every view of $name', ({ make, shown }) => {
  let world: PageWorld;
  let base: string;

  beforeAll(async () => {
    world = await make();
    base = await world.open();
  });
  afterAll(() => world?.stop());

  test.concurrent.for(shown)('$name', async (view, { expect }) => {
    const actor = view.isLoggedOut === true ? null : {};
    const { page, go, errors } = await pageOf(browser, { world, base }, actor);
    const dialogs: string[] = [];
    page.on('dialog', (dialog) => {
      dialogs.push(dialog.message());
      void dialog.dismiss();
    });
    await page.emulateMedia({ colorScheme: 'light', reducedMotion: 'reduce' });
    await go(view.path);
    await view.open?.(page);
    await settled({ page });
    if (view.path === 'map') expect(await overflowingMapText(page)).toEqual([]);
    await page.evaluate(axe);
    expect(await violations(page), 'light').toEqual([]);
    await page.emulateMedia({ colorScheme: 'dark' });
    expect(await violations(page, 'color-contrast'), 'dark').toEqual([]);
    await page.emulateMedia({ media: 'print' });
    expect(
      await page.locator('header, nav, .connection, .notice').filter({ visible: true }).count(),
    ).toBe(0);
    await page.emulateMedia({ media: 'screen' });
    await page.setViewportSize({ width: 360, height: 740 });
    expect(await overhang(page), 'pixels too wide').toBe(0);
    expect(await squeezed(page), 'squeezed text').toEqual([]);
    expect(
      await page.locator('img:not(.cm-widgetBuffer), main script, [onerror]').count(),
      'elements created from user input',
    ).toBe(0);
    expect(dialogs).toEqual([]);
    expect(errors).toEqual([]);
    if (view.isHostile === true) expect(await page.locator('body').innerText()).toContain(hostile);
    await page.context().close();
  });
});
