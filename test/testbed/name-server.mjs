// A test DNS server that answers every query with the same IPv4 address. Its arguments are the address to listen on and
// the address to return.
import { createSocket } from 'node:dgram';

const [address, answer] = process.argv.slice(2);
const headerBytes = 12;
const socket = createSocket('udp4');
socket.on('message', (question, from) => {
  const nameEnd = question.indexOf(0, headerBytes);
  const asked = question.subarray(headerBytes, nameEnd + 5);
  const header = Buffer.from([question[0], question[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0]);
  const record = [0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...answer.split('.').map(Number)];
  socket.send(Buffer.concat([header, asked, Buffer.from(record)]), from.port, from.address);
});
socket.bind(53, address);
