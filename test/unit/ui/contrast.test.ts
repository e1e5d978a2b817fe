import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';

const css = readFileSync(new URL('../../../daemon/ui/style/tokens.css', import.meta.url), 'utf8');

/** Returns the colors of one theme by name. */
function themeOf(selector: string): Map<string, string> {
  const block = css.slice(css.indexOf(`${selector} {`)).split('}')[0] ?? '';
  return new Map(
    [...block.matchAll(/--([\w-]+): (#[\da-f]{6})/g)].map(([, name = '', hex = '']) => [name, hex]),
  );
}

/** Returns the relative luminance of a color as defined by WCAG 2. */
function luminance(hex: string): number {
  const [r = 0, g = 0, b = 0] = [1, 3, 5].map((at) => {
    const part = parseInt(hex.slice(at, at + 2), 16) / 255;
    return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

function contrast(a: string, b: string): number {
  const [light = 0, dark = 0] = [luminance(a), luminance(b)].toSorted((x, y) => y - x);
  return (light + 0.05) / (dark + 0.05);
}

describe.each([
  ['light', ':root'],
  ['dark', ":root[data-theme='dark']"],
])('colors of the %s theme', (_name, selector) => {
  const theme = themeOf(selector);
  const color = (name: string): string => {
    const found = theme.get(name);
    if (found === undefined) throw new Error(`no color ${name} in ${selector}`);
    return found;
  };
  const backgrounds = ['page', 'surface', 'sunken'];
  const states = ['ok', 'busy', 'warn', 'bad', 'unknown'];

  test('text has enough contrast on every background', () => {
    const tints = states.map((state) => `${state}-tint`);
    const pairs = [
      ...['text', 'muted'].flatMap((name) =>
        [...backgrounds, ...tints].map((background) => [name, background]),
      ),
      ...['accent', 'violet', 'teal', ...states].flatMap((name) =>
        backgrounds.map((background) => [name, background]),
      ),
      ...states.map((state) => [state, `${state}-tint`]),
      ['on-accent', 'accent'],
    ];
    const weak = pairs.filter(([a = '', b = '']) => contrast(color(a), color(b)) < 4.5);
    expect(weak).toEqual([]);
  });

  test('input borders have enough contrast on every background', () => {
    for (const background of backgrounds)
      expect(contrast(color('edge'), color(background))).toBeGreaterThan(3);
  });
});
