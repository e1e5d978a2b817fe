/**
 * Combines this host's ways to stop a workload before its lease expires: freezing its cgroup, a deadman process that
 * does so if the guard process fails, the packet filter, and the hardware watchdog. This host never acquires a lease
 * whose workload it could not stop, even if the daemon allows it.
 */
import { join } from 'node:path';
import { hex } from '../../crdt/ids.ts';
import { reasonOf } from '../base/errors.ts';
import type { GuardDesired, GuardNotice, GuardReply, GuardTimer } from '../lease/guard-api.ts';
import { guardRunFiles } from '../lease/guard-start.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Log, Random } from '../base/ports.ts';
import type { Clocks } from './clocks.ts';
import { Deadman } from './gates/deadman.ts';
import { GateHealth } from './gates/gate-health.ts';
import type { Gates } from './gates/gates.ts';
import { TrafficGate } from './gates/traffic.ts';
import { Watchdog } from './gates/watchdog.ts';
import { LeaseDirs } from './lease-dir.ts';
import { openUntil, type LeaseTable } from './lease-table.ts';
import type { Settings } from './settings.ts';
import { maskUnavailableFences } from './gates/host-fences.ts';
import type { GuardCore } from '../lease/core.ts';

export interface FencingParts {
  readonly settings: Settings;
  readonly log: Log;
  readonly clocks: Clocks;
  readonly random: Random;
  readonly bootId: string;
  /** The manager of the leases' cgroups, or a string that explains why this host cannot freeze cgroups. */
  readonly gates: Gates | string;
  readonly table: LeaseTable;
  /** Returns the time until which a lease's workload may run. See `WatchdogOptions`. */
  readonly openUntilMs: (name: LeaseName) => number;
}

export class Fencing {
  /** The manager of the leases' cgroups, or null if this host cannot freeze cgroups. */
  readonly gates: Gates | null;
  readonly dirs: LeaseDirs;
  readonly deadman: Deadman;
  readonly #parts: FencingParts;
  readonly #watchdog: Watchdog | null;
  readonly #gateHealth: GateHealth;
  #traffic: TrafficGate | null = null;
  #reportedTrafficFault: string | null = null;

  constructor(parts: FencingParts) {
    this.#parts = parts;
    const { settings, log, random, bootId, gates, openUntilMs } = parts;
    const { runDir, watchdogPath: path } = settings;
    this.gates = typeof gates === 'string' ? null : gates;
    this.dirs = new LeaseDirs(join(runDir, guardRunFiles.leases));
    this.deadman = new Deadman({
      path: join(runDir, 'deadman'),
      generation: hex(random.bytes(8)),
      tree: this.gates?.tree ?? null,
      log,
    });
    const markPath = join(runDir, 'watchdog');
    this.#watchdog = path === null ? null : new Watchdog({ path, markPath, log, openUntilMs });
    this.#gateHealth = new GateHealth({ gates, runDir, bootId, log });
  }

  /** The reason why exclusive workloads cannot be fenced on this host, or null if they can. */
  get fault(): string | null {
    return this.#gateHealth.fault;
  }

  /** The manager of the nftables rules, or null until some lease has container addresses to filter. */
  get traffic(): TrafficGate | null {
    return this.#traffic;
  }

  /** Returns the state of the hardware watchdog, or null if no lease needs it. */
  watchdogStatus(): GuardTimer | null {
    return this.#watchdog?.status() ?? null;
  }

