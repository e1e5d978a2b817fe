/** An image that echoes TCP and UDP on port 7, and says "bye" when a TCP client has finished sending. */
import { resolve } from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { EchoReport } from './echo-client.ts';
import { makeImage } from './image.ts';

/** Perl holds thousands of connections in one small process. The numbers are AF_INET, SOCK_STREAM and SOCK_DGRAM. */
const server = `
my $place = pack 'S n x12', 2, 7;
socket my $tcp, 2, 1, 0; bind $tcp, $place or die; listen $tcp, 4096;
socket my $udp, 2, 2, 0; bind $udp, $place or die;
my (%clients, $watched, $data);
vec($watched, fileno $_, 1) = 1 for $tcp, $udp;
while (select my $ready = $watched, undef, undef, undef) {
  if (vec $ready, fileno $udp, 1) { my $from = recv $udp, $data, 2000, 0; send $udp, $data, 0, $from }
  if (vec $ready, fileno $tcp, 1) { accept my $new, $tcp; $clients{fileno $new} = $new; vec($watched, fileno $new, 1) = 1 }
  my $bits = unpack 'b*', $ready;
  while ($bits =~ /1/g) {
    my $number = pos($bits) - 1;
    my $client = $clients{$number} or next;
    if (sysread $client, $data, 2000) { syswrite $client, $data; next }
    syswrite $client, 'bye';
    vec($watched, $number, 1) = 0;
    close delete $clients{$number};
  }
}`;

export function echoImage(host: LocalHost, reference: string): Promise<string> {
  return makeImage(host, reference, {
    programs: ['/usr/bin/perl'],
    files: { '/echo.pl': server },
    command: ['sh', '-c', 'ulimit -n $(ulimit -H -n); trap "" PIPE; exec perl /echo.pl'],
  });
}

export async function probeEcho(
  from: LocalHost,
  address: string,
  port: number,
  connections = 1,
  enter: readonly string[] = [],
): Promise<EchoReport> {
  const client = [...enter, process.execPath, resolve('test/testbed/echo-client.ts')];
  const args = [address, String(port), String(connections)];
  return JSON.parse(await from.mustExec([...client, ...args], { timeoutMs: 60_000 })) as EchoReport;
}
