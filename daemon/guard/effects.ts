/**
 * Executes the lease core's effects in order. The core's state is saved to tmpfs before the first message or gate
 * operation, so a guard that is killed at any point recovers at least everything that others have observed.
 */
import { basename } from 'node:path';
import type { CoreEffect, CoreEvent, GateResult } from '../lease/core-api.ts';
import type { GuardNotice, GuardReply } from '../lease/guard-api.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { Message } from '../lease/wire/messages.ts';
import type { ProfileName } from '../lease/model.ts';
import { reasonOf } from '../errors.ts';
import type { Log } from '../ports.ts';
import { foreverMs } from '../lease/holder/gate.ts';
import { profiles } from '../lease/profiles.ts';
import type { Profile } from '../lease/profiles.ts';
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
  /** Null if this host cannot freeze cgroups, in which case every gate operation fails. */
  readonly gates: Gates | null;
  readonly dirs: LeaseDirs;
  readonly durable: DurableLog;
  readonly deadman: Deadman;
  /** The path of the SysRq trigger, or null if fencing by panic is not allowed on this host. */
  readonly sysrqPath: string | null;
  readonly traffic: () => TrafficGate | null;
  /** Saves the lease core's state. Throws on failure. */
  readonly keep: () => void;
  readonly send: (to: HostId, messages: readonly Message[]) => void;
  /** Queues an event for the next tick. The `then` effects run after the event's own effects. */
  readonly enqueue: (event: CoreEvent, then?: readonly CoreEffect[]) => void;
  readonly reply: (id: number, reply: GuardReply) => void;
  readonly notice: (notice: GuardNotice) => void;
  /** Whether the lease is not held here and its gate was left empty, so that it must contain no processes. */
  readonly isVacant: (name: string) => boolean;
  readonly nameOf: (host: HostId | null) => string;
}

/** A lease's deadline as last written to the workload's lease file. */
interface Authority {
  /** The time at which the lease expires, on the authority clock. */
  readonly untilMs: number | null;
  /** The timing profile that the lease was granted with. Defaults to the configured profile. */
  readonly profile?: ProfileName | undefined;
}

/**
 * The effects that peers or the kernel act on. The core must remember them after `kill -9`, so its state is saved
 * first.
 */
const effectsNeedingSavedState: ReadonlySet<CoreEffect['kind']> = new Set([
  'send',
  'persist',
  'gate',
  'lease-file',
]);

/** Maximum number of closed gates checked for tampering each second. A full batch takes about 5 ms. */
const closedChecksMax = 256;
/**
 * Maximum number of closed gates checked for stray processes each second. This check takes three times as long as the
 * one for tampering.
 */
const vacantChecksMax = 64;

