import { expect, test } from 'vitest';
import {
  matchesPlatform,
  architectureIn,
  architecturesOf,
} from '../../../crdt/containers/platforms.ts';

test.each([
  ['linux/amd64', 'x64', true],
  ['linux/386', 'x64', true],
  ['x86_64', 'x64', true],
  ['linux', 'x64', true],
  ['linux/arm64/v8', 'x64', false],
  ['linux/arm64/v8', 'arm64', true],
  ['linux/arm/v7', 'arm64', true],
  ['linux/amd64', 'arm64', false],
])('an image for %s runs on the Node architecture %s: %s', (platform, architecture, runs) => {
  expect(matchesPlatform(platform, architecturesOf(architecture))).toBe(runs);
});

test('an emulator lets a host run images for another CPU architecture', () => {
  expect(matchesPlatform('linux/arm64', architecturesOf('x64', ['arm64']))).toBe(true);
  expect([architectureIn('linux/arm64/v8'), architectureIn('linux')]).toEqual(['arm64', null]);
});
