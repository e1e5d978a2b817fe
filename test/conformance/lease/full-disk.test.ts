/** The guard's log on a real file system that another program has filled. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { DurableLog } from '../../../daemon/guard/memory/durable-state.ts';
import { firstConfig } from '../../../daemon/lease/chain/voter-config.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { eventually } from '../../await.ts';

test("the guard's log stores each change of the voters on a disk that stays full", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-guard-log-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', dir]);
  onTestFinished(() => {
    execFileSync('umount', ['--lazy', dir]);
    rmSync(dir, { recursive: true });
  });
  const log = new DurableLog(dir, silentLog);
  log.reserveSpace();
  await log.close();

  const first = firstConfig('prod', '0a'.repeat(16) as HostId);
  for (let n = 0; n < 20; n++) {
    expect(() => appendFileSync(join(dir, 'filler'), Buffer.alloc(2 ** 20))).toThrow('ENOSPC');
    let isStored = false;
    const chosen = { ...first, config: { ...first.config, n } };
    log.append([{ kind: 'chosen', chosen }], () => (isStored = true));
    await eventually(() => isStored, { withinMs: 5_000 });
    await log.close();
  }
  expect(new DurableLog(dir, silentLog).records()).toMatchObject([
    { chosen: { config: { n: 19 } } },
  ]);
});
