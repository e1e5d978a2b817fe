/**
 * Records how each container's process last exited. The source is the engine's event stream, because a process that
 * restarts immediately has no exit code by the time it is inspected. Exits that happened while the daemon was not
 * listening come from inspection.
 */
import type { InstanceExit } from '../../../crdt/facts/instances-fact.ts';
import type { InstanceRun } from '../../container-runtime.ts';
import { describeExit, killed, mayBeStartFailure, memoryCountsMs } from './exit-reasons.ts';
import type { EngineEvent } from '../engine/engine.ts';
import type { IntendedStops } from '../containers/intended-stops.ts';
import { Limiter } from '../queues.ts';

const readsMax = 2;
/** An event and the engine's record describe the same exit if their times differ by less than this. */
const sameEndMs = 2_000;
/**
 * The exit code that the engine assigns to containers that it finds dead on startup, as after a power failure. A
 * process can also exit with this code itself.
 */
const lost = 255;
/** SIGINT, SIGQUIT, SIGKILL and SIGTERM. Others, such as SIGHUP, usually reload the configuration. */
const endingSignals = new Set(['2', '3', '9', '15']);
/** The number of recent run durations reported per container. */
const runsMax = 3;

interface LastExitsOptions {
  /** Returns the last lines of a container's output, and may reject. */
  readonly lastOutput: (id: string) => Promise<string>;
  readonly wallMs: () => number;
  readonly onChange: () => void;
  readonly own: IntendedStops;
}

export class LastExits {
  readonly #ends = new Map<string, InstanceExit>();
  readonly #counts = new Map<string, number>();
  /** The start time of each container's current run, if it was observed. */
  readonly #startedMs = new Map<string, number>();
  /** The durations of each container's recent runs, newest last. */
  readonly #runsMs = new Map<string, readonly number[]>();
  readonly #oomKillMs = new Map<string, number>();
  readonly #unwatched = new Set<string>();
  readonly #reads = new Limiter(readsMax);
  readonly #options: LastExitsOptions;
  readonly intended: IntendedStops;

  constructor(options: LastExitsOptions) {
    this.#options = options;
    this.intended = options.own;
  }

  of(id: string): InstanceExit | null {
    const end = this.#ends.get(id);
    const runsMs = this.#runsMs.get(id);
    return end === undefined ? null : runsMs === undefined ? end : { ...end, runsMs };
  }

  /** Describes an exit that has just happened. */
  howOf(id: string, exitCode: number | null): Pick<InstanceRun, 'text' | 'isOwn'> {
    if (this.intended.isExpected(id)) return { text: 'stopped by Trellis', isOwn: true };
    const how = { atMs: 0, exitCode, isOutOfMemory: false, said: '' };
    return { text: (this.of(id) ?? describeExit(how)).text };
  }

  /** Whether the last exit was only found later, without the lease. A shutdown of the host leaves such exits. */
  isUnwatched(id: string): boolean {
    return this.#unwatched.has(id);
  }

  count(id: string): number {
    return this.#counts.get(id) ?? 0;
  }

  onEvent(
    { id, action, labels }: EngineEvent,
    now: {
      isBusy: boolean;
      isGateClosed: boolean;
      memoryBytes: number | undefined;
      /** The start time of a run that began before this daemon was watching, if known. */
      startedMs?: number | undefined;
    },
  ): void {
    const atMs = this.#options.wallMs();
    if (action === 'oom') this.#oomKillMs.set(id, atMs);
    // After `docker kill` or `docker stop`, the signal explains the exit.
    if (action === 'kill' && endingSignals.has(labels['signal'] ?? '')) this.#oomKillMs.delete(id);
    if (action === 'start') {
      this.intended.started(id);
      this.#startedMs.set(id, atMs);
    }
    if (action !== 'die') return;
    const isOutOfMemory =
      labels['exitCode'] !== '0' && atMs - (this.#oomKillMs.get(id) ?? 0) < memoryCountsMs;
    if (now.isGateClosed || this.intended.isExpected(id)) return this.#markIntended(id);
    const previous = this.#ends.get(id);
    this.forget(id);
    // Ignore the `die` event while Trellis is working on the container. Docker also emits it for a rejected start,
    // which is reported as an error already. A real exit is still found by inspection.
    if (now.isBusy) return;
    this.#counts.set(id, this.count(id) + 1);
    const startedMs = this.#startedMs.get(id) ?? now.startedMs ?? 0;
    const ranMs = Math.max(0, Math.round(atMs - startedMs));
    if (startedMs > 0)
      this.#runsMs.set(id, [...(this.#runsMs.get(id) ?? []), ranMs].slice(-runsMax));
    const code = Number(labels['exitCode']);
    const exitCode = Number.isInteger(code) ? code : null;
    const { memoryBytes } = now;
    const end = describeExit({ atMs, exitCode, isOutOfMemory, memoryBytes, said: '' });
    this.#take(id, end, previous);
  }

  #markIntended(id: string): void {
    this.forget(id);
    this.#runsMs.delete(id);
    this.intended.add(id);
  }

  /**
   * Call this when a container's lease is not held. If the container was killed, records its exit as intended, because
   * the guard process kills containers when their lease is lost. This covers an exit event that arrives before the loss
   * of the lease is reported, and exits while the daemon was down.
   */
  gateIsClosed(id: string, found: InstanceExit | null = null): void {
    const known = this.of(id);
    const isOutOfMemory = known?.why === 'memory' || found?.why === 'memory';
    const isKilled = (found ?? known)?.exitCode === killed && !isOutOfMemory;
    if (isKilled || (known === null && found?.exitCode === lost)) this.#markIntended(id);
    else if (known === null && found !== null && !this.intended.isExpected(id))
      this.#unwatched.add(id);
  }

  /** Records the exit that the engine reports for a stopped container. */
  saw(id: string, end: InstanceExit): void {
    if (this.intended.has(id, end.atMs)) return;
    const known = this.#ends.get(id);
    const isKnown =
      known !== undefined && known.exitCode === end.exitCode && end.atMs < known.atMs + sameEndMs;
    if (!isKnown) this.#take(id, end, known);
  }

  forget(id: string): void {
    this.#ends.delete(id);
    this.#oomKillMs.delete(id);
    this.#unwatched.delete(id);
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of [...this.#ends.keys(), ...this.#oomKillMs.keys(), ...this.#unwatched])
      if (!ids.has(id)) this.forget(id);
    this.intended.keepOnly(ids);
    for (const known of [this.#counts, this.#startedMs, this.#runsMs])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id);
  }

  #take(id: string, end: InstanceExit, previous: InstanceExit | undefined): void {
    const needsOutput = end.why === undefined && mayBeStartFailure(end.exitCode);
    // In a crash loop, keep the known cause until the new output has been read.
    const isRepeated =
      needsOutput && previous?.exitCode === end.exitCode && previous.why !== 'memory';
    const shown = isRepeated ? { ...previous, atMs: end.atMs } : end;
    this.#ends.set(id, shown);
    this.#options.onChange();
    if (needsOutput) void this.#explain(id, shown);
  }

  /**
   * Refines an exit description from the container's output, for example to show that exit code 127 means a missing
   * executable. Never rejects.
   */
  async #explain(id: string, end: InstanceExit): Promise<void> {
    const said = await this.#reads.run(() => this.#options.lastOutput(id)).catch(() => '');
    if (this.#ends.get(id) !== end) return;
    const explained = describeExit({ ...end, isOutOfMemory: false, said });
    if (explained.text === end.text) return;
    this.#ends.set(id, explained);
    this.#options.onChange();
  }
}
