/** Tests the shortcuts that make replication cheap, with real pools. None of them may miss a write. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { endIdleShells } from '../../../daemon/system/launcher.ts';
import { Changes } from '../../../plugins/storage/host/btrfs/changes.ts';
import { snapshot } from '../../../plugins/storage/host/btrfs/commands.ts';
import { Flushes } from '../../../plugins/storage/host/btrfs/flushes.ts';
import { Subvolumes } from '../../../plugins/storage/host/btrfs/subvolumes.ts';
import { Timers } from '../../../plugins/timers.ts';
import { MappedWriter } from './mapped.ts';
import { PoolRig, replicated, sh } from './pools.ts';
import { put } from './two-hosts.ts';

const path = process.env['PATH'];
let rig: PoolRig;

/** Counts the runs of `btrfs` and `sync` whose command line matches. */
const runs = (pattern: RegExp): number =>
  readFileSync(join(rig.dir, 'runs'), 'utf8')
    .split('\n')
    .filter((line) => pattern.test(line)).length;

beforeEach(() => {
  rig = new PoolRig();
  mkdirSync(join(rig.dir, 'bin'));
  writeFileSync(join(rig.dir, 'runs'), '');
  for (const name of ['btrfs', 'sync']) {
    const real = sh('command -v "$1"', name).trim();
    const script = `#!/bin/sh\necho ${name} "$@" >>${rig.dir}/runs\nexec ${real} "$@"\n`;
    writeFileSync(join(rig.dir, 'bin', name), script, { mode: 0o755 });
  }
  process.env['PATH'] = `${rig.dir}/bin:${path}`;
  endIdleShells();
});

afterEach(async () => {
  await rig.dispose();
  process.env['PATH'] = path;
  endIdleShells();
});

test('an idle pool is not scanned again, but every kind of write is noticed at the next poll', async () => {
  const host = await rig.addHost('aaaa');
  await rig.begin(host);
  await host.running?.stop();
  const subvolumes = (await Subvolumes.find(host.path))!;
  const file = join(host.path, 'file');
  sh('head -c 8192 /dev/zero >"$1"', file);
  const mapped = await MappedWriter.open(file, 3);
  const writes = {
    append: () => sh('echo more >>"$1"', file),
    overwrite: () => sh('printf abc | dd of="$1" conv=notrunc', file),
    direct: () => sh('dd if=/dev/urandom of="$1" bs=4k count=1 oflag=direct conv=notrunc', file),
    mapped: () => mapped.write('one'),
    'mapped again': () => mapped.write('two'),
    permissions: () => sh('chmod 600 "$1"', file),
  };
  // This clock never reaches the regular scan of an idle pool.
  let nowMs = 0;
  const changes = new Changes(() => ++nowMs);
  for (const [name, write] of Object.entries(writes)) {
    await snapshot(subvolumes.live, join(subvolumes.directory, name), 'read-only');
    const hasChanged = async () => (await changes.since(name, subvolumes, nowMs)).hasChanged;
    expect(await hasChanged(), name).toBe(false);
    await expect
      .poll(async () => {
        const before = runs(/subvolume list/);
        return [await hasChanged(), runs(/subvolume list/) - before];
      })
      .toEqual([false, 0]);
    await write();
    expect(await hasChanged(), name).toBe(true);
  }
  await mapped.end();
});

test('two standbys get a small change from one `btrfs send`, on streams that stay open', async () => {
  const [a, b, c] = [
    await rig.addHost('aaaa'),
    await rig.addHost('bbbb'),
    await rig.addHost('cccc'),
  ];
  await rig.begin(a);
  for (const mark of ['first', 'second']) {
    put(a, 'mark', mark);
    await replicated([b, c], 'mark', mark);
  }
  let opened = 0;
  rig.onOpen = () => {
    opened++;
  };
  const [sends, snapshots] = [runs(/^btrfs send/), runs(/subvolume snapshot/)];
  for (const mark of ['one', 'two', 'three']) {
    put(a, 'mark', mark);
    await replicated([b, c], 'mark', mark);
  }
  expect(runs(/^btrfs send/) - sends).toBe(runs(/subvolume snapshot/) - snapshots);
  expect(opened).toBeLessThan(3);
});

test('transfers share a flush only if it starts after their last write', async () => {
  const flushes = new Flushes(new Timers(systemClock));
  const slow = Promise.withResolvers<void>();
  const late = flushes.after(rig.dir, () => slow.promise);
  const failed = flushes.after(rig.dir, () => Promise.reject(new Error('refused')));
  await Promise.all([
    expect(failed).rejects.toThrow('refused'),
    ...[1, 2, 3].map(() => flushes.after(rig.dir, () => Promise.resolve())),
  ]);
  expect(runs(/^sync -f/)).toBe(1);
  slow.resolve();
  await late;
  expect(runs(/^sync -f/)).toBe(2);
});
