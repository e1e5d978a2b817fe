import { expect, test } from 'vitest';
import { summarize } from '../../testbed/request-loop.ts';

const lostIn = (...lines: string[]): number =>
  summarize(['start 0', ...lines, 'end 9000', ''].join('\n')).lost;

test('a request that lost a packet is noticed by those that overtook it', () => {
  expect(lostIn('ok 0 1010 site', 'ok 50 4 site', 'ok 100 5 site')).toBe(1);
});

test('a machine that stands still delays all requests alike, and loses none', () => {
  expect(lostIn('ok 0 1510 site', 'ok 50 1461 site', 'ok 1520 4 site')).toBe(0);
});

test('a failed request counts as lost, however fast it failed', () => {
  expect(lostIn('failed 0 1 ECONNREFUSED', 'ok 50 4 site')).toBe(1);
});
