import { expect, test } from 'vitest';
import { isFor, processorIn, processorsOf } from '../../../crdt/containers/platforms.ts';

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
  expect(isFor(platform, processorsOf(architecture))).toBe(runs);
});

test('an emulator lets a host run images for another CPU architecture', () => {
  expect(isFor('linux/arm64', processorsOf('x64', ['arm64']))).toBe(true);
  expect([processorIn('linux/arm64/v8'), processorIn('linux')]).toEqual(['arm64', null]);
});
