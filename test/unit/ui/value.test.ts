import { expect, test } from 'vitest';
import { formatChanges } from '../../../daemon/ui/parts/format-changes.ts';
import { formatValue } from '../../../daemon/ui/parts/format.ts';

test('isolates right-to-left text so that it does not reorder the line', () => {
  const change = {
    object: 'service site',
    field: 'env/GREETING',
    from: 'שלום',
    to: 'مرحبا',
    stands: true,
  };
  expect(formatChanges([change])).toEqual([
    'service site env/GREETING: \u2068שלום\u2069 → \u2068مرحبا\u2069',
  ]);
});

test.each([
  ['Good day', 'Good day'],
  [null, '(not set)'],
  [{ a: 1 }, '{"a":1}'],
  ['a long one', 'a lo…'],
  ['שלום לכולם', '\u2068שלום…\u2069'],
])('formats the value %j', (value, text) => {
  expect(formatValue(value, text.includes('…') ? 4 : undefined)).toBe(text);
});

test('describes the start of a drain instead of showing the raw field', () => {
  const change = { object: 'host h3', field: 'drain/sinceMs', from: null, to: 1_798_224_021_233 };
  expect(formatChanges([change as Parameters<typeof formatChanges>[0][number]])).toEqual([
    'the drain of host h3 starts',
  ]);
});
