/** Tests log paging, ANSI colors and search. */
import { describe, expect, test } from 'vitest';
import { foundIn, marked, nextFound } from '../../../daemon/ui/log/find.ts';
import { parseAnsi, stripAnsi } from '../../../daemon/ui/log/ansi.ts';
import { nextTimestamp, pageOf } from '../../../daemon/ui/log/rows.ts';
import type { LogRow } from '../../../daemon/ui/log/rows.ts';
import { LogWindow } from '../../../daemon/ui/log/window.ts';

const at = (s: number): string => `2026-12-20T14:02:${String(s).padStart(2, '0')}.000000000Z`;
const line = (s: number, instance = 'a-0', text = `${s}`): LogRow => ({
  host: 'h1',
  instance,
  stream: 'stdout',
  at: at(s),
  text,
});
const seconds = (rows: readonly LogRow[]): readonly number[] =>
  rows.map((row) => Number(row.at.slice(17, 19)));

describe('log paging', () => {
  test('starts a page where the output of all instances is complete', () => {
    const quiet = [line(1, 'b-0'), line(31, 'b-0')];
    const busy = [30, 32, 34].map((s) => line(s));
    const page = pageOf([...busy, ...quiet], 3);
    expect(seconds(page.rows)).toEqual([30, 31, 32, 34]);
    expect(page.isCut).toBe(true);
    expect([...page.newest]).toEqual([
      ['h1/a-0', at(34)],
      ['h1/b-0', at(31)],
    ]);
    expect(pageOf([...busy, ...quiet], 4)).toMatchObject({ isCut: false, rows: { length: 5 } });
  });

  test('computes the timestamp immediately after a line', () => {
    expect(nextTimestamp('2026-12-20T14:02:11.034123456Z')).toBe('2026-12-20T14:02:11.034123457Z');
    expect(nextTimestamp('2026-12-20T14:02:11.999999999Z')).toBe('2026-12-20T14:02:12.000Z');
    expect(nextTimestamp('2026-12-20T14:02:11Z')).toBe('2026-12-20T14:02:11.001Z');
  });

  test('inserts a late line in order without changing the neighboring blocks', () => {
    const window = new LogWindow();
    const of = (ms: number): LogRow => ({
      ...line(0),
      at: `2026-12-20T14:02:00.${String(ms).padStart(9, '0')}Z`,
    });
    window.add(Array.from({ length: 350 }, (_, i) => of(i * 2)));
    const [first, second, ...others] = window.blocks;
    expect(window.add([of(201), of(202)])).toBe(1);
    expect(window.blocks[0]).toBe(first);
    expect(window.blocks.slice(-others.length)).toEqual(others);
    expect(window.blocks[1]?.id).toBe(second?.id);
    const all = window.blocks.flatMap(({ rows }) => rows.map((row) => row.at));
    expect(all).toEqual(all.toSorted());
    expect(all).toHaveLength(351);
  });
});

describe('log output', () => {
  test.each([
    ['plain', [['plain', '']]],
    [
      '\u001b[32mINFO\u001b[0m up',
      [
        ['INFO', 'ink-2'],
        [' up', ''],
      ],
    ],
    [
      '\u001b[1;91mfatal\u001b[39m: no',
      [
        ['fatal', 'ink-9 strong'],
        [': no', 'strong'],
      ],
    ],
    ['\u001b[97;41m ERROR \u001b[m', [[' ERROR ', 'ink-1 filled']]],
    ['\u001b[7mx', [['x', 'filled']]],
    // Extended colors, window titles, links and cursor movements are removed.
    [
      '\u001b[38;5;208mwarm\u001b[48;2;1;31;3mx',
      [
        ['warm', ''],
        ['x', ''],
      ],
    ],
    ['\u001b[38;5;4mcold', [['cold', 'ink-4']]],
    [
      '\u001b]0;title\u0007a\u001b[2K\u001b[1Gb',
      [
        ['a', ''],
        ['b', ''],
      ],
    ],
    ['\u001b]8;;http://x/\u001b\\link\u001b]8;;\u001b\\', [['link', '']]],
    ['10 %\r50 %\r100 %\r', [['100 %', '']]],
    ['<b>a\u0000\u009bb</b>\u001b', [['<b>ab</b>', '']]],
    ['', []],
  ])('parses the ANSI escapes in %j', (text, parts) => {
    const inked = parseAnsi(text);
    expect(inked.map((part) => [part.text, part.look])).toEqual(parts);
    expect(stripAnsi(text)).toBe(inked.map((part) => part.text).join(''));
  });

  test('highlights search matches, even across color changes', () => {
    const parts = parseAnsi('cannot \u001b[31mBIND\u001b[0m 0.0.0.0:25, bind');
    expect(
      marked(parts, 't bind').map(({ text, isFound }) => (isFound ? `[${text}]` : text)),
    ).toEqual(['canno', '[t ]', '[BIND]', ' 0.0.0.0:25, bind']);
    expect(marked(parts, 'bind').filter(({ isFound }) => isFound)).toHaveLength(2);
    expect(marked(parts, '').some(({ isFound }) => isFound)).toBe(false);
  });

  test('moves up and down between search matches', () => {
    const rows = [
      line(1, 'a', 'no'),
      line(2, 'a', 'yes'),
      line(3),
      line(4, 'a', '\u001b[1mYe\u001b[0ms'),
    ];
    const found = foundIn([{ id: 1, rows }], 'yes');
    expect(seconds(found)).toEqual([2, 4]);
    expect(nextFound(found, null, true)).toBe(rows[3]);
    expect(nextFound(found, rows[3] ?? null, true)).toBe(rows[1]);
    expect(nextFound(found, rows[1] ?? null, true)).toBeNull();
    expect(nextFound(found, rows[2] ?? null, false)).toBe(rows[3]);
  });
});
