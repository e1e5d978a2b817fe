/**
 * Simulates a host without its processes: two clocks, power, a disk for the guard process, one cgroup gate per lease,
 * the kernel's traffic gate and a slow container engine.
 *
 * "Real time" is the simulator's time. Both host clocks run at `rate` (1 ± ρ) relative to it. The `mono` clock stops
 * while the host is suspended, and the `authority` clock does not. After a suspend, `authority` has a resolution of 10
 * ms, like /proc/uptime.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { CoreStart, DurableRecord, LinkMark } from '../../../daemon/lease/core-api.ts';
import type { GuardDesired } from '../../../daemon/lease/guard-api.ts';
import type { Epoch, LeaseName } from '../../../daemon/lease/model.ts';
import { compareRefs } from '../../../daemon/lease/chain/voter-config.ts';

/** The number of records after which the guard's log is compacted. */
const historyMax = 300;

/**
 * A workload inside a cgroup gate. Like a well-behaved workload, it reads its epoch from the lease directory before
 * each write.
 */
export interface SimProcess {
  readonly startedMs: number;
  /** The epoch in the lease file when the process started or was last thawed. */
  epoch: Epoch;
  /** False if the process has been frozen since it was created, so that it has never executed an instruction. */
  hasRun: boolean;
}

/**
 * The kernel and container engine state of one lease on one host. It survives restarts of the guard and the daemon, but
 * not a power loss.
 */
export class SimGate {
  readonly name: LeaseName;
  isFrozen = true;
  process: SimProcess | null = null;
  /** The epoch written to the lease directory. */
  fileEpoch: Epoch = 0;
  fileUntilMs: number | null = null;
  /** When the lease file last changed, in real time. */
  fileAtMs = 0;
  /** When the traffic gate closes, on the authority clock. */
  trafficUntilMs = 0;
  /**
   * Whether the container engine has a start request pending. A power loss increments `startGeneration`, which cancels
   * older requests.
   */
  startPending = false;
  startGeneration = 0;
  /** Whether the kernel refused a freeze. No invariant applies to this gate until a freeze succeeds. */
  isBroken = false;
  /** Gate operations that are queued behind the one in progress. */
  readonly queue: { readonly act: GateAct; readonly token: number; readonly life: number }[] = [];
  isBusy = false;

  constructor(name: LeaseName) {
    this.name = name;
  }

  get isRunning(): boolean {
    return this.process !== null && !this.isFrozen;
  }
}

export type GateAct = 'freeze' | 'thaw' | 'clear';

export class Machine {
  readonly index: number;
  readonly id: HostId;
  isUp = true;
  isAsleep = false;
  /** Whether an operator declared the host dead. It then stays off until fault injection ends. */
  isKeptOff = false;
  /** Incremented at every boot, which cancels events scheduled during earlier boots. */
  boot = 0;
  /** The most recent boot during which a guard process started. */
  startedInBoot = 0;
  rate: number;
  #rawBaseMs = 0;
  #realBaseMs = 0;
  #sleptMs = 0;
  #asleepSinceRawMs = 0;
  readonly gates = new Map<LeaseName, SimGate>();
  readonly gateList: SimGate[] = [];
  /** The synced part of the guard's log, compacted to the last record of each kind and key. */
  durable = new Map<string, DurableRecord>();
  /** Every log record since the last compaction, in order. Corruption preserves the records before the damaged position. */
  #history: DurableRecord[] = [];
  /** Marks the newest voter configuration. Like the real guard, the simulator stores it separately from the log. */
  #mark: LinkMark | null = null;
  /** The last desired state that the guard process saved. */
  desiredFile: GuardDesired | null = null;
  /** The guard's state on tmpfs for the current boot, or null if there is none. */
  volatile: unknown = null;
  /** The total suspend time that the guard process had noticed when it wrote its tmpfs state. */
  #volatileSleptMs = 0;

  constructor(index: number, id: HostId, rate: number, rawMs: number) {
    this.index = index;
    this.id = id;
    this.rate = rate;
    this.#rawBaseMs = rawMs;
  }

  gate(name: LeaseName): SimGate {
    let gate = this.gates.get(name);
    if (gate === undefined) {
      gate = new SimGate(name);
      this.gates.set(name, gate);
      this.gateList.push(gate);
    }
    return gate;
  }

  rawMs(realMs: number): number {
    return this.#rawBaseMs + (realMs - this.#realBaseMs) * this.rate;
  }

  monoMs(realMs: number): number {
    const raw = this.isAsleep ? this.#asleepSinceRawMs : this.rawMs(realMs);
    return raw - this.#sleptMs;
  }

