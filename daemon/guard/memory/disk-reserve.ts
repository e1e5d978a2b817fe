/**
 * A file that holds disk space for the guard's log. A host that cannot store a change of the voters loses its leases as
 * in a crash, so the log must stay writable after a service has filled the disk.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';
import { privateFileMode } from '../../store/durable.ts';

const reserveBytes = 256 * 1_024;

export class DiskReserve {
  readonly #path: string;
  readonly #log: Log;
  #isComplete = false;

  constructor(dir: string, log: Log) {
    this.#path = join(dir, 'reserve');
    this.#log = log;
  }

  /** Runs `write`. If that fails, frees the reserved space and runs it again. Whatever is left is reserved again. */
  async use(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      this.#log.warn('guard.reserve-used', { error: reasonOf(error) });
      this.#isComplete = false;
      await rm(this.#path, { force: true });
      await write();
    } finally {
      await this.fill();
    }
  }

  /** Reserves as much of the space as the disk has. */
  async fill(): Promise<void> {
    if (this.#isComplete) return;
    try {
      await writeFile(this.#path, new Uint8Array(reserveBytes), { mode: privateFileMode });
      this.#isComplete = true;
    } catch (error) {
      this.#log.debug('guard.reserve-incomplete', { error: reasonOf(error) });
    }
  }
}
