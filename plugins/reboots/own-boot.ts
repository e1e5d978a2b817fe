/** This host's boot key, which a reboot erases, and its boot counter, which is on disk. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, rmSync, writeFileSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { decode, encode } from '../../crdt/codec.ts';
import { hex } from '../../crdt/ids.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import { bytesSchema } from './protocol/proof.ts';
import { claimSchema, type Claim } from './protocol/records.ts';
import { transientCodes } from '../../daemon/system/state.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import type { KeyPair, Log } from '../../daemon/base/ports.ts';
import { writeFileDurablySync } from '../../daemon/store/durable.ts';

const counterSchema = claimSchema.omit({ key: true }).extend({ isStopped: z.boolean() });
const keyFileSchema = z.object({ id: z.string(), seed: bytesSchema });
const seedBytes = 32;

export interface OwnBootOptions {
  readonly stateDir: string;
  readonly runDir: string;
  readonly nodeId: string;
  readonly bootId: string;
  readonly log: Log;
}

export class OwnBoot {
  readonly #log: Log;
  readonly #counterPath: string;
  readonly #keyPath: string;
  readonly #counter: Omit<Claim, 'key'>;
  #isKeySaved = false;
  #keys: KeyPair;

  constructor({ stateDir, runDir, nodeId, bootId: id, log }: OwnBootOptions) {
    this.#log = log;
    this.#counterPath = join(stateDir, 'boot');
    this.#keyPath = join(runDir, 'secrets', `${nodeId.slice(0, 8)}.boot-key`);
    const last = read(this.#counterPath, counterSchema);
    this.#counter =
      last?.id === id
        ? { id, number: last.number, isClean: last.isClean }
        : { id, number: (last?.number ?? 0) + 1, isClean: last?.isStopped === true };
    if (last?.id !== id || last.isStopped) this.#saveCounter(false);
    this.#keys = this.#loadKey();
  }

  get keys(): KeyPair {
    return this.#keys;
  }

  get claim(): Claim {
    return { ...this.#counter, key: hex(this.#keys.publicKey) };
  }

  /** Replaces the key if its file was deleted, so that a wiped directory has the same effect with and without a restart. */
  refresh(): void {
    if (this.#isKeySaved && !existsSync(this.#keyPath)) this.#keys = this.#loadKey();
  }

  /** Records that the daemon was stopped, which makes a reboot that follows a clean one. */
  markStopped(): void {
    this.#saveCounter(true);
  }

  purge(): void {
    for (const path of [this.#keyPath, this.#counterPath]) rmSync(path, { force: true });
  }

  #loadKey(): KeyPair {
    const { id } = this.#counter;
    const saved = read(this.#keyPath, keyFileSchema);
    // The run directory of a daemon without root privileges may survive a reboot.
    const isCurrent = saved?.id === id && saved.seed.length === seedBytes;
    const seed = isCurrent ? saved.seed : randomBytes(seedBytes);
    this.#isKeySaved =
      isCurrent ||
      this.#tryToWrite(() => {
        mkdirSync(dirname(this.#keyPath), { recursive: true, mode: 0o700 });
        writeFileSync(this.#keyPath, encode({ id, seed }), { mode: 0o600 });
      });
    return systemCrypto.keyPair(seed);
  }

  #saveCounter(isStopped: boolean): void {
    const bytes = encode({ ...this.#counter, isStopped });
    this.#tryToWrite(() => writeFileDurablySync(this.#counterPath, bytes));
  }

  /** A full disk must not stop the daemon. At worst, a later boot is refused and needs `host ack`. */
  #tryToWrite(write: () => void): boolean {
    try {
      write();
      return true;
    } catch (error) {
      this.#log.warn('boot.not-saved', { reason: reasonOf(error) });
      return false;
    }
  }
}

function read<Value>(path: string, schema: z.ZodType<Value>): Value | undefined {
  try {
    return schema.safeParse(decode(readFileSync(path))).data;
  } catch (error) {
    if (transientCodes.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
    // Without its counter or key, this boot looks older or duplicated, which the witnesses report.
    return undefined;
  }
}
