import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { Logger } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { expect, test } from 'vitest';
import { noiseWithCoalescedWrites } from '../../../daemon/net/coalesced-writes.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { eventually } from '../../await.ts';
import { bytes } from './cluster.ts';

async function encrypter(log: Logger) {
  const privateKey = await generateKeyPairFromSeed('Ed25519', systemRandom.bytes(32));
  const peerId = peerIdFromPrivateKey(privateKey);
  const make = noiseWithCoalescedWrites();
  type Components = Parameters<typeof make>[0];
  // This test does not negotiate a stream multiplexer.
  const upgrader = { getStreamMuxers: () => new Map() } as unknown as Components['upgrader'];
  return make({ privateKey, peerId, upgrader, logger: { forComponent: () => log } });
}

test("a message's length and ciphertext are sent in a single write", async () => {
  const [near, far] = multiaddrConnectionPair();
  const pieces: number[] = [];
  for (const side of [near, far])
    side.addEventListener('message', ({ data }) =>
      pieces.push('append' in data ? [...data].length : 1),
    );
  const [server, client] = await Promise.all([encrypter(far.log), encrypter(near.log)]);
  const [inbound, outbound] = await Promise.all([
    server.secureInbound(far),
    client.secureOutbound(near),
  ]);
  let received = '';
  inbound.connection.addEventListener('message', ({ data }) => {
    received += new TextDecoder().decode(data.subarray());
  });
  for (const word of ['hello ', 'to ', 'all']) outbound.connection.send(bytes(word));
  await eventually(() => received === 'hello to all', { withinMs: 5_000 });
  // The handshake accounts for three writes, and the messages for the rest.
  expect(pieces.length).toBeGreaterThan(3);
  expect(new Set(pieces)).toEqual(new Set([1]));
});
