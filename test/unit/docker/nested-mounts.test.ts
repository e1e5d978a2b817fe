/** Which mounts of two containers, or of one that the engine restarts, let one replace the other's with a link. */
import { expect, test } from 'vitest';
import { nestingOf } from '../../../plugins/docker/containers/nested-mounts.ts';

const storage = '/srv/trellis/shop';
const mountsOf = (texts: string) =>
  texts.split(' ').map((text) => {
    const [part, target = '', option] = text.split(':');
    return {
      source: `${storage}/${part}`,
      target,
      isReadOnly: option === 'ro',
      part: { storage, begin: 'nothing' as const },
    };
  });

test.each([
  ['data/a:/x', 'data:/x', true],
  ['data:/x', 'data/a:/x:ro', true],
  ['data/a:/x', 'data:/x:ro', false],
  ['data:/x', 'data:/y', false],
  ['data:/x', 'data2:/x', false],
  // Two containers of an image that declares a volume inside the mount.
  ['data:/x data/a:/x/a', 'data:/x data/a:/x/a', false],
  ['data:/x data/a/b:/x/a/b', 'data:/x data/a/b:/x/a/b', true],
  ['data:/x data/a:/x/a', 'data:/x', true],
  ['data:/x data/a:/y', 'data:/x data/a:/y', true],
])('%s beside %s is refused: %s', (own, other, isRefused) => {
  const problem = nestingOf(
    { mounts: mountsOf(own) },
    { service: 'other', mounts: mountsOf(other) },
  );
  expect(problem !== null).toBe(isRefused);
});
