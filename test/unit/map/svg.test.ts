import { readFileSync } from 'node:fs';
import { build } from 'esbuild';
import { expect, test } from 'vitest';
import { layoutMap } from '../../../daemon/map/layout.ts';
import { palettes } from '../../../daemon/map/palette.ts';
import { renderSvg } from '../../../daemon/map/svg.ts';
import { clusterOf, oddCluster } from './clusters.ts';

/** Extracts the text nodes from an XML document. Throws if it is not well-formed. */
function textsOf(xml: string): string[] {
  const open: string[] = [];
  const texts: string[] = [];
  const tag = /<(\/?)([a-z]+)((?: [a-z:-]+="[^"<]*")*)(\/?)>|([^<]+)/gi;
  let end = 0;
  for (const found of xml.matchAll(tag)) {
    const [whole, isEnd, name = '', attributes = '', isEmpty, text = ''] = found;
    if (found.index !== end) throw new Error(`no XML: ${xml.slice(end, end + 80)}`);
    end += whole.length;
    const names = [...attributes.matchAll(/ ([a-z:-]+)=/gi)].map(([, one]) => one);
    if (new Set(names).size !== names.length) throw new Error(`an attribute twice: ${whole}`);
    if (/&(?!(amp|lt|gt|quot|#\d+);)/.test(whole)) throw new Error(`a bare &: ${whole}`);
    if (isEnd === '/' && open.pop() !== name) throw new Error(`${name} ends and was not open`);
    if (name !== '' && isEnd === '' && isEmpty === '') open.push(name);
    if (text.trim() !== '') texts.push(text);
  }
  if (end !== xml.length || open.length > 0) throw new Error('it does not end');
  return texts;
}

test('the SVG is valid XML for any names, and names are escaped as text', () => {
  const svg = renderSvg(layoutMap(oddCluster()));
  const texts = textsOf(svg);
  expect(texts).toContain('quote&quot;&#39;&amp;amp;&lt;!--]]&gt;');
  expect(svg).not.toContain('<script');
  // eslint-disable-next-line no-control-regex -- what XML cannot carry.
  expect(svg).not.toMatch(/[\u0000-\u0008\u000b-\u001f\ufffe\uffff]|\p{Surrogate}/u);
});

test("the SVG shows the cluster's status, and when and by which host it was generated", () => {
  const texts = textsOf(renderSvg(layoutMap(clusterOf(12))));
  expect(texts).toContain('shop / prod');
  expect(texts).toContain('as seen by h1 on 2026-12-20 at 14:02:03 UTC');
  expect(texts).toContain(
    '12 hosts: 10 ready, 1 dead, 1 drained · 4 services: 3 healthy, 1 failing',
  );
  for (const state of ['ready', 'drained', 'dead: last seen 14:01 UTC', '1 of 2 running, failing'])
    expect(texts).toContain(state);
});

test('each theme uses only its own palette and no styles or external resources', () => {
  for (const theme of ['light', 'dark'] as const) {
    const svg = renderSvg(layoutMap(clusterOf(60)), { theme });
    const used = new Set(svg.match(/#[0-9a-f]{6}/g));
    expect([...used].filter((colour) => !Object.values(palettes[theme]).includes(colour))).toEqual(
      [],
    );
    expect(svg).not.toMatch(/style|url\(|href|@import/);
  }
});

test("the map's colors match those of the web UI", () => {
  const sheet = new URL('../../../daemon/ui/style/tokens.css', import.meta.url);
  const [, light = '', dark = ''] = readFileSync(sheet, 'utf8').split(/^:root.*\{$/m);
  for (const [theme, text] of Object.entries({ light, dark }))
    for (const [name, colour] of Object.entries(palettes[theme as 'light' | 'dark']))
      expect(text, theme).toContain(`  --${name}: ${colour};`);
});

test('boxes linked to the selected one are labeled, and the rest are dimmed', () => {
  const map = layoutMap(clusterOf(12), { selected: 'service/db' });
  const svg = renderSvg(map, { selected: 'service/db' });
  const texts = textsOf(svg);
  expect(texts.filter((text) => text === 'failover host')).toHaveLength(2);
  expect(texts).toContain('runs it, holds its lease');
  expect(texts).toContain('depends on it');
  expect(svg).toContain('<g data-id="host/web-1" opacity="0.4">');
  expect(svg).toContain('<g data-id="host/database-1">');
  // No links are drawn without a selection.
  expect(textsOf(renderSvg(map)).join()).not.toContain('failover host');
});

test('the SVG renderer can be bundled for the browser', async () => {
  const entryPoints = [new URL('../../../daemon/map/svg.ts', import.meta.url).pathname];
  const built = await build({
    entryPoints,
    bundle: true,
    minify: true,
    write: false,
    platform: 'browser',
    format: 'esm',
  });
  expect(built.outputFiles[0]?.contents.length).toBeLessThan(16_000);
});
