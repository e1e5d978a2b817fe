/** The last pass of a copy makes it exact, whatever has happened to the files since the first. */
import { execSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { copyInUse } from '../../../plugins/adopt/copy.ts';

const overwrite = (file: string) =>
  `printf X | dd of=${file} conv=notrunc status=none; touch -d @1 ${file}`;

test('changes that keep size and time, broken hard links, and replaced symbolic links are copied', async () => {
  using dir = mkdtempDisposableSync(`${tmpdir()}/trellis-copy-`);
  const run = (script: string) =>
    execSync(`set -e; ${script}`, { cwd: dir.path, encoding: 'utf8' });
  run(`mkdir from to outside; echo kept >outside/file; cd from; echo small >small; echo gone >gone
    truncate -s 9M large linked; ln linked twin; ln -s ../../outside link; touch -d @1 small large`);
  const copy = {
    sources: new Map([['data', `${dir.path}/from`]]),
    target: `${dir.path}/to`,
    signal: new AbortController().signal,
  };
  await copyInUse({ clock: systemClock, progress: () => undefined }, copy, async () => {
    run(
      `cd from; rm gone twin link; cp linked twin; mkdir link; echo new >link/file; ${['small', 'large', 'twin'].map(overwrite).join(';')}`,
    );
  });
  expect(run('diff -r --no-dereference from to/data; cat outside/file')).toBe('kept\n');
}, 60_000);
