/**
 * Opens a daemon's state directory, which has this layout:
 *
 * ```
 * lock  format  index.log  incarnation
 * host.key  host.id        each with a `.copy`; see `mirrored-file.ts`
 * logs/  files/            data written through the `Storage` port
 * blobs/sha256/ab/<hash>   content-addressed blobs
 * plugins/<name>/          each plugin's private state
 * ```
 */
import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import type { Clock, Log, Random } from '../base/ports.ts';
import { privateDirMode, writeFileDurablySync, readIfExists } from './durable.ts';
import { FileStorage } from './file-storage.ts';
import { openIdentity, type Identity } from './identity.ts';
import { lockStateDir } from './lock.ts';

export const stateFormat = 1;

export interface Store {
  readonly stateDir: string;
  readonly storage: FileStorage;
  readonly identity: Identity;
  readonly blobsDir: string;
  /** Returns a plugin's persistent directory, creating it with mode 0700 if necessary. */
  pluginDir(plugin: string): string;
  /** Waits until all writes are durable and then releases the state directory lock. */
  close(): Promise<void>;
}

/**
 * Opens and locks the state directory, creating it with mode 0700 if necessary, and increments the counter of daemon
 * starts. Throws STATE_LOCKED, STATE_NEWER, DISK_FULL or IDENTITY_DAMAGED.
 */
export function openStore(
  stateDir: string,
  { log, random, clock }: { readonly log: Log; readonly random: Random; readonly clock: Clock },
): Store {
  makePrivate(stateDir);
  const lock = lockStateDir(stateDir);
  try {
    checkFormat(stateDir);
    const storage = new FileStorage(stateDir, log);
    const identity = openIdentity(stateDir, { random, clock });
    return {
      stateDir,
      storage,
      identity,
      blobsDir: makePrivate(join(stateDir, 'blobs')),
      pluginDir: (plugin) => makePrivate(join(stateDir, 'plugins', plugin)),
      close: async () => {
        await storage.close();
        lock.release();
      },
    };
  } catch (error) {
    lock.release();
    throw error;
  }
}

function makePrivate(dir: string): string {
  mkdirSync(dir, { recursive: true, mode: privateDirMode });
  chmodSync(dir, privateDirMode);
  return dir;
}

function checkFormat(stateDir: string): void {
  const path = join(stateDir, 'format');
  const text = readIfExists(path)?.toString() ?? '';
  const found = /^trellis-state (\d+)\n$/.exec(text)?.[1];
  // A missing or unreadable format file can safely be written, because every other file has its own version and checksum.
  if (found === undefined)
    writeFileDurablySync(path, Buffer.from(`trellis-state ${stateFormat}\n`));
  else if (Number(found) > stateFormat) {
    throw new ClusterError('STATE_NEWER', { dir: stateDir, found, known: stateFormat });
  }
}