  authorityMs(realMs: number): number {
    const raw = this.rawMs(realMs);
    if (this.#sleptMs === 0) return this.isAsleep ? Math.max(raw, this.monoMs(realMs)) : raw;
    return Math.max(this.monoMs(realMs), Math.floor(raw / 10) * 10);
  }

  /** Real time at which the monotonic clock shows `monoMs`, if the host does not sleep before. */
  realOfMono(monoMs: number, realMs: number): number {
    return realMs + (monoMs - this.monoMs(realMs)) / this.rate;
  }

  realOfAuthority(authorityMs: number, realMs: number): number {
    return realMs + (authorityMs - this.authorityMs(realMs)) / this.rate;
  }

  setRate(rate: number, realMs: number): void {
    this.#rawBaseMs = this.rawMs(realMs);
    this.#realBaseMs = realMs;
    this.rate = rate;
  }

  sleep(realMs: number): void {
    this.#asleepSinceRawMs = this.rawMs(realMs);
    this.isAsleep = true;
  }

  wake(realMs: number): void {
    this.#sleptMs += this.rawMs(realMs) - this.#asleepSinceRawMs;
    this.isAsleep = false;
  }

  get sleptMs(): number {
    return this.#sleptMs;
  }

  keep(state: unknown, sleptMs: number): void {
    this.volatile = state;
    this.#volatileSleptMs = sleptMs;
  }

  /** Reads the tmpfs state as the guard process does, discarding state from before a suspend. */
  readVolatile(): unknown {
    if (this.#sleptMs - this.#volatileSleptMs > 500) this.volatile = null;
    // Round-trip through JSON, so that anything that cannot be serialized is lost.
    return JSON.parse(JSON.stringify(this.volatile)) as unknown;
  }

  /** Simulates a power loss, which discards everything that is not on disk. */
  cutPower(): void {
    this.isUp = false;
    this.isAsleep = false;
    this.volatile = null;
    for (const gate of this.gateList) {
      gate.isFrozen = true;
      gate.process = null;
      gate.fileEpoch = 0;
      gate.fileUntilMs = null;
      gate.trafficUntilMs = 0;
      gate.startPending = false;
      gate.startGeneration++;
      gate.isBroken = false;
      gate.queue.length = 0;
      gate.isBusy = false;
    }
  }

  powerOn(realMs: number): void {
    this.isUp = true;
    this.boot++;
    this.#rawBaseMs = 0;
    this.#realBaseMs = realMs;
    this.#sleptMs = 0;
  }

  /** Returns the state that a guard process finds when it starts. */
  startOf(env: string, isFreshBoot: boolean): CoreStart {
    return {
      self: this.id,
      env,
      durable: [...this.durable.values()],
      volatile: this.readVolatile(),
      bootMonoMs: 0,
      isFreshBoot,
    };
  }

  write(records: readonly DurableRecord[]): void {
    for (const record of records) {
      this.#history.push(record);
      this.#apply(record);
      if (record.kind !== 'chosen') continue;
      const { env, generation, n, ttlMsMax } = record.chosen.config;
      const longestMs = Math.max(ttlMsMax, this.#mark?.ttlMsMax ?? 0);
      if (this.#mark === null || compareRefs(record.chosen.config, this.#mark) > 0)
        this.#mark = { env, generation, n, ttlMsMax: longestMs };
    }
    if (this.#history.length > historyMax) this.#history = [...this.durable.values()];
  }

  #apply(record: DurableRecord): void {
    const key = keyOf(record);
    // A record replaces the previous one with the same key and moves to the end.
    this.durable.delete(key);
    this.durable.set(key, record);
  }

  /**
   * Truncates the guard's log in a way that the guard will detect. `kept` is the fraction of records to keep, from 0 to
   * 1. The initial voter configuration is always kept.
   */
  damageLog(kept: number, isFounded: boolean): void {
    // The host has not promised anything yet, so there is nothing to lose.
    if (this.#mark === null) return;
    const least = isFounded ? 1 + this.#history.findIndex(({ kind }) => kind === 'chosen') : 0;
    const records = this.#history.slice(0, Math.max(least, this.#history.length * kept));
    this.durable = new Map();
    this.#history = [];
    this.write([...records, { kind: 'forgotten', isOn: true, beyond: this.#mark }]);
  }
}

function keyOf(record: DurableRecord): string {
  if (record.kind === 'dropped') return `epoch ${record.name}`;
  return 'name' in record ? `${record.kind} ${record.name}` : record.kind;
}

/** Returns a 32-character host ID that consists of 'a', 'b', ... followed by zeros. */
export function hostIdOf(index: number): HostId {
  return (String.fromCodePoint(97 + index) + '0'.repeat(31)) as HostId;
}
