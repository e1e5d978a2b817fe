/**
 * A test agent that runs in one network namespace. It listens and connects on request, reading one JSON command per
 * line and writing one JSON result.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer, isIPv6, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

export interface Connection {
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly isUdp?: true;
}

/**
 * The result of a connection attempt. `silent` means that the packet was dropped, and `reset` that it arrived at a port
 * with no listener.
 */
export type Outcome = 'open' | 'silent' | 'reset';

const held = new Map<string, { socket: Socket; heard: number }>();
const hammers = new Map<string, { timer: NodeJS.Timeout; tries: Promise<Outcome>[] }>();

function attempt({ from, to, port, isUdp }: Connection, patienceMs: number): Promise<Outcome> {
  return new Promise((resolve) => {
    const socket = isUdp
      ? createSocket(isIPv6(to) ? 'udp6' : 'udp4')
      : connect({ host: to, port, localAddress: from });
    const timer = setTimeout(() => done('silent'), patienceMs);
    const done = (outcome: Outcome): void => {
      clearTimeout(timer);
      socket.removeAllListeners().on('error', () => undefined);
      if ('resetAndDestroy' in socket) socket.destroy();
      else socket.close();
      resolve(outcome);
    };
    socket.on('error', () => done('reset'));
    if ('resetAndDestroy' in socket) socket.on('connect', () => done('open'));
    else socket.on('message', () => done('open')).bind(0, from, () => socket.send('?', port, to));
  });
}

const commands = {
  attempt,
  /** Listens on a port. With `chats`, the server sends data unprompted, fifty times a second. */
  listen: (port: number, how: 'tcp' | 'udp' | 'chats' = 'tcp') =>
    new Promise<void>((resolve) => {
      if (how === 'udp') {
        const socket = createSocket('udp6');
        socket.on('message', (_bytes, { port: back, address }) => socket.send('!', back, address));
        return void socket.bind(port, resolve);
      }
      createServer((client) => {
        const timer = how === 'chats' ? setInterval(() => client.write('.'), 20) : undefined;
        client.on('error', () => client.destroy()).on('close', () => clearInterval(timer));
        client.pipe(client);
      }).listen({ port, backlog: 4_096 }, resolve);
    }),
  hold: (name: string, { from, to, port }: Connection) =>
    new Promise<void>((resolve) => {
      const one = { socket: connect({ host: to, port, localAddress: from }, resolve), heard: 0 };
      one.socket.on('data', (bytes) => (one.heard += bytes.length)).on('error', () => undefined);
      held.set(name, one);
    }),
  /** Sends data on an open connection and returns whether a response arrived in time. */
  answers: (name: string, patienceMs: number) =>
    new Promise<boolean>((resolve) => {
      const socket = held.get(name)?.socket;
      if (socket === undefined || socket.destroyed) return resolve(false);
      setTimeout(() => resolve(false), patienceMs);
      socket.once('data', () => resolve(true)).write('?');
    }),
  heard: (name: string) => held.get(name)?.heard ?? 0,
  hammer: (name: string, way: Connection, everyMs: number, patienceMs: number) => {
    const tries: Promise<Outcome>[] = [];
    const timer = setInterval(() => tries.push(attempt(way, patienceMs)), everyMs);
    hammers.set(name, { timer, tries });
  },
  /** Stops the repeated connection attempts and returns their results in order. */
  rest: (name: string) => {
    clearInterval(hammers.get(name)?.timer);
    return Promise.all(hammers.get(name)?.tries ?? []);
  },
};

export type Commands = typeof commands;

async function handleCommand(line: string): Promise<void> {
  const [id, name, ...words] = JSON.parse(line) as [number, keyof Commands, ...unknown[]];
  const answer = await (commands[name] as (...all: unknown[]) => unknown)(...words);
  process.stdout.write(`${JSON.stringify([id, answer ?? null])}\n`);
}

createInterface({ input: process.stdin })
  .on('line', (line) => void handleCommand(line))
  .on('close', () => process.exit(0));
