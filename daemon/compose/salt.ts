/**
 * Salts the hashes of files that a project uploads to the cluster. The hashes appear in the desired state, its history
 * and API responses, where any viewer could brute-force a short password from them. Each archive therefore starts with
 * a random salt that containers never see and that is known only to those who can read the files anyway. A project
 * keeps its salt, so unchanged files keep their hashes.
 */
import { extraEntry, extraEntryText } from './tar.ts';
import { bytesToHex, concatBytes, randomBytes } from '@noble/hashes/utils.js';
import type { ProjectSalt } from '../answers/project.ts';

const entryName = 'salt';
const saltBytes = 16;

interface NamedArchive {
  readonly hash: string;
  readonly archive: Uint8Array;
}

export class Salting {
  #salt: string | null;
  #names: ReadonlySet<string> = new Set();

  /** `salt` is used unless the project already has one. */
  constructor(salt = newSalt()) {
    this.#salt = salt;
  }

  /**
   * Switches to the salt that an existing project already uses for its file hashes. Null disables salting, for a daemon
   * from an older release that cannot report the salt.
   */
  follow(project: ProjectSalt | null): void {
    this.#salt = project === null ? null : (project.salt ?? this.#salt);
    this.#names = new Set(project?.names);
  }

  /** Salts an archive and returns it with its hash. `hashOf` computes SHA-256 in hex. */
  named(archive: Uint8Array, hashOf: (bytes: Uint8Array) => string): NamedArchive {
    const plain = { hash: hashOf(archive), archive };
    // If an older release already uploaded this file without a salt, keep its hash. That hash is already visible in the
    // history, and a new one would recreate the containers.
    if (this.#salt === null || this.#names.has(plain.hash)) return plain;
    const salted = concatBytes(extraEntry(entryName, this.#salt), archive);
    return { hash: hashOf(salted), archive: salted };
  }
}

/** Extracts the salt from the first blocks of an archive, or returns null if it has none. */
export function saltIn(head: Uint8Array): string | null {
  const text = extraEntryText(entryName, head);
  return text !== null && /^[0-9a-f]{32}$/.test(text) ? text : null;
}

export function newSalt(): string {
  return bytesToHex(randomBytes(saltBytes));
}
