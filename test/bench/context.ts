/** The context passed to every group of benchmarks: the options of the run, the release bundle, and the machine's load. */
import { chmod, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { buildBundle } from '../../bootstrap/release/build.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { budgetOf } from './budgets.ts';
import type { Figure, Row } from './row.ts';

export interface Measured {
  readonly ours: Figure;
  readonly ok: boolean;
  readonly peers?: Readonly<Record<string, Figure>>;
  readonly note?: string;
}

export interface BenchGroup {
  readonly ids: readonly string[];
  /** Measures the requested rows of this group, and passes each to `context.report`. */
  run(context: BenchContext): Promise<void>;
}

export class BenchContext {
  readonly isQuick: boolean;
  /**
   * How many power cuts to measure, for services (`cuts`) and for guard processes alone (`leaseCuts`). Null selects the
   * benchmark's default.
   */
  readonly cuts: number | null;
  readonly leaseCuts: number | null;
  readonly rows = new Map<string, Row>();
  readonly #wanted: ReadonlySet<string>;
  #dir: string | null = null;
  #archive: Promise<string> | null = null;
  #shared: Promise<string> | null = null;

  constructor(options: {
    readonly isQuick: boolean;
    readonly wanted: ReadonlySet<string>;
    readonly cuts: number | null;
    readonly leaseCuts: number | null;
  }) {
    this.isQuick = options.isQuick;
    this.cuts = options.cuts;
    this.leaseCuts = options.leaseCuts;
    this.#wanted = options.wanted;
  }

  wants(id: string): boolean {
    return this.#wanted.has(id);
  }

  /** Returns the first value in a full run, and the second in a quick run. */
  pick<T>(full: T, quick: T): T {
    return this.isQuick ? quick : full;
  }

  report(id: string, measured: Measured): void {
    const { what, unit, budget } = budgetOf(id);
    const { ours, ok, peers = {}, note } = measured;
    this.rows.set(id, {
      id,
      what,
      unit,
      ours,
      peers,
      budget,
      ok,
      ...(note === undefined ? {} : { note }),
    });
    this.say(`${id}: ${ours.median ?? '-'} ${unit}${ok ? '' : ' (over budget)'}`);
  }

  say(text: string): void {
    process.stderr.write(`bench: ${text}\n`);
  }

  /** Returns this run's temporary directory, which is on a real disk. */
  async dir(): Promise<string> {
    // Avoid /tmp, because testbed hosts have their own and it may be a tmpfs.
    if (this.#dir === null) await removeAbandoned();
    this.#dir ??= await mkdtemp(`${scratchPrefix}${process.pid}-`);
    return this.#dir;
  }

  /** The `trellis` command of another release, which every cluster then runs. */
  command: string | undefined;

  /** Returns the archive of the release bundle, which is built on first use. */
  bundle(): Promise<string> {
    this.#archive ??= (async () => {
      this.say('building the release bundle');
      return (await buildBundle(join(await this.dir(), 'dist'))).file;
    })();
    return this.#archive;
  }

  /** Returns the `trellis` command of an unpacked bundle that all hosts share. */
  sharedBundle(): Promise<string> {
    this.#shared ??= (async () => {
      const parent = await this.dir();
      await mustRun('tar', ['-C', parent, '-xzf', await this.bundle()], { timeoutMs: 120_000 });
      // Hosts that use the shared bundle write their compile caches here, each in its own overlay layer.
      await chmod(parent, 0o755);
      return join(parent, 'trellis/bin/trellis');
    })();
    return this.#shared;
  }

  async end(): Promise<void> {
    if (this.#dir !== null) await rm(this.#dir, { recursive: true, force: true });
  }
}

const scratchPrefix = '/var/tmp/trellis-bench-';

/** Removes the temporary directories of runs that were killed. */
async function removeAbandoned(): Promise<void> {
  for (const name of await readdir('/var/tmp')) {
    const pid = /^trellis-bench-(\d+)-/.exec(name)?.[1];
    if (pid !== undefined && !existsSync(`/proc/${pid}`))
      await rm(join('/var/tmp', name), { recursive: true, force: true });
  }
}

export interface MachineLoad {
  /** A description of the load, for the row's note. */
  readonly words: string;
  /** Whether other processes overloaded the machine. */
  readonly isDisturbed: boolean;
}

/**
 * Runs a measurement and records the one-minute load average before and after it, which reveals other work on the
 * machine.
 */
export async function watchLoad<T>(
  measure: () => Promise<T>,
): Promise<{ result: T; load: MachineLoad }> {
  const before = await loadAverage();
  const result = await measure();
  const after = await loadAverage();
  const isDisturbed = Math.max(before, after) > 2 * cpus().length;
  return { result, load: { words: `load average ${before} to ${after}`, isDisturbed } };
}

export async function loadAverage(): Promise<number> {
  return Number((await readFile('/proc/loadavg', 'utf8')).split(' ')[0]);
}

/**
 * Runs a measurement, and repeats it once if it missed its budget while the machine was overloaded. The second attempt
 * counts, and the note mentions the first.
 */
export async function measureWithRetry(measure: () => Promise<Measured>): Promise<Measured> {
  const first = await watchLoad(measure);
  if (first.result.ok || !first.load.isDisturbed) return withNote(first.result, first.load.words);
  const second = await watchLoad(measure);
  const was = `repeated because the first attempt measured ${first.result.ours.median} (p99 ${first.result.ours.p99 ?? '-'}) at ${first.load.words}`;
  return withNote(second.result, `${second.load.words}; ${was}`);
}

export function withNote(measured: Measured, more: string): Measured {
  return { ...measured, note: measured.note === undefined ? more : `${measured.note}; ${more}` };
}
