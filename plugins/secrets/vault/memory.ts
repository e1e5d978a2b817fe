/**
 * Keeps the decrypted values in a ramfs, which is never swapped out. They survive a restart of the daemon, but not a
 * reboot.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { decode, encode } from '../../../crdt/codec.ts';
import { mountProblem } from '../../../daemon/system/container.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { entrySchema, type Entry } from './entry.ts';
import { replaceFileSync } from '../../../daemon/system/atomic-file.ts';

const ramfsType = 0x858458f6;
const tmpfsType = 0x01021994;

export function filesIn(dir: string): readonly string[] {
  return existsSync(dir) ? readdirSync(dir) : [];
}

export class Memory {
  /** The directory that has one subdirectory for the files of each container. */
  readonly mountsDir: string;
  readonly #root: string;
  readonly #valuesDir: string;
  readonly #ids: Set<string>;
  #mounted: Promise<string | null> | null = null;

  /** Several daemons may share a run directory, so each uses a subdirectory named after its key. */
  constructor(runDir: string, nodeId: string) {
    this.#root = join(runDir, 'secrets', nodeId.slice(0, 8));
    this.mountsDir = join(this.#root, 'mounts');
    this.#valuesDir = join(this.#root, 'values');
    this.#ids = new Set(filesIn(this.#valuesDir).filter((name) => !name.endsWith('.tmp')));
  }

  /** Mounts the ramfs if necessary. Returns why files in it could reach a disk, or null if they cannot. */
  prepare(): Promise<string | null> {
    if (!existsSync(this.#root)) this.#mounted = null;
    return (this.#mounted ??= this.#mount());
  }

  async #mount(): Promise<string | null> {
    mkdirSync(this.#root, { recursive: true, mode: 0o700 });
    if (this.#type() === ramfsType) return null;
    // Mounting would hide the files that an earlier daemon process wrote without a ramfs.
    let problem = filesIn(this.#root).length > 0 ? 'the directory is in use' : mountProblem();
    if (problem === null) {
      const args = ['-t', 'ramfs', '-o', 'mode=0700,nosuid,nodev', 'trellis-secrets', this.#root];
      const { code, stderr } = await runTool('mount', args);
      if (code === 0) return null;
      problem = stderr.trim();
    }
    const hasSwap = readFileSync('/proc/swaps', 'utf8').trim().includes('\n');
    if (this.#type() === tmpfsType && !hasSwap) return null;
    const risk = this.#type() === tmpfsType ? 'the host has swap' : 'it is on a disk';
    return `cannot mount a ramfs at ${dirname(this.#root)} (${problem}), and ${risk}`;
  }

  #type(): number {
    return statfsSync(this.#root).type >>> 0;
  }

  ids(): readonly string[] {
    return [...this.#ids];
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  get(id: string): Entry | null {
    const path = join(this.#valuesDir, id);
    if (!this.#ids.has(id)) return null;
    const entry = existsSync(path) ? entrySchema.safeParse(decode(readFileSync(path))).data : null;
    // A value that someone deleted counts as missing, so that it is fetched again.
    if (entry == null) this.#ids.delete(id);
    return entry ?? null;
  }

  /** Call `prepare` first. */
  put(entry: Entry): void {
    replaceFileSync(join(this.#valuesDir, entry.id), encode(entry));
    this.#ids.add(entry.id);
  }

  delete(id: string): void {
    rmSync(join(this.#valuesDir, id), { force: true });
    this.#ids.delete(id);
  }

  async purge(): Promise<void> {
    this.#ids.clear();
    if (existsSync(this.#root) && this.#type() === ramfsType)
      await runTool('umount', ['--lazy', this.#root]);
    rmSync(this.#root, { recursive: true, force: true });
  }
}
