/**
 * Reaches a daemon's unix socket through `ssh HOST trellis context relay`. Each request is a stream of one HTTP/2 session,
 * so a command needs one SSH login, also on Windows, whose ssh cannot share connections.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request } from 'node:http';
import { connect, performServerHandshake } from 'node:http2';
import { createConnection } from 'node:net';
import { Duplex, type Readable, type Writable } from 'node:stream';
import { reasonOf } from '../../base/errors.ts';
import { type Transport, unreachableError } from '../client.ts';
import type { Terminal } from '../../commands/terminal.ts';

/** The relay prints this first, which separates it from the output of login scripts. */
const greeting = 'trellis-relay 1\n';
/** HTTP/2's default of 64 KiB would limit uploads to that much per round trip. */
const settings = { initialWindowSize: 2 << 20 };

export async function connectBySsh(
  url: URL,
  { env, isInTty }: Terminal,
  timeoutMs: number,
): Promise<Omit<Transport, 'explain'>> {
  const options = [
    `ConnectTimeout=${timeoutMs / 1_000}`,
    'ServerAliveInterval=5',
    'RemoteCommand=none',
    'ClearAllForwardings=yes',
    ...(isInTty ? [] : ['BatchMode=yes']),
    ...(url.port ? [`Port=${url.port}`] : []),
  ];
  const user = url.username ? ['-l', decodeURIComponent(url.username)] : [];
  const target = ['--', url.hostname.replaceAll(/[[\]]/g, ''), 'trellis context relay'];
  const child = spawn('ssh', ['-T', ...options.map((one) => `-o${one}`), ...user, ...target], {
    env,
  });
  await new Promise<void>((resolve, reject) => {
    let [output, errors] = ['', ''];
    const onOutput = (chunk: Buffer): void => {
      output = (output + chunk.toString()).slice(-greeting.length);
      if (output !== greeting) return;
      child.stdout.off('data', onOutput).pause();
      resolve();
    };
    child.stdout.on('data', onOutput);
    child.stderr.on(
      'data',
      (chunk: Buffer) => (errors = (errors + chunk.toString()).slice(-1_000)),
    );
    child.on('error', (error) => reject(new Error(`cannot run ssh: ${reasonOf(error)}`)));
    child.on('close', () => reject(new Error(failureIn(errors))));
  });
  const pipes = duplexOf(child.stdout, child.stdin);
  const session = connect('http://relay', { settings, createConnection: () => pipes });
  const close = (): void => {
    session.destroy();
    child.kill();
    // A shared SSH connection may outlive this process and keep the pipes open.
    for (const stream of child.stdio) stream?.destroy();
  };
  session
    .on('connect', () => session.setLocalWindowSize(settings.initialWindowSize))
    .on('error', close);
  const open = (): Duplex => session.request({ ':method': 'CONNECT', ':authority': 'daemon' });
  return { close, request: (given) => request({ ...given, createConnection: open }) };
}

function failureIn(errors: string): string {
  if (errors.includes('error USAGE')) return 'its release of Trellis has no contexts; upgrade it';
  return (
    errors
      .trim()
      .split(/\r?\n/)
      .at(-1)!
      .replace(/^error \w+: /, '') || 'ssh exited without a message'
  );
}

/** Runs on the host, and connects each stream on standard input to the socket. */
export async function relay(socket: string): Promise<void> {
  const probe = createConnection(socket);
  await once(probe, 'connect').catch((cause: unknown) => {
    const todo =
      'connect as root, or as a member of the group trellis (create it, and then restart the daemon)';
    throw unreachableError(socket, cause, todo);
  });
  probe.destroy();
  const { stdin, stdout } = process;
  stdout.write(greeting);
  // The client speaks first, so that the greeting is the end of what it has received.
  await once(stdin, 'readable');
  const session = performServerHandshake(duplexOf(stdin, stdout), { settings });
  session.setLocalWindowSize(settings.initialWindowSize);
  session.on('stream', (stream) => {
    const daemon = createConnection(socket);
    stream.respond();
    stream.on('error', () => daemon.destroy()).on('close', () => daemon.destroy());
    daemon.on('error', () => stream.close());
    stream.pipe(daemon).pipe(stream);
  });
  await once(session, 'close');
}

function duplexOf(readable: Readable, writable: Writable): Duplex {
  // @ts-expect-error Node.js accepts a pair of its own streams, but its type declarations do not.
  return Duplex.from({ readable, writable });
}
