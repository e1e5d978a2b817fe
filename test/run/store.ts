/**
 * Stores the result and duration of each test file, so that a run can continue where it stopped and start its longest
 * jobs first. There is one file of JSON lines for each content of the work tree and size of the tests.
 */
import { appendFileSync, globSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import type { Size } from './options.ts';
import { hasPassed, type Result } from './results.ts';

const keepMs = 30 * 24 * 3_600_000;

export class ResultStore {
  readonly #dir: string;
  readonly #size: Size;
  readonly #contentId: () => string | null;
  readonly #startId: string | null;

  /** `contentId` names the current content of the work tree. Nothing is stored if it returns null. */
  constructor(dir: string, size: Size, contentId: () => string | null) {
    this.#dir = dir;
    this.#size = size;
    this.#contentId = contentId;
    this.#startId = contentId();
    mkdirSync(dir, { recursive: true });
    for (const { file, changedMs } of this.#files('*'))
      if (Date.now() - changedMs > keepMs) rmSync(file, { force: true });
  }

  /**
   * Begins a run of `files`, and returns the results that it takes over from earlier runs of the same content. The run
   * starts from the beginning if `isFresh` is set, or if no file would be left to run.
   */
  resume(files: readonly string[], isFresh: boolean): Result[] {
    const latest = new Map(this.#read(`${this.#startId}`).map((one) => [one.files[0], one]));
    const passed = files.flatMap((file) => latest.get(file) ?? []).filter(hasPassed);
    if (!isFresh && passed.length < files.length) return passed;
    this.add(passed.map((result) => ({ ...result, failures: ['not run again yet'] })));
    return [];
  }

  /** Returns the duration of each file when it last passed, with any content. */
  durations(): Map<string, number> {
    const passed = this.#read('*').filter(hasPassed);
    return new Map(passed.map(({ files: [file = ''], ms }) => [file, ms]));
  }

  /** Stores results, unless the work tree has changed since the start and it is unknown what was tested. */
  add(results: readonly Result[]): void {
    if (this.#startId === null || this.#contentId() !== this.#startId) return;
    const perFile = results.flatMap((result) =>
      result.files.map((file) => ({ ...result, files: [file] })),
    );
    appendFileSync(
      path.join(this.#dir, `${this.#startId}.${this.#size}.jsonl`),
      perFile.map((result) => `\n${JSON.stringify(result)}`).join(''),
    );
  }

  /** Returns the stored results, oldest first. A line that was cut off by a crash is ignored. */
  #read(id: string): Result[] {
    return this.#files(`${id}.${this.#size}`)
      .flatMap(({ file }) => readFileSync(file, 'utf8').split('\n'))
      .flatMap(parseLine);
  }

  #files(pattern: string): { file: string; changedMs: number }[] {
    return globSync(`${pattern}.jsonl`, { cwd: this.#dir })
      .map((name) => path.join(this.#dir, name))
      .map((file) => ({ file, changedMs: statSync(file).mtimeMs }))
      .toSorted((a, b) => a.changedMs - b.changedMs);
  }
}

function parseLine(line: string): Result[] {
  try {
    return [JSON.parse(line) as Result];
  } catch {
    return [];
  }
}
