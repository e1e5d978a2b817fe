/**
 * Records in a marker file that the first set of voters has been created. The file is stored outside the guard
 * process's directory, so that this host does not create a second initial set if that directory is lost.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { GuardStatus } from '../lease/guard-api.ts';
import type { Log } from '../ports.ts';
import { writeFileDurablySync } from '../store/durable.ts';

export class Founding {
  readonly #path: string;
  readonly #log: Log;
  #isFounded: boolean;

  constructor(stateDir: string, log: Log) {
    this.#path = join(stateDir, 'lease-founded');
    this.#log = log;
    this.#isFounded = existsSync(this.#path);
  }

  get isFounded(): boolean {
    return this.#isFounded;
  }

  /** Writes the marker file that says that voters exist, once the guard process reports a voter configuration. */
  look(status: GuardStatus | null): void {
    if (status?.chosen == null || this.#isFounded) return;
    this.#isFounded = true;
    try {
      writeFileDurablySync(this.#path, Buffer.from('1\n'));
    } catch (error) {
      // A failed write is tolerable: the guard process stores the voter configuration too, so the marker file is needed
      // only if the guard's directory is lost.
      this.#log.warn('lease.not-marked', { error: String(error) });
    }
  }

  /** Removes the marker file that says that voters exist, because this host has left its cluster. */
  forget(): void {
    rmSync(this.#path, { force: true });
  }
}
