/**
 * Checks client commands before they reach the lease state machine, and manages the leases that clients acquire
 * directly. Such leases are not part of the daemon's desired state, so the guard process itself creates their cgroups,
 * kills the processes in them, and releases the leases when the client disconnects.
 */
import type { GuardCommand, GuardNotice, GuardReply } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Clients } from './clients.ts';
import type { CoreRunner, CoreRunnerParts } from './core-runner.ts';
import { isGateName } from './lease-table.ts';
import type { AutoPark } from './auto-park.ts';

export interface CommandParts extends Pick<CoreRunnerParts, 'log' | 'table' | 'fencing'> {
  readonly clients: Clients;
  readonly run: CoreRunner;
  readonly stoppedWork: AutoPark;
  /** Shuts down the guard process. */
  readonly end: () => void;
}

/** The error codes of a `release` command that mean that the lease is no longer held anyway. */
const releasedCodes: ReadonlySet<string> = new Set([
  'LEASE_NOT_HELD',
  'LEASE_UNKNOWN',
  'LEASE_LOST',
]);

export class Commands {
  readonly #parts: CommandParts;

  constructor(parts: CommandParts) {
    this.#parts = parts;
  }

  /** Handles a client's command. `id` identifies the reply. */
  on(id: number, command: GuardCommand): void {
    const { clients, run, stoppedWork } = this.#parts;
    if (!run.isRunning) {
      const reason = 'it has not received its configuration from the daemon yet';
      const details = { host: '', reason };
      clients.reply(id, { isOk: false, code: 'GUARD_UNREACHABLE', details });
      return;
    }
    if (command.kind === 'acquire' && !this.#mayAcquire(id, command)) return;
    const answer = stoppedWork.onCommand(command);
    if (answer !== null) return clients.reply(id, answer);
    run.enqueue({ kind: 'command', id, command });
  }

  /**
   * Sends a command that originates in the guard process, rather than from a client, to the lease state machine, and
   * resolves with the reply.
   */
  ask(command: GuardCommand): Promise<GuardReply> {
    return new Promise((resolve) => {
      const id = this.#parts.clients.ask(command, resolve);
      this.#parts.run.enqueue({ kind: 'command', id, command });
    });
  }

  /** Releases the leases of clients that have disconnected. */
  abandon(names: readonly LeaseName[]): void {
    for (const name of names)
      void this.ask({ kind: 'release', name, reason: 'the client that held it disconnected' });
  }

  reply(id: number, reply: GuardReply): void {
    const { clients, table, end } = this.#parts;
    const command = clients.commandOf(id);
    if (command?.kind === 'acquire') {
      const { name } = command.lease;
      if (!reply.isOk) table.dropAcquired(name);
      clients.reply(id, reply.isOk ? { ...reply, ...this.#gatePaths(name) } : reply);
      return;
    }
    const isOver = reply.isOk || releasedCodes.has(reply.code);
    if (command?.kind === 'release' && isOver && !clients.isAskedFor(command.name, id)) {
      table.dropAcquired(command.name);
      clients.disown(command.name);
    }
    clients.reply(id, reply);
    if (command?.kind === 'exit' && reply.isOk) end();
  }

  notice(notice: GuardNotice): void {
    const { clients, log, table } = this.#parts;
    if (notice.kind === 'event') {
      const { event, severity, name, text } = notice;
      log[severity === 'info' ? 'info' : 'warn'](event, { name, text });
    }
    clients.notice(notice);
    if (notice.kind !== 'stop' || !table.isAcquired(notice.name)) return;
    // A client acquired this lease directly, so no daemon will stop its processes gracefully. Report them as stopped,
    // which makes the guard kill them immediately.
    const { name, id } = notice;
    void this.ask({ kind: 'stopped', name, id, isStopped: true, why: '' });
  }

  #mayAcquire(id: number, command: Extract<GuardCommand, { kind: 'acquire' }>): boolean {
    const { clients, fencing, run, table } = this.#parts;
    const { gate, name } = command.lease;
    if (this.#isTaken(id, name)) {
      const details = { name, reason: 'this host already holds or is acquiring it' };
      clients.reply(id, { isOk: false, code: 'LEASE_BUSY', details });
      return false;
    }
    clients.disown(name);
    if (gate === null) {
      table.addAcquired(command.lease);
      return true;
    }
    const reason = isGateName(gate)
      ? fencing.fault
      : `${String(gate)} is not a valid name for a lease's cgroup`;
    if (reason !== null) {
      const details = { host: run.desired?.self ?? '', reason };
      clients.reply(id, { isOk: false, code: 'GATE_FAULT', details });
      return false;
    }
    table.addAcquired(command.lease);
    fencing.prepareGate(gate);
    return true;
  }

  /**
   * Whether a client on this host holds or is acquiring the lease. If so, a new request must not overwrite the lease's
   * settings, especially the cgroup that its processes run in.
   */
  #isTaken(id: number, name: LeaseName): boolean {
    const { clients, run, table } = this.#parts;
    if (table.isWanted(name)) return false;
    return clients.isAskedFor(name, id) || run.status().leases.some((lease) => lease.name === name);
  }

  #gatePaths(name: LeaseName): { gateProcs?: readonly string[]; leaseDir?: string } {
    const { gates, dirs } = this.#parts.fencing;
    const gate = this.#parts.table.get(name)?.gate ?? null;
    if (gate === null || gates === null) return {};
    return { gateProcs: gates.procsFiles(gate), leaseDir: dirs.dirOf(gate) };
  }
}
