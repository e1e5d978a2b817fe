/**
 * How each container's program ended last. From the engine's events, because a program that is started again at once has no
 * exit code any more when it is looked at; what ended while nobody listened, from what the engine still remembers.
 */
import type { InstanceEnd } from '../../crdt/facts/instances-fact.ts';
import type { InstanceRun } from '../api.ts';
import { endOf, maySayWhy } from './ends.ts';
import type { EngineEvent } from './engine.ts';
import { Limiter } from './files.ts';
import type { OwnEnds } from './own-ends.ts';

const readsMax = 2;
/** An event and the engine's own record of the same end differ by less. */
const sameEndMs = 2_000;
/** A program that outlived the killing of a part of it for longer did not end of that. */
const memoryCountsMs = 10_000;
/** Exit code of what SIGKILL has ended. */
const killed = 137;
/** Of what an engine finds ended when it starts itself, as after a power cut. A program may end so as well. */
const lost = 255;
/** Runs of a container whose length is told. */
const runsMax = 3;

export class LastEnds {
  readonly #ends = new Map<string, InstanceEnd>();
  readonly #counts = new Map<string, number>();
  /** When the run that goes on now has begun, where that was seen. */
  readonly #startedMs = new Map<string, number>();
  /** How long the last runs were, newest last. */
  readonly #runsMs = new Map<string, readonly number[]>();
  /** When the kernel has last killed something for memory in a container. */
  readonly #withoutMemoryMs = new Map<string, number>();
  readonly #reads = new Limiter(readsMax);
  readonly #lastWords: (id: string) => Promise<string>;
  readonly #wallMs: () => number;
  readonly #onChange: () => void;
  readonly #own: OwnEnds;

  /** `lastWords`: the last lines that a container has written; may reject. */
  constructor(options: {
    lastWords: (id: string) => Promise<string>;
    wallMs: () => number;
    onChange: () => void;
    own: OwnEnds;
  }) {
    this.#lastWords = options.lastWords;
    this.#wallMs = options.wallMs;
    this.#onChange = options.onChange;
    this.#own = options.own;
  }

  /** See `OwnEnds.forget`. */
  leave(): Promise<void> {
    return this.#own.forget();
  }

  of(id: string): InstanceEnd | null {
    const end = this.#ends.get(id);
    const runsMs = this.#runsMs.get(id);
    return end === undefined ? null : runsMs === undefined ? end : { ...end, runsMs };
  }

  /** How a program has ended just now. */
  howOf(id: string, exitCode: number | null): Pick<InstanceRun, 'text' | 'isOwn'> {
    if (this.#own.isExpected(id)) return { text: 'stopped by Trellis', isOwn: true };
    const how = { atMs: 0, exitCode, isOutOfMemory: false, said: '' };
    return { text: (this.of(id) ?? endOf(how)).text };
  }

  /** Of ends that were seen to happen. */
  count(id: string): number {
    return this.#counts.get(id) ?? 0;
  }

  onEvent(
    { id, action, labels }: EngineEvent,
    now: {
      isBusy: boolean;
      isGateClosed: boolean;
      memoryBytes: number | undefined;
      /** Of the run that this daemon has found, and not seen to begin. Absent: not known. */
      startedMs?: number | undefined;
    },
  ): void {
    const atMs = this.#wallMs();
    if (action === 'oom') this.#withoutMemoryMs.set(id, atMs);
    if (action === 'start') {
      this.#own.started(id);
      this.#startedMs.set(id, atMs);
    }
    if (action !== 'die') return;
    const isOutOfMemory = atMs - (this.#withoutMemoryMs.get(id) ?? 0) < memoryCountsMs;
    if (now.isGateClosed || this.#own.isExpected(id)) return this.#excuse(id);
    this.forget(id);
    // A start that the engine refuses ends as well, and is told of by its refusal; a program that ended is seen.
    if (now.isBusy) return;
    this.#counts.set(id, this.count(id) + 1);
    const startedMs = this.#startedMs.get(id) ?? now.startedMs ?? 0;
    const ranMs = Math.max(0, Math.round(atMs - startedMs));
    if (startedMs > 0)
      this.#runsMs.set(id, [...(this.#runsMs.get(id) ?? []), ranMs].slice(-runsMax));
    const code = Number(labels['exitCode']);
    const exitCode = Number.isInteger(code) ? code : null;
    const { memoryBytes } = now;
    this.#take(id, endOf({ atMs, exitCode, isOutOfMemory, memoryBytes, said: '' }));
  }

  /** Trellis is about to end it: that will be no failure. False: that was known. */
  willEnd(id: string): boolean {
    if (this.#own.isExpected(id)) return false;
    this.#own.add(id);
    return true;
  }

  /** From `willEnd` until its next start. */
  isEndedByUs(id: string): boolean {
    return this.#own.isExpected(id);
  }

  /** Takes `willEnd` back: the container had ended by itself before. */
  hadEnded(id: string): void {
    this.#own.remove(id);
  }

  #excuse(id: string): void {
    this.forget(id);
    this.#runsMs.delete(id);
    this.#own.add(id);
  }

  /**
   * Killed by whoever guards its lease, since that is not held here any more. The event of such an end may come before the word
   * that the gate is closed, and to a daemon that starts nobody tells of either.
   */
  gateIsClosed(id: string, found: InstanceEnd | null = null): void {
    const known = this.of(id);
    const isOutOfMemory = [known?.why, found?.why].includes('memory');
    const isKilled = (found ?? known)?.exitCode === killed && !isOutOfMemory;
    if (isKilled || (known === null && found?.exitCode === lost)) this.#excuse(id);
  }

  /** Notes what the engine says of a container that does not run. */
  saw(id: string, end: InstanceEnd): void {
    if (this.#own.has(id, end.atMs)) return;
    const known = this.#ends.get(id);
    const isKnown =
      known !== undefined && known.exitCode === end.exitCode && end.atMs < known.atMs + sameEndMs;
    if (!isKnown) this.#take(id, end);
  }

  forget(id: string): void {
    this.#ends.delete(id);
    this.#withoutMemoryMs.delete(id);
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of [...this.#ends.keys(), ...this.#withoutMemoryMs.keys()])
      if (!ids.has(id)) this.forget(id);
    this.#own.keepOnly(ids);
    for (const known of [this.#counts, this.#startedMs, this.#runsMs])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id);
  }

  #take(id: string, end: InstanceEnd): void {
    this.#ends.set(id, end);
    this.#onChange();
    if (end.why === undefined && maySayWhy(end.exitCode)) void this.#explain(id, end);
  }

  /** An exit code of 127, say, may mean that there is no such program: the output tells. Never rejects. */
  async #explain(id: string, end: InstanceEnd): Promise<void> {
    const said = await this.#reads.run(() => this.#lastWords(id)).catch(() => '');
    if (this.#ends.get(id) !== end) return;
    const explained = endOf({ ...end, isOutOfMemory: false, said });
    if (explained.text === end.text) return;
    this.#ends.set(id, explained);
    this.#onChange();
  }
}
