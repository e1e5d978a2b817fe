/** Provides the named pipes of transfers. Each is used once, but one program creates many. */
import { randomBytes } from 'node:crypto';
import { constants, openSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { run } from './commands.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';
import { FollowingController } from '../../../../daemon/base/following-controller.ts';

const batchSize = 32;
const disposed = new Error('the transfer has ended');

interface Pipe extends AsyncDisposable {
  readonly path: string;
  readonly socket: Socket;
  /** Aborted when the pipe fails or is disposed of, or with the signal that it was opened with. */
  readonly closed: AbortSignal;
}

export class Pipes {
  readonly #directory: string;
  readonly #unused: string[] = [];
  #creating: Promise<void> | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async open(direction: 'read' | 'write', signal: AbortSignal): Promise<Pipe> {
    while (this.#unused.length === 0)
      await (this.#creating ??= this.#create().finally(() => (this.#creating = null)));
    return openPipe(this.#unused.pop()!, direction, signal);
  }

  async #create(): Promise<void> {
    const paths = Array.from({ length: batchSize }, () =>
      join(this.#directory, randomBytes(8).toString('hex')),
    );
    await run(['mkfifo', '-m', '600', ...paths]);
    this.#unused.push(...paths);
  }
}

function openPipe(path: string, direction: 'read' | 'write', signal: AbortSignal): Pipe {
  const readable = direction === 'read';
  // Open the writing end in read-write mode, so that it does not have to wait for a reader.
  const fd = openSync(
    path,
    (readable ? constants.O_RDONLY : constants.O_RDWR) | constants.O_NONBLOCK,
  );
  const socket = new Socket({ fd, readable, writable: !readable });
  const closed = new FollowingController(signal);
  socket.on('error', (error) => closed.abort(error));
  return {
    path,
    socket,
    closed: closed.signal,
    [Symbol.asyncDispose]: async () => {
      closed.abort(disposed);
      closed.detach();
      socket.destroy();
      await orNull(unlink(path));
    },
  };
}