export class Effects {
  readonly #parts: EffectParts;
  /** The leases whose gate was thawed and has not been seen frozen or empty since. They need the 20 ms tick. */
  readonly open = new Set<string>();
  /**
   * The open gates that the deadman process must close if this guard fails to. Excludes gates that are already closing
   * or have no deadline.
   */
  readonly #armed = new Set<string>();
  /** The leases whose gate is open and has no operation in progress. */
  readonly #settled = new Set<string>();
  readonly #authority = new Map<string, Authority>();
  /** The number of operations in progress on each gate. Periodic checks leave a gate alone while it has any. */
  readonly #acting = new Map<string, number>();
  /** The newest operation token for each gate. Results of older operations are discarded. */
  readonly #tokens = new Map<string, number>();
  readonly #closedChecks = new Rotation(closedChecksMax);
  readonly #vacantChecks = new Rotation(vacantChecksMax);
  /**
   * For each lease whose supposedly empty gate contains processes, the number of consecutive checks that found them.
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
   * Saves the core's state if the effects require it. Returns false on failure, in which case no messages may be sent,
   * but fencing and other effects continue.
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

  /** Arms the deadman process before any gate is opened, so that the gate closes in time even if the guard dies. */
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
   * Freezes the gate before removing it from the deadman's list. In the opposite order, a guard killed in between would
   * leave it open.
   */
  #shut(name: string): void {
    const { gates, table } = this.#parts;
    const gate = table.get(name)?.gate ?? null;
    if (gate !== null) gates?.shut(gate);
    this.#armed.delete(name);
  }

  /**
   * Takes over the gates that were already open when this guard started. They are armed in a single write, because that
   * write also ends the previous guard's deadman process.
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
   * Returns the time until which the lease's workload may run, on the authority clock, or Infinity if the gate is
   * verified closed or has no deadline.
   */
  openUntilMs(name: string): number {
    return this.open.has(name) ? this.#untilMsOf(name) : Infinity;
  }

  /**
   * Reopens gates that were closed or removed externally while their lease is still valid, for example by the previous
   * guard's deadman process. `nowMs` returns the current time on the authority clock.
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
   * Checks one batch of closed gates. It refreezes gates that were thawed externally, where a manually started
   * container would run. It recreates removed gates, which the container engine would create unfrozen. It also kills
   * processes that entered a closed gate.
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
      const how = stands === 'absent' ? 'removed' : 'opened';
      const text = `the lease's cgroup gate was ${how} by another process while this host does not hold the lease; it has been closed again`;
      notice({ kind: 'event', event: 'lease.gate-tampered', severity: 'warn', name, text });
    } catch (error) {
      log.error('guard.gate-not-shut', { name, gate, error: reasonOf(error) });
    }
  }

  /**
   * Kills processes that were started manually in a closed gate, because a frozen container blocks every engine call
   * that involves it. It waits for a second check, since the daemon's own start may land just after the gate closes,
   * and the daemon cleans that up itself.
   */
  #keepVacant(gates: Gates, name: string, gate: string): void {
    const { isVacant, notice } = this.#parts;
    const isIntruded = isVacant(name) && gates.look(gate) === 'populated';
    const checks = this.#intruded.get(name) ?? 0;
    if (isIntruded) this.#intruded.set(name, checks + 1);
    else this.#intruded.delete(name);
    if (!isIntruded || checks === 0) return;
    const text =
      'a process was started while this host does not hold the lease; it was kept frozen and is being killed';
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
      // The file still contains earlier deadlines, which errs on the safe side.
      log.error('guard.deadman', { error: reasonOf(error) });
    }
  }

  #untilMsOf(name: string): number {
    return this.#authority.get(name)?.untilMs ?? 0;
  }

  /**
   * Returns the safety margins of the profile that the lease was granted with. Those of a longer profile would not fit
   * in a shorter lease.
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

  /** Runs a gate operation while keeping `repair` and `keepShut` away from the gate. */
  async #actAlone(name: string, act: Gate['act']): Promise<GateResult> {
    const gate = this.#parts.table.get(name)?.gate ?? '';
    this.#acting.set(gate, (this.#acting.get(gate) ?? 0) + 1);
    try {
      return await this.#act(name, act);
    } finally {
      const left = (this.#acting.get(gate) ?? 0) - 1;
      if (left > 0) this.#acting.set(gate, left);
      else this.#acting.delete(gate);
    }
  }

  async #act(name: string, act: Gate['act']): Promise<GateResult> {
    const { gates, table } = this.#parts;
    const gate = table.get(name)?.gate ?? null;
    // A lease without a gate has no workload, so the operation succeeds trivially.
    if (gate === null) return withoutGate[act];
    if (gates === null) return 'failed';
    switch (act) {
      case 'freeze':
        return gates.freeze(gate);
      case 'thaw':
        return gates.thaw(gate);
      case 'clear':
        return gates.clear(gate);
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
      // The workload still sees an earlier deadline in the file, which errs on the safe side.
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

const withoutGate = {
  freeze: 'frozen',
  thaw: 'open',
  clear: 'empty',
} as const satisfies Record<Gate['act'], GateResult>;
