/**
 * The guard's Unix socket, which carries one JSON value per line (`guard-api.ts`) and is accessible only to root. Its
 * clients are the daemon and any tools that hold a lease while they run.
 */
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import type { FromGuard, ToGuard } from '../lease/guard-api.ts';
import type { Log } from '../base/ports.ts';
import { isLineId } from './validation.ts';
import { LineSplitter, batchWrites } from './lines.ts';
import { jsonOrNull } from '../../crdt/json.ts';

/** Maximum length of a line. A desired state with 4096 leases takes 3 MB. */
const lineBytesMax = 8 << 20;
const connectionsMax = 64;
/** Maximum time spent on client requests per event loop iteration. The rest wait, so that a flood cannot delay renewals. */
const passMs = 5;
/**
 * Maximum unread output per client. A client that exceeds it is disconnected, and gets the full state when it
 * reconnects.
 */
const unreadBytesMax = 32 << 20;

export interface SocketEvents {
  onLine(connection: Connection, line: ToGuard): void;
  /** Called for a message of an unknown kind, from a newer release. `id` is set if it expects a reply. */
  onUnknown(connection: Connection, kind: string, id: number | null): void;
  onClose(connection: Connection): void;
}

export class Connection {
  readonly #socket: Socket;
  /** True once the client has sent a `desired` message, which only the daemon does. */
  isDaemon = false;
  /** True once the client has sent `hello`, which subscribes it to status updates and notices. */
  isGreeted = false;
  /** The leases that this client holds. They are released when it disconnects. */
  readonly acquired = new Set<string>();

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  send(line: FromGuard): void {
    if (line.kind === 'reply') batchWrites(this.#socket);
    this.sendText(JSON.stringify(line));
  }

  /** Sends an already serialized line, so that one serialization can serve several clients. */
  sendText(text: string): void {
    if (this.#socket.destroyed) return;
    this.#socket.write(`${text}\n`);
    if (this.#socket.writableLength > unreadBytesMax) this.#socket.destroy();
  }

  /** Closes the connection after all queued data has been sent. */
  end(): void {
    this.#socket.end();
  }

  /** Whether the client has not yet read earlier output, so that another status update would only wait in the buffer. */
  get isBehind(): boolean {
    return this.#socket.writableLength > 0 && this.#socket.writableCorked === 0;
  }
}

export class GuardSocket {
  #server: Server;
  readonly #log: Log;
  readonly #events: SocketEvents;
  readonly #connections = new Set<Connection>();
  /** The unprocessed lines of each connection. Reading from these connections is paused until they are processed. */
  readonly #backlog = new Map<Connection, { readonly socket: Socket; lines: readonly string[] }>();
  /** The end of the time budget for this event loop iteration, or null if no request has arrived in it yet. */
  #passEndMs: number | null = null;

  constructor(options: { readonly log: Log; readonly events: SocketEvents }) {
    this.#log = options.log;
    this.#events = options.events;
    this.#server = this.#newServer();
  }

  #newServer(): Server {
    return createServer((socket) => this.#accept(socket));
  }

  /**
   * Listens on the socket, replacing any existing one, which must be stale because this guard holds the instance lock.
   * Can be called again after the socket was deleted; existing connections stay open.
   */
  listen(path: string): Promise<void> {
    if (this.#server.listening) {
      this.#server.close();
      this.#server = this.#newServer();
    }
    rmSync(path, { force: true });
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      // The umask keeps the socket private between its creation and the chmod.
      const mask = process.umask(0o177);
      this.#server.listen(path, () => {
        process.umask(mask);
        chmodSync(path, 0o600);
        this.#server.off('error', reject);
        resolve();
      });
    });
  }

  connections(): readonly Connection[] {
    return [...this.#connections];
  }

  close(): void {
    this.#server.close();
    for (const connection of this.#connections) connection.end();
  }

  #accept(socket: Socket): void {
    if (this.#connections.size >= connectionsMax) {
      this.#log.warn('guard.too-many-connections', { max: connectionsMax });
      socket.destroy();
      return;
    }
    const connection = new Connection(socket);
    const splitter = new LineSplitter(lineBytesMax);
    this.#connections.add(connection);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#connections.delete(connection);
      this.#backlog.delete(connection);
      this.#events.onClose(connection);
    });
    socket.on('data', (chunk: Buffer) => {
      const lines = splitter.push(chunk);
      if (lines === null) this.#giveUp(socket);
      else this.#takeAll(connection, socket, lines);
    });
  }

  /** Processes as many of the lines as the current time budget allows, and queues the rest. */
  #takeAll(connection: Connection, socket: Socket, lines: readonly string[]): void {
    if (this.#passEndMs === null) {
      this.#passEndMs = performance.now() + passMs;
      setImmediate(() => this.#nextPass());
    }
    const waiting = this.#backlog.get(connection)?.lines ?? [];
    const all = waiting.length === 0 ? lines : [...waiting, ...lines];
    let taken = 0;
    while (taken < all.length && performance.now() < this.#passEndMs) {
      if (!this.#take(connection, all[taken] ?? '')) return this.#giveUp(socket);
      taken += 1;
    }
    // Move the connection to the back of the queue, for fairness.
    if (taken > 0) this.#backlog.delete(connection);
    if (taken === all.length) socket.resume();
    else {
      this.#backlog.set(connection, { socket, lines: all.slice(taken) });
      socket.pause();
    }
  }

  #nextPass(): void {
    this.#passEndMs = null;
    for (const [connection, { socket }] of this.#backlog) this.#takeAll(connection, socket, []);
  }

  #giveUp(socket: Socket): void {
    this.#log.warn('guard.bad-line', {});
    socket.destroy();
  }

  #take(connection: Connection, text: string): boolean {
    const line = parseLine(text);
    if (line === null) return false;
    if ('unknown' in line) this.#events.onUnknown(connection, line.unknown, line.id);
    else this.#events.onLine(connection, line);
    return true;
  }
}

const kinds = new Set(['hello', 'desired', 'command', 'status', 'test-gate']);
/** The message kinds that need a request id, because they get a reply. */
const requestKinds = new Set(['command', 'status', 'test-gate']);

interface UnknownLine {
  readonly unknown: string;
  readonly id: number | null;
}

/**
 * Parses a request line and checks only its kind and id; the rest is validated where it is used. Returns null on a
 * protocol violation.
 */
function parseLine(text: string): ToGuard | UnknownLine | null {
  const value = jsonOrNull(text);
  if (typeof value !== 'object' || value === null || !('kind' in value)) return null;
  const { kind, id } = value as { readonly kind: unknown; readonly id?: unknown };
  if (typeof kind !== 'string') return null;
  if (!kinds.has(kind)) return { unknown: kind, id: isLineId(id) ? (id as number) : null };
  return requestKinds.has(kind) && !isLineId(id) ? null : (value as ToGuard);
}
