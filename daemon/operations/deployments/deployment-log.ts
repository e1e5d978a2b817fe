/** The logs of deployments, as files on the hosts that did the work. They never go into the replicated configuration. */
import { appendFile, mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Masker } from '../../base/masker.ts';
import { orNull } from '../../base/system-calls.ts';
import type { LogPart } from '../../answers/deployment.ts';

const lineCharsMax = 4_000;
const partBytesMax = 256 << 10;

export interface LogName {
  readonly env: string;
  readonly project: string;
  readonly id: string;
}

export class DeploymentLogs {
  readonly #directory: string;
  readonly #masker: () => Masker | null;
  /** Keeps lines in order, and lets a reader see those that were added before it asked. */
  #written: Promise<unknown> = Promise.resolve();

  constructor(directory: string, masker: () => Masker | null) {
    [this.#directory, this.#masker] = [directory, masker];
  }

  append(name: LogName, lines: readonly string[]): Promise<void> {
    const whole = lines.join('\n');
    const masked = (this.#masker()?.mask(whole) ?? whole).split('\n');
    const text = masked.map((line) => `${line.slice(0, lineCharsMax)}\n`).join('');
    const write = async (): Promise<void> => {
      if (lines.length === 0) return;
      await mkdir(this.#directoryOf(name), { recursive: true, mode: 0o700 });
      await appendFile(join(this.#directoryOf(name), name.id), text, { mode: 0o600 });
    };
    return (this.#written = this.#written.then(write, write));
  }

  /** Returns whole lines from an offset. The text is empty at the end. */
  async read(name: LogName, offset: number): Promise<LogPart> {
    await Promise.allSettled([this.#written]);
    await using file = await orNull(open(join(this.#directoryOf(name), name.id), 'r'));
    if (file === null) return { text: '', next: offset };
    const buffer = Buffer.alloc(partBytesMax);
    const { bytesRead } = await file.read(buffer, 0, partBytesMax, offset);
    const length = buffer.subarray(0, bytesRead).lastIndexOf('\n') + 1;
    return { text: buffer.toString('utf8', 0, length), next: offset + length };
  }

  /** Deletes the other logs of the project. */
  async keepOnly(name: LogName, ids: readonly string[]): Promise<void> {
    const directory = this.#directoryOf(name);
    for (const id of (await orNull(readdir(directory))) ?? [])
      if (id !== name.id && !ids.includes(id)) await rm(join(directory, id), { force: true });
  }

  #directoryOf({ env, project }: LogName): string {
    return join(this.#directory, `${env}.${encodeURIComponent(project)}`);
  }
}
