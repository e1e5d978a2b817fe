/** `node:net` on simulated sockets. */
import * as real from 'node:net';
import { SimServer, SimSocket, type Address } from '../socket.ts';

export const { BlockList, isIP, isIPv4, isIPv6 } = real;

export function connect(address: Address): SimSocket {
  return SimSocket.connect(address);
}

export function createServer(accept?: (socket: SimSocket) => void): SimServer {
  return new SimServer(accept);
}
