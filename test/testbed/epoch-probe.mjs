// A shared resource that checks fencing tokens. It receives "<epoch> <ns> <host>" datagrams on port 7000, and accepts
// only those whose epoch is at least the highest seen so far. It writes the accepted and refused counts to a file every
// 50 ms.
import { createSocket } from 'node:dgram';
import { renameSync, writeFileSync } from 'node:fs';

const [file = ''] = process.argv.slice(2);
const state = { highest: 0, accepted: 0, refused: 0, refusedFrom: {}, fell: 0 };
let lastAccepted = 0;
const socket = createSocket('udp4');
socket.on('message', (message) => {
  const [epochText = '', , host = ''] = message.toString().trim().split(' ');
  const epoch = Number(epochText);
  if (!Number.isInteger(epoch)) return;
  if (epoch < state.highest) {
    state.refused++;
    state.refusedFrom[host] = (state.refusedFrom[host] ?? 0) + 1;
    return;
  }
  if (epoch < lastAccepted) state.fell++;
  lastAccepted = epoch;
  state.highest = epoch;
  state.accepted++;
});
socket.bind(7000);
setInterval(() => {
  writeFileSync(`${file}.tmp`, JSON.stringify(state));
  renameSync(`${file}.tmp`, file);
}, 50);
