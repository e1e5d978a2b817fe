/**
 * Serves the daemons and command-line tools connected to the guard process's socket. It receives commands, and sends
 * replies, notices and status updates.
 *
 * All clients get a status update after each change, at most every `statusMs` and using at most 5% of the guard's time,
 * and once a second while any lease is held.
 *
 * A lease that a client acquires with the `acquire` command belongs to that client's connection, and is released when
 * the connection closes.
 */
import {
  guardApiVersion,
  type FromGuard,
  type GuardCommand,
  type GuardDesired,
  type GuardNotice,
  type GuardReply,
  type GuardStatus,
  type ToGuard,
} from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Log } from '../base/ports.ts';
import { validateCommand } from './validation.ts';
import { GuardSocket, type Connection } from './socket.ts';
import { version } from '../base/version.ts';

const statusMs = 50;
/** Limits status updates to about 5% of the guard's time. */
const statusShare = 20;
/** Maximum number of pending commands. Further ones are rejected. */
const commandsMax = 1_024;
/**
 * Maximum number of tool connections that hold or request a lease. The remaining connections are reserved for the
 * daemon and for status queries.
 */
const toolsMax = 48;

export interface ClientEvents {
  onDesired(desired: GuardDesired): void;
  onCommand(id: number, command: GuardCommand): void;
  onTestGate(answer: (reply: GuardReply) => void): void;
  /** Called when a daemon connects or the last one disconnects. */
  onDaemon(isConnected: boolean): void;
  /** Called when the client that acquired these leases disconnects. */
  onAbandoned(names: readonly LeaseName[]): void;
  status(): GuardStatus;
  leasePort(): number;
}

interface Waiting {
  /** The client's connection, or null if the guard issued the command itself. */
  readonly connection: Connection | null;
  readonly id: number;
  readonly command: GuardCommand;
  readonly onReply?: ((reply: GuardReply) => void) | undefined;
}

export class Clients {
  readonly #events: ClientEvents;
  readonly #socket: GuardSocket;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;
  #push: NodeJS.Timeout | null = null;
  #statusCostMs = 0;

