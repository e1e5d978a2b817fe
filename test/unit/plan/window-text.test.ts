import { expect, test } from 'vitest';
import { formatWindows, parseWindows, zonesOf } from '../../../crdt/window-text.ts';

function written(text: string): string {
  const spans = parseWindows(text);
  return 'fault' in spans ? spans.fault : formatWindows(spans);
}

test('applies a single time zone to all parts of a window', () => {
  const berlin = ['Europe/Berlin', 'Europe/Berlin'];
  expect(zonesOf('Sat 22:00-06:00; Wed 03:00-04:00 Europe/Berlin')).toEqual(berlin);
  expect(zonesOf('Sat 22:00-06:00 Europe/Berlin; Wed 03:00-04:00')).toEqual(berlin);
});

test('preserves UTC next to another time zone when a window is formatted and parsed again', () => {
  const text = 'Sat 22:00-06:00 UTC; Wed 03:00-04:00 Europe/Berlin';
  expect(zonesOf(written(text))).toEqual(['UTC', 'Europe/Berlin']);
});

test('formats a daily window without days', () => {
  expect(written('daily 02:00-04:00')).toBe('02:00-04:00');
});
