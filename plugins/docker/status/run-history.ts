/**
 * Keeps the run history of this host's instances: when each run started and exited, and the last log lines of recreated
 * containers, because the engine deletes a log with its container. Each instance has a small directory, which is
 * removed with the instance.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { timestampFromMs } from '../../../daemon/base/timestamps.ts';
import type { PluginContext } from '../../api.ts';
import type { OutputLine, InstanceRun } from '../../container-runtime.ts';
import type { EngineEvent } from '../engine/engine.ts';
import { reasonOf } from '../engine/errors.ts';
import { instancePattern } from '../network/hosts-files.ts';
import { mergeLines } from '../logs/instance-output.ts';
import { label } from '../labels.ts';
import type { LastExits } from './last-exits.ts';
import type { FoundRun } from '../containers/container-state.ts';
import { replaceFile } from '../../../daemon/system/atomic-file.ts';
import { KeyedQueue } from '../queues.ts';
import { namesIn } from '../state-files.ts';
import { z } from 'zod';
import { defineState, readState } from '../../../daemon/system/state.ts';
import { listOf } from '../../../crdt/shapes.ts';

/** The limit on saved log lines across all previous containers of an instance. The newest lines are kept. */
export const keptLinesMax = 1_000;
export const keptBytesMax = 256 << 10;
/** The timeout for saving a container's log, which delays its recreation. */
const keepMsMax = 3_000;

export interface RunHistoryOptions {
  /** A directory used only for this history. */
  readonly dir: string;
  readonly context: Pick<PluginContext, 'clock' | 'log' | 'timers'>;
  /** Describes how a container's process has just exited. */
  readonly howOf: LastExits['howOf'];
  /** Reads a container's most recent log lines, oldest first. */
  readonly read: (
    containerId: string,
    options: { tail: number; signal: AbortSignal },
  ) => AsyncIterable<OutputLine>;
}

const entries = <T>() =>
  listOf(z.custom<T>((one) => typeof (one as OutputLine | null)?.text === 'string'));

/** Each file has one of the lists. They are written without fsync, so a power failure may lose them. */
const historyState = defineState({
  name: 'runs.json',
  shape: z.object({ v: z.literal(1), runs: entries<InstanceRun>(), lines: entries<OutputLine>() }),
  empty: { v: 1, runs: [], lines: [] },
  ifDamaged: 'recompute',
});

export class RunHistory {
  readonly #options: RunHistoryOptions;
  readonly #runs = new Map<string, Runs>();
  /** Keyed by path. */
  readonly #writes = new KeyedQueue();
  #isForgotten = false;

  constructor(options: RunHistoryOptions) {
    this.#options = options;
  }

