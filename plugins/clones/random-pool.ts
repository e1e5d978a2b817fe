/** Keeps random bytes from one start to the next, for machines that have little entropy early in their boot. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { Log } from '../../daemon/base/ports.ts';
import { readIfExists, writeFileDurablySync } from '../../daemon/store/durable.ts';
import { readMachine } from '../../daemon/store/machine-file.ts';

export const poolFile = 'random-pool';
const poolBytes = 64;

/** Mixes the pool into the kernel's generator and replaces it. The kernel credits no entropy, so a copy does no harm. */
export function renewRandomPool(stateDir: string, log: Log, device = '/dev/urandom'): void {
  if (readMachine(stateDir)?.isImage === true) return;
  const path = join(stateDir, poolFile);
  try {
    const before = readIfExists(path);
    writeFileDurablySync(path, randomBytes(poolBytes));
    if (before !== null) writeFileSync(device, before, { flag: 'r+' });
  } catch (error) {
    log.warn('random-pool.not-renewed', { error: reasonOf(error) });
  }
}
