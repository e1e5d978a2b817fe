/** The haproxy that an administrator ran before ours: its file stays theirs, and its process makes way once ours carries that file. */
import { existsSync } from 'node:fs';
import { readFile, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { keepFile } from '../shared/kept-file.ts';
import { reasonOf } from '../shared/reason.ts';
import { mustRunTool, runTool } from '../shared/tools.ts';
import { namedFilesStamp } from './adopted-files.ts';
import { hasSystemd, signal } from './process.ts';

const fileBytesMax = 4 << 20;
const unit = 'haproxy.service';
export const usualFile = '/etc/haproxy/haproxy.cfg';

export class Administrator {
  /** The last text that haproxy has accepted together with ours. */
  readonly #good: string;
  /** There while we have switched the distribution's unit off. */
  readonly #switchedOff: string;

  constructor(stateDir: string) {
    this.#good = join(stateDir, 'adopted.cfg');
    this.#switchedOff = join(stateDir, 'unit-switched-off');
  }

  /** Null: there is none. */
  lastGood(): Promise<string | null> {
    return readFile(this.#good, 'utf8').catch(() => null);
  }

  /** Changes with the files that the configuration names. While it cannot be read, its last good version counts. */
  async filesStamp(path: string): Promise<string> {
    const read = await readAdopted(path);
    return await namedFilesStamp('text' in read ? read.text : ((await this.lastGood()) ?? ''));
  }

  async keepGood(text: string | null): Promise<void> {
    if (text === null) await rm(this.#good, { force: true });
    else await keepFile(this.#good, text, 0o600);
  }

  /** Ends the haproxy that was started with this file. True: there was one. */
  async makeWay(path: string): Promise<boolean> {
    const pids = await processesOf(path);
    if (await isOfUnit(path, pids)) {
      await writeFile(this.#switchedOff, '', { flush: true });
      await mustRunTool('systemctl', ['disable', '--quiet', '--now', unit]);
    } else for (const pid of pids) signal(pid, 'SIGUSR1');
    return pids.length > 0;
  }

  /** When ours is gone. True: the distribution's unit runs again. */
  async giveBack(): Promise<boolean> {
    if (!existsSync(this.#switchedOff)) return false;
    await mustRunTool('systemctl', ['enable', '--quiet', '--now', unit]);
    await rm(this.#switchedOff);
    return true;
  }
}

/** The distribution's unit may run another file than the adopted one, and then is none of our business. */
async function isOfUnit(path: string, pids: readonly number[]): Promise<boolean> {
  if (!hasSystemd() || (await runTool('systemctl', ['is-enabled', unit])).code !== 0) return false;
  const main = Number(await mustRunTool('systemctl', ['show', '--value', '-p', 'MainPID', unit]));
  return main === 0 ? path === usualFile && pids.length === 0 : pids.includes(main);
}

export async function readAdopted(
  path: string,
): Promise<{ readonly text: string } | { readonly refusal: string }> {
  try {
    const about = await stat(path);
    if (!about.isFile() || about.size > fileBytesMax)
      return { refusal: `it is no file of at most ${fileBytesMax >> 20} MiB` };
    const text = await readFile(path, 'utf8');
    // Editors empty a file before they write it, and a full disk leaves it so.
    return text.trim() === '' ? { refusal: 'it is empty' } : { text };
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    return { refusal: isMissing ? 'there is no such file' : reasonOf(error) };
  }
}

export function isStartedWith(words: readonly string[], path: string): boolean {
  return /(^|\/)haproxy$/.test(words[0] ?? '') && words.includes(path);
}

/** Containers have their own haproxy under the same path, and their own network. */
async function processesOf(path: string): Promise<readonly number[]> {
  const networkOf = async (pid: string): Promise<number | undefined> =>
    (await stat(`/proc/${pid}/ns/net`).catch(() => null))?.ino;
  const own = await networkOf('self');
  const found: number[] = [];
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const words = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (isStartedWith(words.split('\0'), path) && (await networkOf(pid)) === own)
      found.push(Number(pid));
  }
  return found;
}