  constructor(log: Log, events: ClientEvents) {
    this.#events = events;
    this.#socket = new GuardSocket({
      log,
      events: {
        onLine: (connection, line) => this.#onLine(connection, line),
        onUnknown: (connection, kind, id) => this.#onUnknown(connection, kind, id),
        onClose: (connection) => this.#onClose(connection),
      },
    });
  }

  listen(path: string): Promise<void> {
    return this.#socket.listen(path);
  }

  close(): void {
    if (this.#push !== null) clearTimeout(this.#push);
    this.#socket.close();
  }

  /** Returns the pending command with this id, or null if there is none. */
  commandOf(id: number): GuardCommand | null {
    return this.#waiting.get(id)?.command ?? null;
  }

  reply(id: number, reply: GuardReply): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return;
    this.#waiting.delete(id);
    const { connection, command, onReply } = waiting;
    onReply?.(reply);
    if (command.kind === 'acquire' && reply.isOk) connection?.acquired.add(command.lease.name);
    connection?.send({ kind: 'reply', id: waiting.id, reply });
  }

  /** Registers a command issued by the guard itself and returns its id. */
  ask(command: GuardCommand, onReply?: (reply: GuardReply) => void): number {
    this.#lastId += 1;
    this.#waiting.set(this.#lastId, { connection: null, id: this.#lastId, command, onReply });
    return this.#lastId;
  }

  isAskedFor(name: LeaseName, id: number): boolean {
    for (const [other, { command }] of this.#waiting)
      if (other !== id && command.kind === 'acquire' && command.lease.name === name) return true;
    return false;
  }

  /** Detaches a lease from the client that lost it, so that the client's disconnect no longer releases it. */
  disown(name: LeaseName): void {
    for (const connection of this.#socket.connections()) connection.acquired.delete(name);
  }

  notice(notice: GuardNotice): void {
    const text = JSON.stringify({ kind: 'notice', notice } satisfies FromGuard);
    for (const connection of this.#greeted()) connection.sendText(text);
  }

  statusChanged(): void {
    if (this.#push !== null || this.#greeted().length === 0) return;
    const delayMs = Math.max(statusMs, this.#statusCostMs * statusShare);
    this.#push = setTimeout(() => this.pushStatus(), delayMs);
  }

  pushStatus(): void {
    if (this.#push !== null) clearTimeout(this.#push);
    this.#push = null;
    // Skip clients that have not read the previous status. They miss nothing, because every status is complete.
    const greeted = this.#greeted().filter(({ isBehind }) => !isBehind);
    if (greeted.length === 0) return;
    const startMs = performance.now();
    const text = this.#statusText(null);
    this.#statusCostMs = performance.now() - startMs;
    for (const connection of greeted) connection.sendText(text);
  }

  #greeted(): Connection[] {
    return this.#socket.connections().filter(({ isGreeted }) => isGreeted);
  }

  #statusText(id: number | null): string {
    const status = this.#events.status();
    return JSON.stringify({ kind: 'status', id, status } satisfies FromGuard);
  }

  #onLine(connection: Connection, line: ToGuard): void {
    switch (line.kind) {
      case 'hello':
        connection.isGreeted = true;
        connection.send({
          kind: 'hello',
          v: guardApiVersion,
          version,
          pid: process.pid,
          leasePort: this.#events.leasePort(),
        });
        connection.sendText(this.#statusText(null));
        return;
      case 'desired':
        if (!connection.isDaemon) {
          connection.isDaemon = true;
          this.#events.onDaemon(true);
        }
        this.#events.onDesired(line.desired);
        return;
      case 'status':
        connection.sendText(this.#statusText(line.id));
        return;
      case 'test-gate':
        this.#events.onTestGate((reply) => connection.send({ kind: 'reply', id: line.id, reply }));
        return;
      case 'command':
        this.#onCommand(connection, line.id, line.command);
    }
  }

  #onUnknown(connection: Connection, kind: string, id: number | null): void {
    if (id === null) return;
    const reason = `the guard process runs an older version that does not support ${kind.slice(0, 40)}: restart the guard`;
    const reply = { isOk: false, code: 'INVALID', details: { reason } } as const;
    connection.send({ kind: 'reply', id, reply });
  }

  #onCommand(connection: Connection, id: number, command: GuardCommand): void {
    const refuse = (code: string, details: Record<string, string | number>): void =>
      connection.send({ kind: 'reply', id, reply: { isOk: false, code, details } });
    const fault = validateCommand(command);
    if (fault !== null)
      return refuse('INVALID', {
        reason: `the guard process received an invalid command: ${fault}`,
      });
    if (this.#waiting.size >= commandsMax)
      return refuse('BUSY', { max: commandsMax, what: 'pending guard commands' });
    const isToolAcquiring = command.kind === 'acquire' && !connection.isDaemon;
    if (isToolAcquiring && this.#isToolLimitReached(connection)) {
      const what = 'commands that hold or wait for a lease on this host';
      refuse('BUSY', { max: toolsMax, what });
      return connection.end();
    }
    // A client may release only a lease that it still holds. Otherwise, a client that had lost its lease could release
    // it after another client has acquired it.
    if (command.kind === 'release' && !this.#mayRelease(connection, command.name)) {
      const reason = 'this client did not acquire it';
      return refuse('LEASE_NOT_HELD', { name: command.name, host: '', reason });
    }
    this.#lastId += 1;
    this.#waiting.set(this.#lastId, { connection, id, command });
    this.#events.onCommand(this.#lastId, command);
  }

  /**
   * Whether this connection would exceed the limit on command-line clients that hold or wait for a lease. The limit
   * ensures that a restarting daemon can always connect.
   */
  #isToolLimitReached(one: Connection): boolean {
    const tools = new Set<Connection | null>();
    for (const connection of this.#socket.connections())
      if (connection.acquired.size > 0 && !connection.isDaemon) tools.add(connection);
    for (const { connection, command } of this.#waiting.values())
      if (command.kind === 'acquire' && connection?.isDaemon === false) tools.add(connection);
    return tools.size >= toolsMax && !tools.has(one);
  }

  /**
   * Whether the client may release the lease. The daemon acts for operators and may release any lease; other clients
   * may release only their own.
   */
  #mayRelease(connection: Connection, name: LeaseName): boolean {
    if (connection.isDaemon || connection.acquired.has(name)) return true;
    return this.#askedBy(connection).includes(name);
  }

  #askedBy(connection: Connection): LeaseName[] {
    return [...this.#waiting.values()].flatMap((waiting) =>
      waiting.connection === connection && waiting.command.kind === 'acquire'
        ? [waiting.command.lease.name]
        : [],
    );
  }

  #onClose(connection: Connection): void {
    const names = new Set([...connection.acquired, ...this.#askedBy(connection)]);
    for (const [id, waiting] of this.#waiting) {
      if (waiting.connection === connection) this.#waiting.delete(id);
    }
    if (names.size > 0) this.#events.onAbandoned([...names]);
    const isLast = !this.#socket.connections().some(({ isDaemon }) => isDaemon);
    if (connection.isDaemon && isLast) this.#events.onDaemon(false);
  }
}
