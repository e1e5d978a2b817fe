/** Keeps the guard's state until the next boot without serializing it, which would take much of the time. */
import * as real from '../../../../daemon/guard/memory/volatile-store.ts';
import type { Inode } from '../file-system.ts';
import { current } from '../kernel.ts';

const saved = new WeakMap<Inode, unknown>();

export class VolatileStore extends real.VolatileStore {
  readonly #file: Inode;

  constructor(dir: string) {
    super(dir);
    this.#file = current().machine.files.get(`${dir}/lease.state`);
  }

  override read(): unknown {
    return JSON.parse(JSON.stringify(saved.get(this.#file) ?? null));
  }

  override write(value: unknown): void {
    saved.set(this.#file, value);
  }
}