  counters(): Record<string, number> {
    return {
      ...this.#gateHealth.times(),
      trafficFault: (this.#traffic?.fault ?? null) === null ? 0 : 1,
      watchdogPets: this.#watchdog?.pets ?? 0,
    };
  }

  /**
   * Creates each lease's cgroup and directory before the daemon creates containers that use them. `core` is null until
   * the lease state machine has started.
   */
  prepare(desired: GuardDesired, core: GuardCore | null): void {
    const { table } = this.#parts;
    for (const { gate } of table.all()) if (gate !== null) this.prepareGate(gate);
    this.#watchdog?.setLeases(desired.leases);
    if (core !== null) this.filterTraffic(desired, core);
  }

  /**
   * Updates the container addresses to filter. Also passes on the current lease deadlines, so that a restarted guard
   * process does not block the traffic of leases that are still valid.
   */
  filterTraffic({ cluster8, self }: GuardDesired, core: GuardCore): void {
    const { settings, table, clocks, log } = this.#parts;
    if (!settings.hasTraffic) return;
    const filtered = table.all().filter(({ traffic }) => traffic.length > 0);
    const wanted = new Map(filtered.map(({ name, traffic }) => [name, traffic]));
    const nowMs = (): number => clocks.now().authorityMs;
    if (wanted.size > 0)
      this.#traffic ??= new TrafficGate({ cluster8, host4: self.slice(0, 4), log, nowMs });
    const now = clocks.now();
    this.#traffic?.setLeases(wanted, openUntil(core.status(now, 0).leases, now.authorityMs));
  }

  /**
   * Returns an event if the packet filter rules have started failing or have recovered, or null. A failure is only a
   * warning, because freezing the workload is what guarantees exclusivity.
   */
  trafficEvent(): GuardNotice | null {
    const fault = this.#traffic?.fault ?? null;
    if (fault === this.#reportedTrafficFault) return null;
    this.#reportedTrafficFault = fault;
    return {
      kind: 'event',
      event: 'lease.traffic-gate',
      severity: fault === null ? 'info' : 'warn',
      name: null,
      text:
        fault === null
          ? 'the packet filter rules for exclusive services are working again'
          : `the packet filter cannot block the traffic of exclusive services, so they are only frozen, not cut off from the network, when their lease expires: ${fault}`,
    };
  }

  prepareGate(gate: string): void {
    try {
      this.gates?.ensure(gate);
      this.dirs.ensure(gate);
    } catch (error) {
      this.#parts.log.error('guard.gate-not-made', { gate, error: reasonOf(error) });
    }
  }

  /**
   * Returns the desired state, modified so that this host does not acquire leases whose workloads it could not stop in
   * time.
   */
  mask(desired: GuardDesired): GuardDesired {
    const { sysrqPath } = this.#parts.settings;
    return maskUnavailableFences(this.#gateHealth.mask(desired), this.#watchdog, sysrqPath);
  }

  /**
   * Tests that this host can freeze a cgroup, unless the test has already passed since boot. Must finish before any
   * exclusive workload is allowed to run.
   */
  ensureTested(desired: GuardDesired): Promise<void> {
    return this.#gateHealth.ensure(desired);
  }

  /** Tests now, at a client's request, that this host can freeze, thaw and kill processes in a cgroup. */
  async test(desired: GuardDesired | null): Promise<GuardReply> {
    await this.#gateHealth.run(desired);
    const reason = this.#gateHealth.fault;
    const host = desired?.self ?? '';
    return reason === null
      ? { isOk: true }
      : { isOk: false, code: 'GATE_FAULT', details: { host, reason } };
  }

  /**
   * Retries the cgroup freezer test and opening the hardware watchdog if they failed. Call this periodically. Returns
   * true if either result changed, which may change the leases that this host can acquire.
   */
  async again(desired: GuardDesired | null): Promise<boolean> {
    const hasWatchdogChanged = this.#watchdog?.again() === true;
    const { monoMs } = this.#parts.clocks.now();
    return (await this.#gateHealth.again(desired, monoMs)) || hasWatchdogChanged;
  }

  /** Feeds the hardware watchdog. This is cheap and should be called often. */
  pet(): void {
    this.#watchdog?.pet(this.#parts.clocks.now().authorityMs);
  }

  /** Returns a warning if the watchdog will reset the host after this guard exits, or null otherwise. */
  warningAtEnd(): GuardNotice | null {
    const remainsMs = this.#watchdog?.remainsMs ?? null;
    if (remainsMs === null) return null;
    const text = `the hardware watchdog on this host cannot be disarmed: it will reset the host unless the guard process restarts within ${remainsMs / 1_000} s`;
    return { kind: 'event', event: 'guard.reset-ahead', severity: 'warn', name: null, text };
  }

  /**
   * Stops the mechanisms that enforce lease deadlines. Every workload must already be frozen, unless it may keep
   * running without the guard process.
   */
  close(): void {
    this.deadman.close();
    this.#watchdog?.close();
    this.#traffic?.close();
  }
}
