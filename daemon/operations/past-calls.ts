/**
 * Records the nonces of remote calls that ran on this host, so that no call can be replayed while its timestamp is
 * still accepted, even after a daemon restart. Each nonce is one line in a file, and a power failure may lose the most
 * recent ones.
 */
import { appendFileSync } from 'node:fs';
import { reasonOf } from '../base/errors.ts';
import type { Clock, Log } from '../base/ports.ts';
import { privateFileMode, writeFileDurablySync, readIfExists } from '../store/durable.ts';

export interface PastCallsOptions {
  /** The file that stores the nonces, or null to keep them only in memory. */
  readonly file: string | null;
  /** How long to remember a call's nonce: as long as the call's timestamp would still be accepted. */
  readonly keepMs: number;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly log: Pick<Log, 'warn'>;
}

/** The file is compacted when it has at least this many lines and at least twice as many as are still needed. */
const linesMin = 10_000;

export class PastCalls {
  readonly #options: PastCallsOptions;
  /** The monotonic expiry time of each nonce, in order of arrival. */
  readonly #until = new Map<string, number>();
  #lines = 0;
  /** If the file is damaged, any call that was signed before this time may have run already. */
  readonly unknownBeforeWallMs: number = -Infinity;

  constructor(options: PastCallsOptions) {
    this.#options = options;
    try {
      if (options.file !== null) this.#read(options.file);
    } catch (error) {
      options.log.warn('remote.calls-not-read', { reason: reasonOf(error) });
      this.unknownBeforeWallMs = options.clock.wallMs();
    }
  }

  get size(): number {
    return this.#until.size;
  }

  has(nonce: string): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [known, untilMs] of this.#until) {
      if (untilMs > nowMs) break;
      this.#until.delete(known);
    }
    return this.#until.has(nonce);
  }

  add(nonce: string): void {
    const { clock, keepMs, file, log } = this.#options;
    this.#until.set(nonce, clock.monotonicMs() + keepMs);
    if (file === null) return;
    try {
      if (this.#lines >= Math.max(linesMin, 2 * this.#until.size)) this.#rewrite(file);
      else appendFileSync(file, this.#line(nonce, keepMs), { mode: privateFileMode });
      this.#lines++;
    } catch (error) {
      // Run the call even if its nonce cannot be saved. The disk may be full, and the call may be the command that
      // frees up space.
      log.warn('remote.call-not-kept', { reason: reasonOf(error) });
    }
  }

  #read(file: string): void {
    const { clock, keepMs } = this.#options;
    const nowMs = clock.monotonicMs();
    let hasGap = false;
    for (const line of readIfExists(file)?.toString().replace(/^\n/, '').split('\n') ?? []) {
      const [, nonce = '', untilWallMs = 0] = /^([0-9a-f]+) (\d+)$/.exec(line) ?? [];
      this.#lines++;
      // Cap the remaining time at `keepMs`, in case the wall clock was set back.
      const leftMs = Math.min(keepMs, Number(untilWallMs) - clock.wallMs());
      if (leftMs > 0) this.#until.set(nonce, nowMs + leftMs);
      // A truncated time is at most a tenth of the real one. Once an intact line expires, so has any gap before it.
      else hasGap = Number(untilWallMs) < clock.wallMs() / 2;
    }
    if (hasGap) throw new Error(`${file} is truncated or corrupt`);
  }

  #rewrite(file: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    const lines = [...this.#until].map(([nonce, untilMs]) => this.#line(nonce, untilMs - nowMs));
    writeFileDurablySync(file, Buffer.from(lines.join('')));
    this.#lines = lines.length;
  }

  /**
   * Each entry starts with a newline instead of ending with one, so that a line truncated by a power failure cannot
   * corrupt the next one.
   */
  #line(nonce: string, leftMs: number): string {
    return `\n${nonce} ${Math.ceil(this.#options.clock.wallMs() + leftMs)}`;
  }
}
