/**
 * A file for which only the latest content matters. Writes happen in the background. A failed write is logged once and
 * retried by `retrySave`, which should be called periodically.
 */
import { basename } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import { writeFileDurably, readIfExists } from './durable.ts';

export class LatestFile {
  readonly #path: string;
  /** The content on disk, or null if nothing has been read or written yet. */
  #text: string | null = null;
  /** The latest content to be saved. */
  #wanted: string | null = null;
  #writing: Promise<void> | null = null;
  #hasFailed = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the file's content, or null if it does not exist. */
  read(): string | null {
    this.#text = readText(this.#path);
    return this.#text;
  }

  /** Saves the text in the background if it differs from the file's content. */
  keep(text: string, log: Log): void {
    this.#wanted = text;
    this.retrySave(log);
  }

  retrySave(log: Log): void {
    if (this.#writing === null && this.#isBehind()) this.#writing = this.#write(log);
  }

  /** Resolves once the latest content is on disk or the write has failed. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  #isBehind(): boolean {
    return this.#wanted !== null && this.#wanted !== this.#text;
  }

  async #write(log: Log): Promise<void> {
    try {
      while (this.#isBehind()) {
        const text = this.#wanted ?? '';
        await writeFileDurably(this.#path, [Buffer.from(text)]);
        this.#text = text;
        this.#hasFailed = false;
      }
    } catch (error) {
      const file = basename(this.#path);
      if (!this.#hasFailed) log.error('file.not-kept', { file, error: reasonOf(error) });
      this.#hasFailed = true;
    } finally {
      this.#writing = null;
    }
  }
}

/** Returns a file's text, or null if the file does not exist. */
export function readText(path: string): string | null {
  return readIfExists(path)?.toString() ?? null;
}
