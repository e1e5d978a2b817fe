/** Tests a volume's mount point with real ext4 on a loop device, which takes the place of the md array. */
import { execSync } from 'node:child_process';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { detach, VolumeUser } from '../../../plugins/block/volume-user.ts';
import { eventually } from '../../await.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

test('nothing can be written under a volume that has lost its copies, and it is not ready', async () => {
  const dir = mkdtempSync('/var/tmp/trellis-volume-');
  const shell = (script: string) => execSync(script, { cwd: dir }).toString().trim();
  const device = shell('truncate -s 64M disk; mkfs.ext4 -q disk; losetup -f --show disk');
  const [path, file] = [`${dir}/data`, `${dir}/state`];
  const array = { device, status: () => null, close: () => Promise.resolve() } as never;
  const lost = Promise.withResolvers<void>();
  writeFileSync(file, JSON.stringify({ owner: 'a', epoch: 1, generation: 1, attached: [] }));
  const user = new VolumeUser(
    {
      name: 'pg',
      owner: 'a',
      epoch: 1,
      array,
      path,
      file,
      timers: new Timers(systemClock),
      allowedPaths: () => [],
      confirmMs: 1,
      volume: () => ({ id: 'v', sizeBytes: 1, copies: [{ id: 'c', pool: 'h1' }] }),
      ask: () => Promise.resolve('pool h1 is unreachable'),
      assertHeld: () => Promise.resolve(),
      monotonicMs: () => 0,
      whileStopped: (work) => lost.promise.then(work),
    },
    Promise.resolve(),
  );
  onTestFinished(async () => {
    lost.resolve();
    await user.stop();
    await detach(array, file);
    shell(`losetup -d ${device}; rm -r ${dir}`);
  });
  await user.ready;
  writeFileSync(`${path}/stored`, '');
  lost.resolve();
  await eventually(() => user.report().problem.includes('unreachable'), { withinMs: 60_000 });
  expect(() => writeFileSync(`${path}/lost`, '')).toThrow('EROFS');
  await user.stop();
  await expect(user.ready).rejects.toThrow('no longer uses');
  await detach(array, file);
  writeFileSync(`${path}/local`, '');
  expect(readdirSync(path)).toEqual(['local']);
});
