/** `node:net` on simulated sockets. */
import * as real from 'node:net';
import type { Duplex } from 'node:stream';
import { pipeOf } from '../named-pipe.ts';
import { SimServer, SimSocket, type Address } from '../socket.ts';
import { closeSync, inodeOf } from './fs.ts';

export const { BlockList, isIP, isIPv4, isIPv6 } = real;

export function connect(address: Address): SimSocket {
  return SimSocket.connect(address);
}

export function createServer(accept?: (socket: SimSocket) => void): SimServer {
  return new SimServer(accept);
}

/** The product constructs a socket only for a named pipe that it has opened. */
export function Socket({ fd }: { readonly fd: number }): Duplex {
  const pipe = pipeOf(inodeOf(fd));
  closeSync(fd);
  return pipe;
}
