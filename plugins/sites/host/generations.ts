/**
 * Stores haproxy configurations on disk. Each accepted configuration is an immutable directory (a generation) with all
 * the files it needs, including certificates. The `current` link points to the newest one, and the start script falls
 * back to older ones (see `process.ts`).
 */
import { hash } from 'node:crypto';
import { mkdir, open, readFile, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runTool } from '../../../daemon/system/tools.ts';
import { files } from './labels.ts';

/** File contents by path, relative to the generation's directory. */
export type Files = Readonly<Record<string, string>>;

/**
 * A checksum file in `sha256sum -c` format. It catches map files left empty by a power failure, which haproxy would
 * accept.
 */
export const sumsFile = 'sums';
const keptMax = 3;
const numberDigits = 10;

export class Generations {
  readonly current: string;
  readonly #dir: string;

  constructor(stateDir: string) {
    this.#dir = join(stateDir, 'generations');
    this.current = join(stateDir, 'current');
  }

  /**
   * Writes these files as a new haproxy configuration and makes it the current one. Returns haproxy's validation
   * errors, or null on success.
   */
  async put(all: Files): Promise<string | null> {
    const draft = join(this.#dir, '.draft');
    const refusal = await validateFiles(draft, all);
    if (refusal !== null) return refusal;
    const sums = Object.entries(all).map(([file, text]) => `${hash('sha256', text)}  ${file}\n`);
    await writeFile(join(draft, sumsFile), sums.join(''), { mode: 0o600 });
    const before = await this.#numbers();
    const name = String(Number(before.at(-1) ?? 0) + 1).padStart(numberDigits, '0');
    await rename(draft, join(this.#dir, name));
    await rm(`${this.current}.new`, { force: true });
    await symlink(join('generations', name), `${this.current}.new`);
    await rename(`${this.current}.new`, this.current);
    return null;
  }

  /**
   * Flushes the current haproxy configuration to disk and then removes old ones. This is a separate step so that
   * haproxy can be reloaded without waiting for the flush.
   */
  async settle(all: Files): Promise<void> {
    const paths = [...Object.keys(all), sumsFile, 'certificates', '.'].map((one) =>
      join(this.current, one),
    );
    for (const path of [...paths, this.#dir]) {
      await using file = await open(path, 'r');
      await file.sync();
    }
    for (const name of (await this.#numbers()).slice(0, -keptMax))
      await rm(join(this.#dir, name), { recursive: true, force: true });
  }

  /** Reads a file of the current haproxy configuration, or returns null if it does not exist. */
  read(file: string): Promise<string | null> {
    return readFile(join(this.current, file), 'utf8').catch(() => null);
  }

  /** Returns the certificates of the current haproxy configuration, by file name. */
  async certificates(): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, string>();
    for (const name of await readdir(join(this.current, 'certificates')).catch(() => [])) {
      const text = await this.read(`certificates/${name}`);
      if (text !== null) found.set(`certificates/${name}`, text);
    }
    return found;
  }

  /** Returns the first file that has changed since it was written, or null if all are intact. */
  async damaged(all: Files): Promise<string | null> {
    for (const [file, text] of Object.entries(all))
      if ((await this.read(file)) !== text) return join(this.current, file);
    return null;
  }

  async #numbers(): Promise<readonly string[]> {
    return (await readdir(this.#dir)).filter((name) => /^\d+$/.test(name)).toSorted();
  }
}

/** Writes the files to `dir` and validates them with haproxy. Returns the errors, or null if they are valid. */
export async function validateFiles(dir: string, all: Files): Promise<string | null> {
  await rm(dir, { recursive: true, force: true });
  await mkdir(join(dir, 'certificates'), { recursive: true, mode: 0o700 });
  for (const [file, text] of Object.entries(all))
    await writeFile(join(dir, file), text, { mode: 0o600 });
  const { code, stdout, stderr } = await runTool('haproxy', ['-c', '-C', dir, '-f', files.config]);
  if (code === 0) return null;
  // haproxy exits with 1 for an invalid configuration. Any other code means that the check itself failed, so the files
  // may still be valid.
  if (code !== 1)
    throw new Error(`haproxy -c: ${stderr.trim().slice(0, 300) || `exit code ${code}`}`);
  return (
    alertsIn(`${stdout}\n${stderr}`).join('\n') ||
    'haproxy rejected the configuration without giving a reason'
  );
}

/** Extracts the alerts from haproxy's output, without the summary lines that only state that errors occurred. */
export function alertsIn(output: string): readonly string[] {
  return [...output.matchAll(/^\[ALERT\][^:]*: (?:config : )?(.*)$/gm)]
    .map(([, words = '']) => words.trim())
    .filter((words) => !/^(Error\(s\) found|Fatal errors found)/.test(words));
}
