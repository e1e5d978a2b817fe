/**
 * A connection to this host's guard process, which manages leases. It uses JSON lines over a unix socket. The protocol
 * is in `lease/guard-api.ts`.
 */
import { connect, type Socket } from 'node:net';
import { ClusterError } from '../base/errors.ts';
import { LineSplitter } from '../guard/lines.ts';
import type { FromGuard, ToGuard } from '../lease/guard-api.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { isCode } from '../base/system-calls.ts';

/** Large enough for a status message with thousands of leases. */
const lineBytesMax = 8 << 20;

export class GuardConnection {
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #lines = new LineSplitter(lineBytesMax);
  #handle: (message: FromGuard) => void = () => {};

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.closed = new Promise((resolve) => {
      socket.once('close', () => resolve());
    });
    socket.on('data', (chunk: Buffer) => this.#take(chunk));
    // Socket errors need no further handling, because callers wait for the `close` event, which follows every error.
    socket.on('error', () => socket.destroy());
  }

  /** Connects to the unix socket of the guard process. Rejects with GUARD_UNREACHABLE on failure. */
  static open(path: string): Promise<GuardConnection> {
    return new Promise((resolve, reject) => {
      const socket = connect({ path });
      socket.once('connect', () => resolve(new GuardConnection(socket)));
      socket.once('error', (error) => reject(unreachable(error)));
    });
  }

  onMessage(handle: (message: FromGuard) => void): void {
    this.#handle = handle;
  }

  send(message: ToGuard): void {
    if (this.#socket.writable) this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #take(chunk: Buffer): void {
    const lines = this.#lines.push(chunk);
    if (lines === null) return this.destroy();
    for (const line of lines) {
      if (line === '') continue;
      const message = jsonOrNull(line) as FromGuard | null;
      if (message === null) return void this.#socket.destroy();
      this.#handle(message);
    }
  }
}

function unreachable(error: Error): ClusterError {
  let reason = error.message;
  if (isCode(error, 'EACCES', 'EPERM')) reason = 'permission denied, run the command as root';
  if (isCode(error, 'ENOENT', 'ECONNREFUSED')) reason = 'the guard process is not running';
  return new ClusterError('GUARD_UNREACHABLE', { host: 'here', reason }, error);
}
