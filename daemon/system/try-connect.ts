import { connect, type NetConnectOpts } from 'node:net';

/** Opens a connection and closes it again. Resolves to the error, or to null on success. */
export function tryConnect(target: NetConnectOpts, timeoutMs: number): Promise<Error | null> {
  return new Promise((resolve) => {
    const socket = connect(target);
    const done = (error: Error | null): void => {
      socket.destroy();
      resolve(error);
    };
    socket.setTimeout(timeoutMs, () => done(new Error(`no response within ${timeoutMs} ms`)));
    socket.on('connect', () => done(null));
    socket.on('error', done);
  });
}
