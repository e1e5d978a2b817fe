/** Implements `trellis daemon --restore-secrets`. */
import { join } from 'node:path';
import { hex } from '../../../crdt/ids.ts';
import { BootCopies } from './boot-copies.ts';
import { Memory } from './memory.ts';
import { secretsTopic } from './status.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { readHostSeed } from '../../../daemon/store/identity.ts';
import type { Paths } from '../../../daemon/base/paths.ts';

/**
 * Restores the secrets that a reboot has erased. It runs before the container engine starts, without a daemon. Returns a
 * message for each failure.
 */
export function restoreSecrets({ state, run }: Paths): Promise<readonly string[]> {
  const seed = readHostSeed(state);
  const memory = new Memory(run, hex(systemCrypto.keyPair(seed).publicKey));
  return new BootCopies(join(state, 'plugins', secretsTopic), seed, memory).restore();
}
