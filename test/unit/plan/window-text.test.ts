import { expect, test } from 'vitest';
import { formatWindows, parseWindows, zonesOf } from '../../../crdt/window-text.ts';

function written(text: string): string {
  const spans = parseWindows(text);
  return 'fault' in spans ? spans.fault : formatWindows(spans);
}

test('one zone counts for all parts of a window', () => {
  const berlin = ['Europe/Berlin', 'Europe/Berlin'];
  expect(zonesOf('Sat 22:00-06:00; Wed 03:00-04:00 Europe/Berlin')).toEqual(berlin);
  expect(zonesOf('Sat 22:00-06:00 Europe/Berlin; Wed 03:00-04:00')).toEqual(berlin);
});

test('UTC beside another zone is still UTC when the window is written and read again', () => {
  const text = 'Sat 22:00-06:00 UTC; Wed 03:00-04:00 Europe/Berlin';
  expect(zonesOf(written(text))).toEqual(['UTC', 'Europe/Berlin']);
});

test('a daily window is one without days', () => {
  expect(written('daily 02:00-04:00')).toBe('02:00-04:00');
});
