/**
 * Configurations on disk. Each that haproxy has accepted is a directory with all that it needs, certificates included, and is never
 * changed afterwards; `current` leads to the newest. The start script falls back on the ones before, see `process.ts`.
 */
import { hash } from 'node:crypto';
import { mkdir, open, readFile, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runTool } from '../shared/tools.ts';
import { files } from './labels.ts';

/** Texts by their paths in the directory. */
export type Files = Readonly<Record<string, string>>;

/** As `sha256sum -c` reads it. After a power cut a map may be empty, which haproxy would accept. */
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

  /** Makes these files the current generation. Returns the words in which haproxy refuses them; null: it is done. */
  async put(all: Files): Promise<string | null> {
    const draft = join(this.#dir, '.draft');
    const refusal = await tryFiles(draft, all);
    if (refusal !== null) return refusal;
    await writeFile(join(draft, sumsFile), sumsOf(all), { mode: 0o600 });
    const before = await this.#numbers();
    const name = String(Number(before.at(-1) ?? 0) + 1).padStart(numberDigits, '0');
    await rename(draft, join(this.#dir, name));
    await rm(`${this.current}.new`, { force: true });
    await symlink(join('generations', name), `${this.current}.new`);
    await rename(`${this.current}.new`, this.current);
    return null;
  }

  /** Older generations go only when the current one has reached the disk, which no visitor has to wait for. */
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

  /** Null: there is no such file. */
  read(file: string): Promise<string | null> {
    return readFile(join(this.current, file), 'utf8').catch(() => null);
  }

  /** Of the current generation, by file. */
  async certificates(): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, string>();
    for (const name of await readdir(join(this.current, 'certificates')).catch(() => [])) {
      const text = await this.read(`certificates/${name}`);
      if (text !== null) found.set(`certificates/${name}`, text);
    }
    return found;
  }

  /** The first file that is no longer as it was written; null: all are. */
  async damaged(all: Files): Promise<string | null> {
    for (const [file, text] of Object.entries(all))
      if ((await this.read(file)) !== text) return join(this.current, file);
    return null;
  }

  async #numbers(): Promise<readonly string[]> {
    return (await readdir(this.#dir)).filter((name) => /^\d+$/.test(name)).toSorted();
  }
}

function sumsOf(all: Files): string {
  return Object.entries(all)
    .map(([file, text]) => `${hash('sha256', text)}  ${file}\n`)
    .join('');
}

/** Writes the files into `dir`, and asks haproxy. Returns its refusal; null: it takes them. */
export async function tryFiles(dir: string, all: Files): Promise<string | null> {
  await rm(dir, { recursive: true, force: true });
  await mkdir(join(dir, 'certificates'), { recursive: true, mode: 0o700 });
  for (const [file, text] of Object.entries(all))
    await writeFile(join(dir, file), text, { mode: 0o600 });
  const { code, stdout, stderr } = await runTool('haproxy', ['-c', '-C', dir, '-f', files.config]);
  if (code === 0) return null;
  // A check that did not come to its end says nothing of the files.
  if (code !== 1)
    throw new Error(`haproxy -c: ${stderr.trim().slice(0, 300) || `exit code ${code}`}`);
  return alertsIn(`${stdout}\n${stderr}`).join('\n') || 'haproxy refuses it without a reason';
}

/** Without the lines that only say that there were errors. */
export function alertsIn(output: string): readonly string[] {
  return [...output.matchAll(/^\[ALERT\][^:]*: (?:config : )?(.*)$/gm)]
    .map(([, words = '']) => words.trim())
    .filter((words) => !/^(Error\(s\) found|Fatal errors found)/.test(words));
}
