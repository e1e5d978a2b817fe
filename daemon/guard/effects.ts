/**
 * Executes, in order, the actions that the lease state machine requests. Its state is saved to tmpfs before any message
 * is sent or any cgroup is frozen or thawed. A guard process that is killed at any point therefore remembers everything
 * that it has visibly done.
 */
import { basename } from 'node:path';
import type { CoreEffect, CoreEvent, GateResult } from '../lease/core-api.ts';
import type { GuardNotice, GuardReply } from '../lease/guard-api.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { Message } from '../lease/wire/messages.ts';
import type { ProfileName } from '../lease/model.ts';
import { reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import { foreverMs, gateSuccess } from '../lease/holder/gate.ts';
import { profiles, type Profile } from '../lease/profiles.ts';
import type { Deadman, DeadmanEntry } from './gates/deadman.ts';
import type { DurableLog } from './memory/durable-state.ts';
import type { Gates } from './gates/gates.ts';
import type { LeaseDirs } from './lease-dir.ts';
import type { LeaseEntry, LeaseTable } from './lease-table.ts';
import type { TrafficGate } from './gates/traffic.ts';
import { fenceByPanic, runFenceCommand } from './gates/host-fences.ts';

type Gate = Extract<CoreEffect, { kind: 'gate' }>;
type Fence = Extract<CoreEffect, { kind: 'fence' }>;
type LeaseFile = Extract<CoreEffect, { kind: 'lease-file' }>;

export interface EffectParts {
  readonly log: Log;
  readonly table: LeaseTable;
  /** Controls the cgroups of leases. Null if this host cannot freeze cgroups, in which case every freeze or thaw fails. */
  readonly gates: Gates | null;
  readonly dirs: LeaseDirs;
  readonly durable: DurableLog;
  readonly deadman: Deadman;
  /** The path of the SysRq trigger, or null if fencing by panic is not allowed on this host. */
  readonly sysrqPath: string | null;
  readonly traffic: () => TrafficGate | null;
  /** Saves the state of the lease state machine. Throws on failure. */
  readonly keep: () => void;
  readonly send: (to: HostId, messages: readonly Message[]) => void;
  /**
   * Queues an event for the next iteration of the event loop. The effects in `then` run after those that the event
   * causes.
   */
  readonly enqueue: (event: CoreEvent, then?: readonly CoreEffect[]) => void;
  readonly reply: (id: number, reply: GuardReply) => void;
  readonly notice: (notice: GuardNotice) => void;
  /**
   * Whether this host does not hold the lease and has emptied the lease's cgroup, so that any process in it is
   * unexpected.
   */
  readonly isVacant: (name: string) => boolean;
  readonly nameOf: (host: HostId | null) => string;
}

/** A lease's deadline as last written to the workload's lease file. */
interface Authority {
  /** The time at which the lease expires, on a monotonic clock that also counts time spent suspended. */
  readonly untilMs: number | null;
  /** The timing profile that the lease was granted with. Defaults to the configured profile. */
  readonly profile?: ProfileName | undefined;
}

/**
 * The kinds of action that other hosts or the kernel can observe. The guard's state is saved before they run, so that
 * it still knows of them after `kill -9`.
 */
const effectsNeedingSavedState: ReadonlySet<CoreEffect['kind']> = new Set([
  'send',
  'persist',
  'gate',
  'lease-file',
]);

/**
 * The maximum number of frozen lease cgroups checked each second for having been thawed or removed by another program.
 * A full batch takes about 5 ms.
 */
const closedChecksMax = 256;
/**
 * The maximum number of frozen lease cgroups checked each second for stray processes. This takes three times as long as
 * checking that a cgroup is still frozen.
 */
const vacantChecksMax = 64;

export class Effects {
  readonly #parts: EffectParts;
  /**
   * The leases whose cgroup was thawed and has not been seen frozen or empty since. While there are any, the event loop
   * wakes every 20 ms.
   */
  readonly open = new Set<string>();
  /**
   * The leases whose cgroup the deadman process (a watchdog) must freeze if this guard fails to. Excludes cgroups that
   * are already being frozen and leases that have no deadline.
   */
  readonly #armed = new Set<string>();
  /** The leases whose cgroup is thawed and has no operation in progress. */
  readonly #settled = new Set<string>();
  readonly #authority = new Map<string, Authority>();
  /** The number of operations in progress on each lease's cgroup. Periodic checks skip a cgroup while it has any. */
  readonly #acting = new Map<string, number>();
  /** The id of the most recent freeze, thaw or kill operation for each lease. Results of older operations are discarded. */
  readonly #tokens = new Map<string, number>();
  readonly #closedChecks = new Rotation(closedChecksMax);
  readonly #vacantChecks = new Rotation(vacantChecksMax);
  /**
   * For each lease whose cgroup should be empty but contains processes, the number of consecutive checks that found
   * them.
   */
  readonly #intruded = new Map<string, number>();
  keepFailures = 0;

  constructor(parts: EffectParts) {
    this.#parts = parts;
  }

  run(effects: readonly CoreEffect[]): void {
    if (effects.length === 0) return;
    const maySend = this.#saveState(effects);
    const outgoing = new Map<HostId, Message[]>();
    this.#noteDeadlines(effects);
    for (const effect of effects) {
      if (effect.kind !== 'send') this.#execute(effect);
      else if (maySend) {
        const messages = outgoing.get(effect.to);
        if (messages === undefined) outgoing.set(effect.to, [effect.message]);
        else messages.push(effect.message);
      }
    }
    for (const [to, messages] of outgoing) this.#parts.send(to, messages);
    this.#parts.traffic()?.flush();
  }

  /**
   * Saves the lease state if any of the given actions requires it. Returns false if saving fails. No messages may be
   * sent in that case, but other actions, such as freezing workloads, still run.
   */
  #saveState(effects: readonly CoreEffect[]): boolean {
    if (!effects.some(({ kind }) => effectsNeedingSavedState.has(kind))) return true;
    try {
      this.#parts.keep();
      return true;
    } catch (error) {
      this.keepFailures += 1;
      this.#parts.log.error('guard.state-not-kept', { error: reasonOf(error) });
      return false;
    }
  }

  #execute(effect: Exclude<CoreEffect, { kind: 'send' }>): void {
    switch (effect.kind) {
      case 'persist': {
        const { token, then } = effect;
        const { durable, enqueue } = this.#parts;
        durable.append(effect.records, () => enqueue({ kind: 'persisted', token }, then));
        return;
      }
      case 'gate':
        void this.#gate(effect);
        return;
      case 'lease-file':
        this.#leaseFile(effect);
        return;
      case 'traffic':
        this.#parts.traffic()?.set(effect.name, effect.untilMs);
        return;
      case 'fence':
        void this.#fence(effect);
        return;
      case 'reply':
        this.#parts.reply(effect.id, effect.reply);
        return;
      case 'notice':
        this.#parts.notice(effect.notice);
    }
  }

  /**
   * Passes the lease deadlines to the deadman process (a watchdog) before any cgroup is thawed, so that the cgroup is
   * frozen in time even if the guard dies.
   */
  #noteDeadlines(effects: readonly CoreEffect[]): void {
    let isChanged = false;
    for (const effect of effects) {
      if (effect.kind === 'lease-file') {
        const { name, authorityUntilMs: untilMs, profile } = effect;
        this.#authority.set(name, { untilMs, profile });
        isChanged = true;
      } else if (effect.kind === 'gate') {
        if (effect.act === 'thaw') this.#armed.add(effect.name);
        else this.#shut(effect.name);
        isChanged = true;
      }
    }
    if (isChanged) this.#arm();
  }

  /**
   * Freezes the lease's cgroup and only then removes it from the watchdog's list. In the opposite order, the workload
   * would keep running if the guard process were killed between the two steps.
   */
  #shut(name: string): void {
    const { gates, table } = this.#parts;
    const gate = table.get(name)?.gate ?? null;
    if (gate !== null) gates?.shut(gate);
    this.#armed.delete(name);
  }

  /**
   * Takes over the lease cgroups that were already thawed when this guard process started. All their deadlines go to
   * the deadman process (a watchdog) in a single write, because that write also ends the previous guard's deadman.
   */
  resumeOpen(leases: readonly ({ readonly name: string } & Authority)[]): void {
    for (const { name, untilMs, profile } of leases) {
      this.open.add(name);
      this.#settled.add(name);
      this.#armed.add(name);
      this.#authority.set(name, { untilMs, profile });
    }
    if (leases.length > 0) this.#arm();
  }

  /**
   * Returns the time until which the lease's workload may run, or Infinity if its cgroup is known to be frozen or the
   * lease has no deadline. The time is on the clock that includes suspends.
   */
  openUntilMs(name: string): number {
    return this.open.has(name) ? this.#untilMsOf(name) : Infinity;
  }

  /**
   * Thaws the cgroups of valid leases that another process has frozen or removed, such as the previous guard's
   * watchdog. `nowMs` returns the current time on the clock used for lease deadlines.
   */
  async repair(nowMs: () => number): Promise<void> {
    const { gates, table, log } = this.#parts;
    for (const name of this.#settled) {
      const lease = table.get(name);
      if (lease?.gate == null || gates === null) continue;
      const isOver = () =>
        this.#untilMsOf(name) - nowMs() <= this.#marginsOf(name, lease).freezeBeforeMs;
      if (isOver() || gates.stands(lease.gate) === 'open') continue;
      log.warn('guard.gate-was-closed', { name });
      await gates.thaw(lease.gate);
      // Check the deadline again, because this process may have stalled just before the thaw.
      if (isOver() && this.#settled.has(name)) await gates.freeze(lease.gate);
    }
  }

  /**
   * Checks one batch of lease cgroups that should be frozen. Refreezes those that another program thawed, because a
   * manually started container would run in them. Recreates those that were removed, because the container engine would
   * create them unfrozen. Also kills stray processes in them.
   */
  keepShut(): void {
    const { gates, table } = this.#parts;
    if (gates === null) return;
    const busy = new Set([...this.open].map((name) => table.get(name)?.gate));
    const shut = table
      .all()
      .filter(({ gate, onLoss }) => gate !== null && onLoss !== 'keep' && !busy.has(gate));
    for (const { name, gate } of this.#closedChecks.next(shut))
      if (gate !== null && !this.#acting.has(gate)) this.#keepShut(gates, name, gate);
    for (const { name, gate } of this.#vacantChecks.next(shut))
      if (gate !== null && !this.#acting.has(gate)) this.#keepVacant(gates, name, gate);
  }

  #keepShut(gates: Gates, name: string, gate: string): void {
    const { log, notice } = this.#parts;
    try {
      const stands = gates.stands(gate);
      if (stands === 'closed') return;
      if (stands === 'absent') gates.ensure(gate);
      else gates.shut(gate);
      const how = stands === 'absent' ? 'removed' : 'thawed';
      const text = `the cgroup that keeps this lease's workload frozen was ${how} by another process while this host does not hold the lease; it has been frozen again`;
      notice({ kind: 'event', event: 'lease.gate-tampered', severity: 'warn', name, text });
    } catch (error) {
      log.error('guard.gate-not-shut', { name, gate, error: reasonOf(error) });
    }
  }

  /**
   * Kills processes that were started manually in a frozen lease cgroup, because a frozen container blocks every engine
   * call that involves it. They are killed only if a second check still finds them, since the daemon may have started a
   * container just as the cgroup was frozen, and removes such a container itself.
   */
  #keepVacant(gates: Gates, name: string, gate: string): void {
    const { isVacant, notice } = this.#parts;
    const isIntruded = isVacant(name) && gates.look(gate) === 'populated';
    const checks = this.#intruded.get(name) ?? 0;
    if (isIntruded) this.#intruded.set(name, checks + 1);
    else this.#intruded.delete(name);
    if (!isIntruded || checks === 0) return;
    const text =
      "a process was started in the lease's cgroup while this host does not hold the lease; it was kept frozen and is being killed";
    // Report each occurrence once, so that an unkillable process does not cause repeated events.
    if (checks === 1)
      notice({ kind: 'event', event: 'lease.intruder', severity: 'warn', name, text });
    void gates.expel(gate);
  }

  #arm(): void {
    const { deadman, table, gates, log } = this.#parts;
    if (gates === null) return;
    const entries: DeadmanEntry[] = [];
    for (const name of this.#armed) {
      const lease = table.get(name);
      const untilMs = this.#untilMsOf(name);
      if (lease?.gate == null || lease.onLoss === 'keep' || untilMs >= foreverMs) continue;
      const deadlineMs = untilMs - this.#marginsOf(name, lease).killBeforeMs;
      entries.push({ gate: basename(gates.dirOf(lease.gate)), deadlineMs });
    }
    try {
      deadman.arm(entries);
    } catch (error) {
      // If the write fails, the watchdog keeps the earlier deadlines. That is safe, because it can only freeze
      // workloads too early.
      log.error('guard.deadman', { error: reasonOf(error) });
    }
  }

  #untilMsOf(name: string): number {
    return this.#authority.get(name)?.untilMs ?? 0;
  }

  /**
   * Returns the safety margins of the timing profile that the lease was granted with. The configured profile may have
   * changed since, and its margins could be longer than the lease itself.
   */
  #marginsOf(name: string, lease: LeaseEntry): Profile {
    return profiles[this.#authority.get(name)?.profile ?? lease.profile];
  }

  async #gate({ name, token, act }: Gate): Promise<void> {
    this.#tokens.set(name, token);
    this.#settled.delete(name);
    if (act === 'thaw') this.open.add(name);
    const result = await this.#actAlone(name, act);
    if (this.#tokens.get(name) !== token) return;
    if (result === 'frozen' || result === 'empty') this.open.delete(name);
    if (result === 'open') this.#settled.add(name);
    this.#parts.enqueue({ kind: 'gate', name, token, result });
  }

  /**
   * Freezes, thaws or empties a lease's cgroup, and keeps the periodic checks (`repair` and `keepShut`) from touching
   * it meanwhile.
   */
  async #actAlone(name: string, act: Gate['act']): Promise<GateResult> {
    const { gates, table } = this.#parts;
    const gate = table.get(name)?.gate ?? null;
    // A lease without a cgroup has no processes to freeze, thaw or kill, so the operation succeeds trivially.
    if (gate === null) return gateSuccess[act];
    if (gates === null) return 'failed';
    this.#acting.set(gate, (this.#acting.get(gate) ?? 0) + 1);
    try {
      return await gates[act](gate);
    } finally {
      const left = (this.#acting.get(gate) ?? 0) - 1;
      if (left > 0) this.#acting.set(gate, left);
      else this.#acting.delete(gate);
    }
  }

  #leaseFile({ name, epoch, authorityUntilMs }: LeaseFile): void {
    const { dirs, table, log } = this.#parts;
    const gate = table.get(name)?.gate ?? null;
    if (gate === null) return;
    try {
      dirs.ensure(gate);
      dirs.write(gate, epoch, authorityUntilMs);
    } catch (error) {
      // If the write fails, the workload keeps seeing the previous, earlier lease deadline, which is safe.
      log.error('guard.lease-file-failed', { name, error: reasonOf(error) });
    }
  }

  async #fence({ name, how, victim, epoch }: Fence): Promise<void> {
    const { log, sysrqPath, table, enqueue, nameOf } = this.#parts;
    log.warn('guard.fence', { name, how, victim });
    if (how === 'panic') {
      fenceByPanic(sysrqPath, log);
      return;
    }
    const command = table.get(name)?.fenceCommand ?? [];
    const fault = await runFenceCommand(command, { name, victim, victimName: nameOf(victim) });
    if (fault !== null) log.error('guard.fence-failed', { name, victim, error: fault });
    enqueue({ kind: 'fenced', name, epoch, isFenced: fault === null });
  }
}

/** Returns a list's items in round-robin batches, so that every item is eventually visited. */
class Rotation {
  readonly #max: number;
  #from = 0;

  constructor(max: number) {
    this.#max = max;
  }

  next<T>(all: readonly T[]): readonly T[] {
    if (this.#from >= all.length) this.#from = 0;
    const some = all.slice(this.#from, this.#from + this.#max);
    this.#from += some.length;
    return some;
  }
}
