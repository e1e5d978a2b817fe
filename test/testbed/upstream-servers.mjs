// Upstream NTP and SMTP servers for tests, on the address in the first argument. SMTP sessions are printed.
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

const address = process.argv[2];
const ntpEpochMs = 2_208_988_800_000n;

const ntp = createSocket('udp4').bind(123, address);
ntp.on('message', (request, from) => {
  const response = Buffer.alloc(48);
  // Version 4, server mode, stratum 2, and a precision of a millisecond.
  response.set([0x24, 2, request[2], 0xf6]);
  request.copy(response, 24, 40, 48);
  const now = BigInt.asUintN(64, ((BigInt(Date.now()) + ntpEpochMs) << 32n) / 1000n);
  for (const offset of [16, 32, 40]) response.writeBigUInt64BE(now, offset);
  ntp.send(response, from.port, from.address);
});

function serveSmtp(socket) {
  let isData = false;
  socket.write('220 upstream\r\n');
  const lines = createInterface({ input: socket }).on('error', () => socket.destroy());
  lines.on('line', (line) => {
    console.log(line);
    if (isData && line !== '.') return;
    isData = line === 'DATA';
    if (line === 'QUIT') socket.end('221 bye\r\n');
    else if (line.startsWith('RCPT TO:<unknown@')) socket.write('550 no such user\r\n');
    else socket.write(isData ? '354 continue\r\n' : '250 ok\r\n');
  });
}

for (const port of [25, 587, 8025]) createServer(serveSmtp).listen(port, address);