  /** Returns an instance's runs, oldest first. */
  runs(instance: string): Runs {
    // Validate the name, because it comes from a label that may have been copied to an unmanaged container.
    if (!instancePattern.test(instance)) return [];
    const known = this.#runs.get(instance);
    if (known !== undefined) return known;
    const read = readState(historyState, { stateDir: join(this.#options.dir, instance) }).runs;
    this.#runs.set(instance, read);
    return read;
  }

  /** Returns the saved log lines of an instance's previous containers, oldest first. */
  lines(instance: string): readonly OutputLine[] {
    const stateDir = join(this.#options.dir, instance);
    return readState({ ...historyState, name: 'lines.json' }, { stateDir }).lines;
  }

  onEvent({ id, action, labels, at }: EngineEvent): void {
    const instance = labels[label.instance] ?? '';
    const timestamp = at ?? timestampFromMs(this.#options.context.clock.wallMs());
    if (action === 'start') this.#take(instance, withStart(this.runs(instance), timestamp));
    if (action !== 'die') return;
    const code = Number(labels['exitCode']);
    const end = this.#endOf(id, timestamp, Number.isInteger(code) ? code : null);
    this.#take(instance, withEnd(this.runs(instance), end));
  }

  /** Merges the engine's own record of a container's last run into the history. */
  found(id: string, instance: string, { startedAt, endedAt, exitCode }: FoundRun): void {
    const end = endedAt === null ? null : this.#endOf(id, endedAt, exitCode);
    this.#take(instance, withFound(this.runs(instance), { startedAt, end }));
  }

  #endOf(id: string, at: string, exitCode: number | null): RunEnd {
    return { at, exitCode, ...this.#options.howOf(id, exitCode) };
  }

  /**
   * Marks the instance's previous run as ended when a new container, started at `startedAt`, takes over its traffic.
   * The old container may still be draining.
   */
  replaced(instance: string, startedAt: string): void {
    const at = timestampFromMs(Date.parse(startedAt) - 1);
    const end = { at, exitCode: null, text: 'replaced by Trellis', isOwn: true } as const;
    this.#take(instance, withEnd(this.runs(instance), end));
  }

  /**
   * Saves a container's log before it is recreated. Never rejects, because the new container matters more than the old
   * log.
   */
  async keep(instance: string, containerId: string): Promise<void> {
    const { read, context } = this.#options;
    const signal = context.timers.timeout(keepMsMax);
    const output: OutputLine[] = [];
    try {
      for await (const line of read(containerId, { tail: keptLinesMax, signal })) output.push(line);
      await this.#write(instance, 'lines', newest(mergeLines(this.lines(instance), output)));
    } catch (error) {
      context.log.warn('docker.output-not-kept', { instance, reason: reasonOf(error) });
    }
  }

  /** Deletes the history of instances for which `isNeeded`, called right before each removal, returns false. */
  async keepOnly(isNeeded: (instance: string) => boolean): Promise<void> {
    const names = await namesIn(this.#options.dir);
    for (const name of new Set([...names, ...this.#runs.keys()])) {
      if (isNeeded(name)) continue;
      this.#runs.delete(name);
      rmSync(join(this.#options.dir, name), { recursive: true, force: true });
    }
  }

  /** Stops all further writes. Called when the host leaves the cluster. */
  async forget(): Promise<void> {
    this.#isForgotten = true;
    await this.written();
  }

  /** Resolves when all queued writes have finished or failed. */
  async written(): Promise<void> {
    await this.#writes.settled();
  }

  #take(instance: string, runs: Runs): void {
    if (!instancePattern.test(instance) || runs === this.runs(instance)) return;
    this.#runs.set(instance, runs);
    const { log } = this.#options.context;
    void this.#write(instance, 'runs', runs).catch((error: unknown) =>
      log.warn('docker.runs-not-kept', { instance, reason: reasonOf(error) }),
    );
  }

  /** Writes a history file. Writes to the same file run in order, so the newest wins. */
  async #write(instance: string, what: 'runs' | 'lines', list: readonly object[]): Promise<void> {
    const path = join(this.#options.dir, instance, `${what}.json`);
    await this.#writes.run(path, async () => {
      if (!this.#isForgotten) await replaceFile(path, JSON.stringify({ v: 1, [what]: list }));
    });
  }
}

function newest(lines: readonly OutputLine[]): readonly OutputLine[] {
  let bytes = 0;
  const first = lines.findLastIndex((line) => {
    bytes += Buffer.byteLength(line.text);
    return bytes > keptBytesMax;
  });
  return lines.slice(Math.max(first + 1, lines.length - keptLinesMax));
}

// An instance's list of runs, oldest first, is built from engine events and from the engine's own record of what
// happened while the daemon was not listening. Both may report the same start or exit, in either order.

export type Runs = readonly InstanceRun[];

const runsMax = 20;
/** An event and the engine's record describe the same occurrence if their times differ by less than this. */
const sameMs = 2_000;
const unseen = { exitCode: null, text: 'exited for an unknown reason' } as const;

export interface RunEnd extends Pick<InstanceRun, 'exitCode' | 'text' | 'isOwn'> {
  readonly at: string;
}

export function withStart(runs: Runs, at: string): Runs {
  const last = runs.at(-1);
  if (last !== undefined && at <= (last.endedAt ?? last.startedAt ?? '')) return runs;
  if (last === undefined || last.endedAt !== null) return begin(runs, at);
  if (isSame(last.startedAt, at)) return runs;
  return begin(withEnd(runs, { at, ...unseen }), at);
}

export function withEnd(runs: Runs, { at, ...end }: RunEnd): Runs {
  const last = runs.at(-1);
  const isOfLast = last !== undefined && (last.endedAt === null || isSame(last.endedAt, at));
  if (isOfLast) return [...runs.slice(0, -1), { ...last, ...end, endedAt: at }];
  return [...runs, { startedAt: null, endedAt: at, ...end }].slice(-runsMax);
}

/** Merges the engine's record of a container: its last start and its last exit, which may be earlier than that start. */
export function withFound(
  runs: Runs,
  found: { readonly startedAt: string; readonly end: RunEnd | null },
): Runs {
  const { startedAt, end } = found;
  const last = runs.at(-1);
  const knownUntil = last?.endedAt ?? last?.startedAt ?? '';
  const isKnown = end === null || end.at <= knownUntil || isSame(last?.endedAt ?? null, end.at);
  if (isKnown) return end !== null && end.at > startedAt ? runs : withStart(runs, startedAt);
  if (end.at > startedAt) return withEnd(withStart(runs, startedAt), end);
  return withStart(withEnd(runs, { at: end.at, ...unseen }), startedAt);
}

function begin(runs: Runs, startedAt: string): Runs {
  return [...runs, { startedAt, endedAt: null, exitCode: null, text: '' }].slice(-runsMax);
}

function isSame(a: string | null, b: string): boolean {
  return a !== null && Math.abs(Date.parse(a) - Date.parse(b)) < sameMs;
}
