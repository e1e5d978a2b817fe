/** The copies in one pool. Each is a sparse file of the maximum size, so tgt never has to resize it, with its state beside it. */
import { existsSync } from 'node:fs';
import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { volumeBytes } from '../../crdt/kinds/storage.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { diskSpaceAt } from '../../daemon/system/disk-usage.ts';
import { runSlow } from '../shared/run-slow.ts';
import { volumesDir } from './host/prepare-pool.ts';
import { headerBytes } from './host/targets.ts';
import { type CopyState, blockSchemas } from './records.ts';
import { defineState, readState } from '../../daemon/system/state.ts';

const [superblockOffset, superblockBytes, superblockMagic] = [4_096, 4_096, 0xa9_2b_4e_fc];

/** Without its epoch and history, a copy could be deleted as unused, opened by a previous holder, or taken as current. */
const copyState = defineState({
  name: 'COPY.json',
  shape: blockSchemas().copy.nullable(),
  empty: null,
  ifDamaged: {
    refuse:
      'move it and its .img file out of the pool, and replace the copy with `trellis storage repair VOLUME`',
  },
});

export class PoolFiles {
  readonly copies = new Map<string, CopyState>();
  readonly #dir: string;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  static async read(poolPath: string): Promise<PoolFiles> {
    const pool = new PoolFiles(volumesDir(poolPath));
    pool.assertMounted();
    for (const name of (await readdir(pool.#dir)).filter((one) => one.endsWith('.json'))) {
      const state = readState({ ...copyState, name }, { stateDir: pool.#dir });
      if (state === null || name !== `${state.id}.json`)
        throw new Error(`${join(pool.#dir, name)} describes another copy`);
      pool.copies.set(state.id, state);
    }
    return pool;
  }

  assertMounted(): void {
    if (!existsSync(this.#dir)) throw new Error(`${this.#dir} is missing; is its disk mounted?`);
  }

  fileOf(id: string): string {
    return join(this.#dir, `${id}.img`);
  }

  /** Returns what a pool of this size can still reserve, which its file system may limit further. */
  async freeBytes(sizeBytes: number): Promise<number> {
    const { freeBytes, floorBytes } = await diskSpaceAt(this.#dir);
    const reserved = this.copies.values().reduce((sum, one) => sum + one.sizeBytes, 0);
    return Math.max(0, Math.min(sizeBytes - reserved, freeBytes - floorBytes - headerBytes));
  }

  async save(state: CopyState): Promise<void> {
    if (JSON.stringify(state) === JSON.stringify(this.copies.get(state.id))) return;
    await writeFileAtomic(join(this.#dir, `${state.id}.json`), JSON.stringify(state));
    this.copies.set(state.id, state);
  }

  async allocate(id: string, fromBytes: number, sizeBytes: number): Promise<void> {
    const start = fromBytes && headerBytes + fromBytes;
    await runSlow(
      'sh',
      '-ec',
      'umask 077; truncate -s "$1" "$0"; fallocate -n -o "$2" -l "$3" "$0"; sync "$0"',
      this.fileOf(id),
      ...[headerBytes + volumeBytes.max, start, headerBytes + sizeBytes - start].map(String),
    );
  }

  /** A reflink is atomic, so it works on a copy in use. Otherwise nothing may write to the source. */
  async clone(source: string, id: string, isInUse: boolean): Promise<void> {
    const how = `--reflink=${isInUse ? 'always' : 'auto'}`;
    await runSlow('cp', how, this.fileOf(source), this.fileOf(id));
    await runSlow('sync', this.fileOf(id));
  }

  async hasSuperblock(id: string): Promise<boolean> {
    await using file = await open(this.fileOf(id), 'r');
    const { buffer } = await file.read(Buffer.alloc(4), 0, 4, superblockOffset);
    return buffer.readUInt32LE() === superblockMagic;
  }

  async wipe(id: string): Promise<void> {
    await using file = await open(this.fileOf(id), 'r+');
    await file.write(Buffer.alloc(superblockBytes), 0, superblockBytes, superblockOffset);
    await file.sync();
  }

  async delete(id: string): Promise<void> {
    for (const file of [this.fileOf(id), join(this.#dir, `${id}.json`)])
      await rm(file, { force: true });
    this.copies.delete(id);
  }
}
