/**
 * The guard's clocks, which are read once per event.
 *
 * CLOCK_MONOTONIC comes from `process.hrtime`. CLOCK_BOOTTIME comes from /proc/uptime, in 10 ms steps, through a
 * descriptor that stays open to avoid path lookups. Lease holders use the larger of the two, so time spent suspended
 * counts against their leases. The wall clock is only monitored for jumps.
 */
import { openSync, readFileSync, readSync } from 'node:fs';
import { bootIdFile } from '../../crdt/facts/boot-id.ts';
import type { Instant } from '../lease/model.ts';

/** If two clocks drift apart by more than this between checks, it counts as a clock jump. */
export const jumpMs = 500;

const uptimeFile = '/proc/uptime';

/** The kernel's clocks. Tests substitute their own. */
export interface RawClocks {
  monoMs(): number;
  bootMs(): number;
  wallMs(): number;
}

export type ClockJump = 'suspend' | 'wall';

export class Clocks {
  readonly #raw: RawClocks;
  #lastAuthorityMs = 0;
  #lastMonoMs = 0;
  #bootAheadMs: number;
  #wallAheadMs: number;

  constructor(raw: RawClocks = kernelClocks()) {
    this.#raw = raw;
    const monoMs = raw.monoMs();
    this.#bootAheadMs = raw.bootMs() - monoMs;
    this.#wallAheadMs = raw.wallMs() - monoMs;
  }

  /** Reads both clocks. Neither ever goes backward. */
  now(): Instant {
    const monoMs = Math.max(this.#lastMonoMs, this.#raw.monoMs());
    const authorityMs = Math.max(this.#lastAuthorityMs, monoMs, this.#raw.bootMs());
    this.#lastMonoMs = monoMs;
    this.#lastAuthorityMs = authorityMs;
    return { monoMs, authorityMs };
  }

  monoMs(): number {
    return this.#raw.monoMs();
  }

  /** CLOCK_BOOTTIME minus CLOCK_MONOTONIC, which grows with every suspend since boot. */
  get bootAheadMs(): number {
    return this.#bootAheadMs;
  }

  /**
   * Detects a clock jump since the last call. `suspend` means that the boot clock advanced more than the monotonic
   * clock, so the host was suspended. `wall` means that the wall clock was set, possibly after a hypervisor paused the
   * host.
   */
  jump(): ClockJump | null {
    const { boot, wall } = this.#gaps();
    this.#bootAheadMs += boot;
    // Update the baseline on every check, so that slow drift does not add up to a clock jump.
    this.#wallAheadMs += wall;
    if (Math.abs(boot) > jumpMs) return 'suspend';
    return Math.abs(wall) > jumpMs ? 'wall' : null;
  }

  /** Whether `jump` would report a clock jump now. Does not change any state. */
  hasJumped(): boolean {
    const { boot, wall } = this.#gaps();
    return Math.abs(boot) > jumpMs || Math.abs(wall) > jumpMs;
  }

  #gaps(): { boot: number; wall: number } {
    // Read the monotonic clock before and after the others, so that preemption between the reads is not mistaken for a
    // jump.
    const beforeMs = this.#raw.monoMs();
    const bootMs = this.#raw.bootMs();
    const wallMs = this.#raw.wallMs();
    const afterMs = this.#raw.monoMs();
    return {
      boot: gap(bootMs, beforeMs, afterMs, this.#bootAheadMs),
      wall: gap(wallMs, beforeMs, afterMs, this.#wallAheadMs),
    };
  }
}

/** Returns how far `clockMs` deviates from the value that it would have if it had advanced with the monotonic clock. */
function gap(clockMs: number, beforeMs: number, afterMs: number, aheadMs: number): number {
  const early = clockMs - beforeMs - aheadMs;
  const late = clockMs - afterMs - aheadMs;
  if (late > 0) return late;
  return early < 0 ? early : 0;
}

/** Reads the kernel's boot id. Tests can bind-mount another file over it or set TRELLIS_BOOT_ID_PATH. */
export function readBootId(env: Readonly<Record<string, string | undefined>>): string {
  return readFileSync(env['TRELLIS_BOOT_ID_PATH'] ?? bootIdFile, 'utf8').trim();
}

export function kernelClocks(): RawClocks {
  const fd = openSync(uptimeFile, 'r');
  const buffer = Buffer.alloc(64);
  return {
    monoMs: () => Number(process.hrtime.bigint() / 1_000n) / 1_000,
    bootMs: () => {
      const length = readSync(fd, buffer, 0, buffer.length, 0);
      return Number.parseFloat(buffer.toString('latin1', 0, length)) * 1_000;
    },
    wallMs: () => Date.now(),
  };
}
