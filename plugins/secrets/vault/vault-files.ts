/**
 * The vault on a vault host's disk. Each batch of values is a file `NAME.age`, which is encrypted for the operators and
 * the recovery key, so this host cannot decrypt it. `NAME.json` lists the versions in it.
 */
import { hash, randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { decode, encode } from '../../../crdt/codec.ts';
import { hex } from '../../../crdt/ids.ts';
import { writeFileAtomic } from '../../../daemon/system/atomic-file.ts';
import { entrySchema, inBatches, type Entry } from './entry.ts';
import { filesIn } from './memory.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import { defineState, readState, transientCodes } from '../../../daemon/system/state.ts';
import type { StatePlace } from '../../api.ts';

const fileBytesMax = 2 << 20;
/** Small files are merged when there are more than this, so that a login has few files to decrypt. */
const smallFilesMax = 16;

const indexSchema = z.object({
  v: z.literal(1),
  versions: z.array(z.string()),
  /** A hash of the keys for which the file is encrypted. */
  recipients: z.string(),
  bytes: z.number(),
  /** The file's checksum, which release 0.2.0 does not write. */
  sha256: z.string().optional(),
});

type Index = Parsed<typeof indexSchema>;

/** A file whose index was lost is still offered at login, when its index is rebuilt. */
const indexState = defineState({
  name: 'NAME.json',
  shape: indexSchema,
  empty: { v: 1, versions: [], recipients: '', bytes: 0 },
  ifDamaged: { report: 'some secrets may be missing until you run `trellis login` on that host' },
});

export interface Amount {
  readonly count: number;
  readonly bytes: number;
}

export class VaultFiles {
  readonly #place: StatePlace;
  readonly #recipients: () => readonly Uint8Array[];
  readonly #files = new Map<string, Index>();

  /** `recipients` returns the public keys of everyone who may currently open the vault. */
  constructor(place: StatePlace, recipients: () => readonly Uint8Array[]) {
    this.#place = place;
    this.#recipients = recipients;
    for (const file of filesIn(place.stateDir).filter((one) => one.endsWith('.age'))) {
      const name = basename(file, '.age');
      this.#files.set(name, readState({ ...indexState, name: `${name}.json` }, place));
      this.#read(name, () => null);
    }
  }

  versions(): ReadonlySet<string> {
    return new Set([...this.#files.values()].flatMap(({ versions }) => versions));
  }

  /** Measures the values that are not in use. Each counts as an equal share of its file. */
  unused(inUse: ReadonlyMap<string, unknown>): Amount {
    const sizes = [...this.#files.values()].flatMap(({ versions, bytes }) =>
      versions.flatMap((one) => (inUse.has(one) ? [] : bytes / versions.length)),
    );
    return { count: sizes.length, bytes: sizes.reduce((sum, size) => sum + size, 0) };
  }

  /** Stores values. They are on disk when the promise resolves. */
  async add(entries: readonly Entry[]): Promise<void> {
    for (const batch of inBatches(entries, fileBytesMax)) {
      const { encrypt } = await import('./age.ts');
      const name = randomBytes(8).toString('hex');
      const [keys, recipients] = [this.#recipients(), this.#recipientsHash()];
      const data = await encrypt(encode(batch), keys);
      await writeFileAtomic(this.#path(name, 'age'), data);
      await this.#index(name, {
        v: 1,
        versions: batch.map(({ id }) => id),
        recipients,
        bytes: data.length,
        sha256: hash('sha256', data),
      });
    }
  }

  /** Returns the headers of the files that may contain a version for which `isLocked` is true. */
  async headers(
    isLocked: (version: string) => boolean,
  ): Promise<readonly { readonly name: string; readonly header: Uint8Array }[]> {
    const locked = [...this.#files].filter(
      ([, { versions }]) => versions.length === 0 || versions.some(isLocked),
    );
    if (locked.length === 0) return [];
    const { headerOf } = await import('./age.ts');
    return locked.flatMap(
      ([name]) => this.#read(name, (file) => ({ name, header: headerOf(file) })) ?? [],
    );
  }

  /** Reads and verifies a file. Returns null if that fails, and reports the file if it is damaged. */
  #read<T>(name: string, parse: (file: Buffer) => T): T | null {
    try {
      const file = readFileSync(this.#path(name, 'age'));
      const sha256 = this.#files.get(name)?.sha256;
      if (sha256 === undefined || sha256 === hash('sha256', file)) return parse(file);
    } catch (error) {
      if (transientCodes.has((error as NodeJS.ErrnoException).code ?? '')) return null;
    }
    this.#abandon(name);
    return null;
  }

  /** Decrypts a file with the key that a login derived from its header. Rejects if the key is wrong or the file is damaged. */
  async open(name: string, fileKey: Uint8Array): Promise<readonly Entry[]> {
    const index = this.#files.get(name);
    if (index === undefined) return [];
    const { decryptWithFileKey } = await import('./age.ts');
    const file = readFileSync(this.#path(name, 'age'));
    const data = await decryptWithFileKey(file, fileKey).catch((error: unknown) => {
      if (file.length < index.bytes) this.#abandon(name);
      throw error;
    });
    const entries = entrySchema.array().parse(decode(data));
    if (index.versions.length === 0)
      await this.#index(name, { ...index, versions: entries.map(({ id }) => id) });
    return entries;
  }

  /**
   * Rewrites the files that have outdated recipients or expired versions, and merges small files. Versions that are not
   * in memory are lost by that, so a file stays as it is while such a version is in use. One that was in use recently
   * protects the file too, unless a removed operator could read it.
   */
  async compact(
    stateOf: (version: string) => 'used' | 'recent' | 'expired',
    memory: { has(version: string): boolean; get(version: string): Entry | null },
  ): Promise<void> {
    const recipients = this.#recipientsHash();
    const mayRewrite = (index: Index): boolean =>
      index.versions.length > 0 &&
      index.versions.every(
        (one) =>
          memory.has(one) ||
          stateOf(one) === 'expired' ||
          (stateOf(one) === 'recent' && index.recipients !== recipients),
      );
    const open = [...this.#files].filter(([, index]) => mayRewrite(index));
    const isSmall = ({ bytes }: Index): boolean => bytes < fileBytesMax / 2;
    const isCrowded = open.filter(([, index]) => isSmall(index)).length > smallFilesMax;
    const outdated = open.filter(
      ([, index]) =>
        index.recipients !== recipients ||
        !index.versions.every((one) => memory.has(one)) ||
        (isCrowded && isSmall(index)),
    );
    const versions = [...new Set(outdated.flatMap(([, index]) => index.versions))];
    const entries = versions.flatMap((version) => memory.get(version) ?? []);
    // Reading may have revealed that a value was deleted from memory.
    if (!outdated.every(([, index]) => mayRewrite(index))) return;
    await this.add(entries);
    for (const [name] of outdated) this.#delete(name);
  }

  clear(): void {
    for (const name of this.#files.keys()) this.#delete(name);
  }

  async #index(name: string, index: Index): Promise<void> {
    await writeFileAtomic(this.#path(name, 'json'), JSON.stringify(index));
    this.#files.set(name, index);
  }

  /** A damaged file stays on the disk, but no longer counts as a copy, so its values are stored again. */
  #abandon(name: string): void {
    const loss = 'secrets that no other host has may be lost; check `trellis secret vault`';
    this.#place.reportDamage?.(this.#path(name, 'age'), loss);
    this.#files.delete(name);
  }

  #delete(name: string): void {
    rmSync(this.#path(name, 'age'), { force: true });
    rmSync(this.#path(name, 'json'), { force: true });
    this.#files.delete(name);
  }

  #recipientsHash(): string {
    return hash('sha256', this.#recipients().map(hex).toSorted().join());
  }

  #path(name: string, extension: 'age' | 'json'): string {
    return join(this.#place.stateDir, `${name}.${extension}`);
  }
}
