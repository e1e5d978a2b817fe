/** Connects guards without encryption. Each side first sends its public key, and then whole frames. */
import { once } from 'node:events';
import { hex } from '../../../../crdt/ids.ts';
import { keyPairFromSeed } from './signatures.ts';
import type { Frame, OpenChannel } from '../../../../daemon/guard/mesh/secure-channel.ts';
import type { SimSocket } from '../socket.ts';

export function channelOpener(seed: Uint8Array): OpenChannel {
  const ownKey = hex(keyPairFromSeed(seed).publicKey);
  return async (given, _direction, signal) => {
    const socket = given as unknown as SimSocket;
    socket.write(ownKey);
    const [key] = (await once(socket, 'data', { signal })) as [Buffer];
    return (events) => {
      socket.on('data', (frame: Frame) => events.onFrame(frame));
      socket.once('close', () => events.onClose());
      return {
        leaseKey: key.toString(),
        send: ({ kind, body }) => void socket.write({ kind, body: body.slice() }),
        queuedBytes: 0,
        close: () => void socket.destroy(),
        end: () => void socket.end(),
      };
    };
  };
}
