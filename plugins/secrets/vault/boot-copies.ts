/**
 * Keeps copies of a host's persistent secrets on its disk, encrypted for its own key, so that it can boot without any
 * other host. `values.age` has the values, and `mounts/` has the files of each container.
 */
import { hash } from 'node:crypto';
import { chmodSync, chownSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import { linkSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { decode, encode } from '../../../crdt/codec.ts';
import { writeFileAtomic } from '../../../daemon/system/atomic-file.ts';
import { entrySchema, type Entry } from './entry.ts';
import { filesIn, type Memory } from './memory.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';

interface SavedFile {
  readonly path: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Null for a directory. */
  readonly content: Uint8Array | null;
}

export class BootCopies {
  readonly #dir: string;
  readonly #seed: Uint8Array;
  readonly #memory: Memory;
  /** A hash of the content of each file that this process has read or written. */
  readonly #known = new Map<string, string>();

  constructor(dir: string, seed: Uint8Array, memory: Memory) {
    this.#dir = dir;
    this.#seed = seed;
    this.#memory = memory;
  }

  async saveValues(entries: readonly Entry[]): Promise<void> {
    if (entries.length === 0) this.#delete('values.age');
    else await this.#write('values.age', entries);
  }

  async saveMounts(name: string): Promise<void> {
    const dir = join(this.#memory.mountsDir, name);
    const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' }).toSorted();
    const files = paths.map((path): SavedFile => {
      const status = lstatSync(join(dir, path));
      const content = status.isFile() ? readFileSync(join(dir, path)) : null;
      return { path, mode: status.mode & 0o777, uid: status.uid, gid: status.gid, content };
    });
    // The hard links that keep a mounted file's inode are recreated when it is restored.
    const saved = files.filter(({ path }) => !/^mount-\d+\.inode$/.test(path));
    await this.#write(join('mounts', `${name}.age`), saved);
  }

  removeMounts(name: string): void {
    this.#delete(join('mounts', `${name}.age`));
    rmSync(join(this.#memory.mountsDir, name), { recursive: true, force: true });
  }

  /** Restores everything that is not in memory. Returns a message for each file that could not be restored. */
  async restore(): Promise<readonly string[]> {
    const mounts = filesIn(join(this.#dir, 'mounts')).filter((name) => name.endsWith('.age'));
    const files = ['values.age', ...mounts.map((name) => join('mounts', name))];
    const failures: string[] = [];
    for (const file of files.filter((one) => existsSync(join(this.#dir, one))))
      await this.#restore(file).catch((error: unknown) => {
        failures.push(`cannot restore ${join(this.#dir, file)}: ${String(error)}`);
      });
    return failures;
  }

  async #restore(file: string): Promise<void> {
    await this.#memory.prepare();
    if (file === 'values.age') {
      for (const entry of entrySchema.array().parse(await this.#read(file)))
        if (!this.#memory.has(entry.id)) this.#memory.put(entry);
      return;
    }
    const dir = join(this.#memory.mountsDir, basename(file, '.age'));
    if (existsSync(dir)) return;
    const saved = (await this.#read(file)) as readonly SavedFile[];
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    for (const { path, mode, uid, gid, content } of saved) {
      if (content === null) mkdirSync(join(dir, path));
      else writeFileSync(join(dir, path), content);
      chownSync(join(dir, path), uid, gid);
      chmodSync(join(dir, path), mode);
      if (content !== null && /^mount-\d+$/.test(path))
        linkSync(join(dir, path), join(dir, `${path}.inode`));
    }
  }

  async #read(file: string): Promise<unknown> {
    const { decrypt } = await import('./age.ts');
    const data = await decrypt(readFileSync(join(this.#dir, file)), this.#seed);
    this.#known.set(file, hash('sha256', data));
    return decode(data);
  }

  async #write(file: string, content: unknown): Promise<void> {
    const data = encode(content);
    const digest = hash('sha256', data);
    if (this.#known.get(file) === digest) return;
    const { encrypt } = await import('./age.ts');
    const { publicKey } = systemCrypto.keyPair(this.#seed);
    await writeFileAtomic(join(this.#dir, file), await encrypt(data, [publicKey]));
    this.#known.set(file, digest);
  }

  #delete(file: string): void {
    rmSync(join(this.#dir, file), { force: true });
    this.#known.delete(file);
  }
}
