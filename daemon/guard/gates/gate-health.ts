/**
 * Tracks whether this host can freeze cgroups, as exclusive services require. The self-test runs once per boot, on
 * request, and again after a failure, since the host may just have been overloaded. A restarted guard process reuses a
 * successful result from the same boot, because it must resume renewing its leases before they expire.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GuardDesired } from '../../lease/guard-api.ts';
import type { Log } from '../../base/ports.ts';
import { reasonOf } from '../../base/errors.ts';
import { testGate, type GateTest } from './gate-test.ts';
import type { Gates } from './gates.ts';

interface SavedResult {
  readonly bootId: string;
  readonly result: GateTest;
}

/** The delay before a failed self-test is retried. It doubles with each failure. */
const retryFirstMs = 15_000;
const retryMaxMs = 600_000;

interface GateHealthOptions {
  readonly gates: Gates | string;
  readonly runDir: string;
  readonly bootId: string;
  readonly log: Log;
}

export class GateHealth {
  readonly #options: GateHealthOptions;
  readonly #path: string;
  #result: GateTest | null = null;
  #running: Promise<void> | null = null;
  #failures = 0;
  /**
   * The monotonic time at which the latest self-test was seen to have failed, from which the retry delay is counted.
   * Null until a failure is seen.
   */
  #failedMs: number | null = null;

  constructor(options: GateHealthOptions) {
    this.#options = options;
    this.#path = join(options.runDir, 'gate-test.json');
  }

  /** The reason why exclusive workloads cannot be fenced on this host, or null if they can. */
  get fault(): string | null {
    if (typeof this.#options.gates === 'string') return this.#options.gates;
    return this.#result === null
      ? 'the guard process has not yet tested whether it can freeze cgroups'
      : this.#result.fault;
  }

  times(): Record<string, number> {
    const { freezeMs, thawMs, killMs } = this.#result ?? {};
    return { gateFreezeMs: freezeMs ?? 0, gateThawMs: thawMs ?? 0, gateKillMs: killMs ?? 0 };
  }

  /** Runs the self-test unless it has already passed since boot. */
  async ensure(desired: GuardDesired): Promise<void> {
    this.#result ??= this.#read();
    if (this.#result === null) await this.run(desired);
  }

  /** Runs the self-test. Concurrent calls share one run. */
  run(desired: GuardDesired | null): Promise<void> {
    this.#running ??= this.#try(desired).finally(() => (this.#running = null));
    return this.#running;
  }

  /**
   * Retries a failed self-test once its backoff has passed, and should be called periodically. Returns true if the
   * result changed.
   */
  async again(desired: GuardDesired | null, monoMs: number): Promise<boolean> {
    const before = this.#result?.fault ?? null;
    if (before === null || this.#running !== null) return false;
    this.#failedMs ??= monoMs;
    const pauseMs = Math.min(retryMaxMs, retryFirstMs * 2 ** Math.max(0, this.#failures - 1));
    if (monoMs < this.#failedMs + pauseMs) return false;
    await this.run(desired);
    return this.fault !== before;
  }

  /** Keeps this host from acquiring leases whose workloads it could not freeze, even if the daemon allows it. */
  mask(desired: GuardDesired): GuardDesired {
    const { fault } = this;
    if (fault === null) return desired;
    const why = `exclusive workloads cannot be fenced on this host: ${fault}`;
    const leases = desired.leases.map((lease) =>
      lease.gate === null ? lease : { ...lease, mayAcquire: false, isPreparing: false, why },
    );
    return { ...desired, leases };
  }

  async #try(desired: GuardDesired | null): Promise<void> {
    const { gates, runDir, log } = this.#options;
    if (typeof gates === 'string') return;
    const cluster8 = desired?.cluster8 ?? '00000000';
    const host6 = desired?.self.slice(0, 6) ?? '000000';
    const gate = `trellis-x-${cluster8}-test${process.pid}-${host6}`;
    this.#result = await testGate(gates, gate, runDir);
    this.#failures = this.#result.fault === null ? 0 : Math.min(this.#failures + 1, 16);
    this.#failedMs = null;
    log[this.#result.fault === null ? 'info' : 'error']('guard.gate-tried', {
      ...this.#result,
      version: gates.tree.version,
    });
    this.#write(this.#result);
  }

  #read(): GateTest | null {
    try {
      const { bootId, result } = JSON.parse(readFileSync(this.#path, 'utf8')) as SavedResult;
      return bootId === this.#options.bootId && result.fault === null ? result : null;
    } catch {
      // The file is missing or incomplete, so the self-test runs again.
      return null;
    }
  }

  #write(result: GateTest): void {
    try {
      const kept: SavedResult = { bootId: this.#options.bootId, result };
      writeFileSync(`${this.#path}.tmp`, JSON.stringify(kept));
      renameSync(`${this.#path}.tmp`, this.#path);
    } catch (error) {
      this.#options.log.warn('guard.gate-result-not-kept', { error: reasonOf(error) });
    }
  }
}
