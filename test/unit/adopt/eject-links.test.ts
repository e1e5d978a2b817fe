/** An ejected project mounts nothing outside its own data. */
import { mkdirSync, mkdtempDisposableSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { assertNoLinkLeaves } from '../../../plugins/adopt/eject.ts';

test.each([
  ['real', 'accepted'],
  ['/srv/trellis/blog', 'is a link to /srv/trellis/blog'],
  ['../config', 'outside'],
  ['link', 'accepted'],
])('a mounted link to %s: %s', async (target, result) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'trellis-eject-'));
  for (const name of ['data/real', 'config'])
    mkdirSync(join(directory.path, name), { recursive: true });
  symlinkSync(target, join(directory.path, 'data/link'));
  const checked = assertNoLinkLeaves(directory.path, ['data/real', 'data/link/inner']);
  expect(await checked.then(() => 'accepted', String)).toContain(result);
});
