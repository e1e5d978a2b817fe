/**
 * Takes over from a haproxy that the administrator was already running. The administrator's configuration file is never
 * modified, and the old process is stopped once the haproxy that Trellis runs has loaded that file.
 */
import { existsSync } from 'node:fs';
import { readFile, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { mustRunTool, runTool } from '../../../daemon/system/tools.ts';
import { namedFilesStamp } from './adopted-files.ts';
import { hasSystemd } from '../../shared/unit.ts';
import { sendSignal, isCode } from '../../../daemon/base/system-calls.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const fileBytesMax = 4 << 20;
const unit = 'haproxy.service';
export const defaultConfigFile = '/etc/haproxy/haproxy.cfg';

export class AdoptedHaproxy {
  /**
   * Path of a copy of the administrator's configuration file, in the last version that haproxy accepted together with
   * the Trellis configuration.
   */
  readonly #good: string;
  /** Path of a marker file that exists while Trellis has the distribution's haproxy unit disabled. */
  readonly #switchedOff: string;

  constructor(stateDir: string) {
    this.#good = join(stateDir, 'adopted.cfg');
    this.#switchedOff = join(stateDir, 'unit-switched-off');
  }

  /** Returns the last version of the administrator's configuration file that haproxy accepted, or null if there is none. */
  lastGood(): Promise<string | null> {
    return readFile(this.#good, 'utf8').catch(() => null);
  }

  /**
   * Returns a fingerprint of the files that the configuration refers to. If the configuration is unreadable, its last
   * accepted version is used.
   */
  async filesStamp(path: string): Promise<string> {
    const read = await readAdopted(path);
    return await namedFilesStamp('text' in read ? read.text : ((await this.lastGood()) ?? ''));
  }

  async keepGood(text: string | null): Promise<void> {
    if (text === null) await rm(this.#good, { force: true });
    else await writeIfChanged(this.#good, text, 0o600);
  }

  /** Stops the haproxy that was started with this file. Returns true if one was running. */
  async stopExisting(path: string): Promise<boolean> {
    const pids = await processesOf(path);
    if (await isRunByUnit(path, pids)) {
      await writeFile(this.#switchedOff, '', { flush: true });
      await mustRunTool('systemctl', ['disable', '--quiet', '--now', unit]);
    } else for (const pid of pids) sendSignal(pid, 'SIGUSR1');
    return pids.length > 0;
  }

  /**
   * Re-enables the distribution's haproxy unit after the Trellis haproxy is removed. Returns true if the unit was
   * re-enabled.
   */
  async giveBack(): Promise<boolean> {
    if (!existsSync(this.#switchedOff)) return false;
    await mustRunTool('systemctl', ['enable', '--quiet', '--now', unit]);
    await rm(this.#switchedOff);
    return true;
  }
}

/**
 * Whether the distribution's haproxy systemd unit uses the configuration file that Trellis is taking over. If it uses a
 * different file, Trellis leaves the unit alone.
 */
async function isRunByUnit(path: string, pids: readonly number[]): Promise<boolean> {
  if (!hasSystemd() || (await runTool('systemctl', ['is-enabled', unit])).code !== 0) return false;
  const main = Number(await mustRunTool('systemctl', ['show', '--value', '-p', 'MainPID', unit]));
  return main === 0 ? path === defaultConfigFile && pids.length === 0 : pids.includes(main);
}

export async function readAdopted(
  path: string,
): Promise<{ readonly text: string } | { readonly refusal: string }> {
  try {
    const about = await stat(path);
    if (!about.isFile() || about.size > fileBytesMax)
      return { refusal: `it is not a regular file of at most ${fileBytesMax >> 20} MiB` };
    const text = await readFile(path, 'utf8');
    // An empty file is not a valid configuration: editors truncate a file before writing it, and a full disk leaves it
    // empty.
    return text.trim() === '' ? { refusal: 'the file is empty' } : { text };
  } catch (error) {
    return { refusal: isCode(error, 'ENOENT') ? 'the file does not exist' : reasonOf(error) };
  }
}

export function isStartedWith(words: readonly string[], path: string): boolean {
  return /(^|\/)haproxy$/.test(words[0] ?? '') && words.includes(path);
}

/**
 * Finds haproxy processes that were started with this file. Containers may run haproxy with the same path, so only the
 * host's network namespace counts.
 */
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
