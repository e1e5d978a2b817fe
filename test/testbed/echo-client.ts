/**
 * Probes the echo server of `echo-server.ts` from inside a host, and prints an `EchoReport` as JSON.
 * Arguments: ADDRESS PORT CONNECTIONS
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';

export interface EchoReport {
  /** How many connections were open at the same time and echoed. */
  readonly connections: number;
  /** What the server sent after the client had closed its direction. */
  readonly afterHalfClose: string;
  /** The reply to a datagram, if it came from the address that was asked. */
  readonly udp: string;
}

const [host = '', port, count] = process.argv.slice(2);
const soon = () => ({ signal: AbortSignal.timeout(5_000) });
const failed = (error: NodeJS.ErrnoException): string => error.code ?? error.message;

const open: Socket[] = [];
let isRefused = false;
async function openOne(): Promise<void> {
  const socket = connect(Number(port), host).on('error', () => (isRefused = true));
  socket.write('a');
  await once(socket, 'data', soon()).then(
    () => open.push(socket),
    () => (isRefused = true),
  );
}
for (let left = Number(count); left > 0 && !isRefused; left -= 50)
  await Promise.all(Array.from({ length: Math.min(50, left) }, openOne));

const closing = connect({ port: Number(port), host, ...soon() }).end('b');
const afterHalfClose = await text(closing).catch(failed);

// A connected socket drops replies from any other address.
const datagrams = createSocket('udp6');
datagrams.connect(Number(port), host, () => datagrams.send('c'));
const udp = await once(datagrams, 'message', soon()).then(([reply]) => String(reply), failed);

const connections = open.filter(({ readableEnded, destroyed }) => !readableEnded && !destroyed);
const report: EchoReport = { connections: connections.length, afterHalfClose, udp };
process.stdout.write(JSON.stringify(report), () => process.exit());
