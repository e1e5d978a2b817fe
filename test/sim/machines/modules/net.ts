/** `node:net` on simulated sockets. */
import { SimServer, SimSocket, type Address } from '../socket.ts';

export { BlockList, isIP, isIPv4, isIPv6 } from 'node:net';

export function connect(address: Address): SimSocket {
  return SimSocket.connect(address);
}

export function createServer(accept?: (socket: SimSocket) => void): SimServer {
  return new SimServer(accept);
}
