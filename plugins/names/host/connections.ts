/** Removes outdated connections from the kernel's connection tracking. */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { runTool } from '../../../daemon/system/tools.ts';

interface Client {
  readonly address: string;
  readonly port: string;
  /** The address that the client connected to, before translation. */
  readonly to: string;
  readonly toPort: string;
}

/** The maximum number of clients per call to `ss`. */
const clientsMax = 100;

/**
 * Closes TCP connections to the previous instance of an exclusive service (one that runs on one host at a time) after
 * it has moved.
 *
 * A host that lost power sends nothing, and a client that waits for a response sends no packets that could hit the new
 * rules. So the connection tracking entries are deleted, and the sockets of local clients are closed in every network
 * namespace. Clients that are still connecting are left alone, and reach the new target on their next attempt.
 *
 * `target` is the previous instance ('address:port'), which clients reached on port `number` of one of `addresses`.
 * If `number` is null, `target` is an address and all ports are closed. Returns false if conntrack is not installed.
 */
export async function closeConnections(
  addresses: readonly string[],
  number: string | null,
  target: string,
  signal: AbortSignal,
): Promise<boolean> {
  const [host = '', port = ''] = target.split(':');
  const end = [
    '--reply-src',
    host,
    ...(number === null ? [] : ['--orig-port-dst', number, '--reply-port-src', port]),
  ];
  const { isMissing, stdout } = await runTool('conntrack', ['-L', '-p', 'tcp', ...end], { signal });
  if (isMissing) return false;
  const byAddress = Map.groupBy(stdout.split('\n'), (line) => /\bdst=([\d.]+)/.exec(line)?.[1]);
  for (const [address = '', lines] of byAddress) {
    if (!addresses.includes(address)) continue;
    // Close the sockets before deleting the conntrack entries, because an interrupted run needs those entries to find
    // the clients again.
    await closeClientSockets(clientsIn(lines.join('\n')), signal);
    signal.throwIfAborted();
    // Ignore exit code 1, which means that there was no such connection.
    await runTool('conntrack', ['-D', '-p', 'tcp', '--orig-dst', address, ...end], { signal });
  }
  return true;
}

/** An address at which clients reach a service. A null port stands for all ports. */
export interface Destination {
  readonly address: string;
  readonly port: number | null;
}

/**
 * Closes the local connections to these destinations that the kernel no longer tracks.
 *
 * The guard drops the packets with which a fenced container would close its connections, and Docker deletes their
 * conntrack entries when the container exits. `closeConnections` then finds no clients on the container's own host.
 */
export async function closeUntracked(
  destinations: readonly Destination[],
  signal: AbortSignal,
): Promise<void> {
  // Every network namespace has loopback addresses of its own.
  const routed = destinations.filter(({ address }) => !address.startsWith('127.'));
  if (routed.length === 0) return;
  const isToService = ({ to, toPort }: Client): boolean =>
    routed.some(({ address, port }) => address === to && String(port ?? toPort) === toPort);
  const clients: Client[] = [];
  for (const pid of await onePidPerNetwork())
    for (const table of ['tcp', 'tcp6']) {
      const text = await readFile(`/proc/${pid}/net/${table}`, 'utf8').catch(() => '');
      clients.push(...establishedIn(text).filter(isToService));
    }
  if (clients.length === 0) return;
  // List the entries last, so that a connection to the new instance always has one.
  const { code, stdout } = await runTool('conntrack', ['-L', '-p', 'tcp'], { signal });
  if (code !== 0) return;
  const tracked = new Set(clientsIn(stdout).map(formatClient));
  const untracked = clients.filter((client) => !tracked.has(formatClient(client)));
  await closeClientSockets(untracked, signal);
}

function formatClient({ address, port, to, toPort }: Client): string {
  return `${address}:${port} ${to}:${toPort}`;
}

/** Parses the established IPv4 connections in a /proc/net/tcp or tcp6 table. */
export function establishedIn(text: string): readonly Client[] {
  const end = '(?:0{16}FFFF0000)?([0-9A-F]{8}):([0-9A-F]{4})';
  const addressOf = (hex: string): string => Buffer.from(hex, 'hex').toReversed().join('.');
  const portOf = (hex: string): string => String(Number.parseInt(hex, 16));
  return [...text.matchAll(new RegExp(`^ *\\d+: ${end} ${end} 01 `, 'gm'))].map(
    ([, address = '', port = '', to = '', toPort = '']) => ({
      address: addressOf(address),
      port: portOf(port),
      to: addressOf(to),
      toPort: portOf(toPort),
    }),
  );
}

/**
 * Parses the established clients from conntrack's output, using the first addresses on each line. Clients that are
 * still connecting retry by themselves and are skipped.
 */
export function clientsIn(text: string): readonly Client[] {
  const pattern = / ESTABLISHED src=([\d.]+) dst=([\d.]+) sport=(\d+) dport=(\d+)/g;
  return [...text.matchAll(pattern)].map(([, address = '', to = '', port = '', toPort = '']) => {
    return { address, port, to, toPort };
  });
}

async function closeClientSockets(clients: readonly Client[], signal: AbortSignal): Promise<void> {
  if (clients.length === 0) return;
  for (const pid of await onePidPerNetwork()) {
    const here = await addressesOf(pid);
    const own = clients.filter(({ address }) => here.includes(` ${address}\n`));
    for (let at = 0; at < own.length; at += clientsMax) {
      const sockets = own.slice(at, at + clientsMax).map(({ address, port, to, toPort }) => {
        const mapped = `( src [::ffff:${address}] and dst [::ffff:${to}] )`;
        return `( ( ( src ${address} and dst ${to} ) or ${mapped} ) and sport = :${port} and dport = :${toPort} )`;
      });
      const filter = `( ${sockets.join(' or ')} )`;
      const ss = ['ss', '-K', '-H', '-t', '-n', 'state', 'established', filter];
      // If the kernel cannot kill sockets, the connection fails on the client's next packet.
      await runTool('nsenter', [`--net=/proc/${pid}/ns/net`, ...ss], { signal });
    }
  }
}

/** Returns a process in the network namespace that has this address. */
export async function pidAt(address: string): Promise<string | undefined> {
  for (const pid of await onePidPerNetwork())
    if ((await addressesOf(pid)).includes(` ${address}\n`)) return pid;
  return undefined;
}

/** Returns one PID for each network namespace that has visible processes. Processes may exit during the scan. */
async function onePidPerNetwork(): Promise<readonly string[]> {
  const found = new Map<string, string>();
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const network = await readlink(`/proc/${pid}/ns/net`).catch(() => '');
    if (network !== '' && !found.has(network)) found.set(network, pid);
  }
  return [...found.values()];
}

/** Reads the routing trie of a process's network namespace, which has each address at the end of a line. */
function addressesOf(pid: string): Promise<string> {
  return readFile(`/proc/${pid}/net/fib_trie`, 'utf8').catch(() => '');
}

/**
 * Forgets the attempts to connect to a host that is no longer a target and has not responded. Each client repeats its
 * attempt within seconds, which then reaches another instance instead of hanging. Never rejects.
 */
export async function forgetUnanswered(address: string, signal: AbortSignal): Promise<void> {
  const which = ['-p', 'tcp', '--reply-src', address, '--state', 'SYN_SENT'];
  await runTool('conntrack', ['-D', ...which], { signal });
}

/** The conntrack states of connections that were closed normally or reset. */
const closedStates = ['TIME_WAIT', 'CLOSE'];

/**
 * Removes a container's closed connections from connection tracking before it stops, so that the engine does not have
 * to.
 *
 * The kernel tracks a closed connection for two minutes. When a container stops, the engine reads the whole table and
 * then deletes that address's entries by their client side. A client that has reused one of those ports for another
 * instance in the meantime loses its NAT entry in the middle of a request. The conntrack tool deletes each entry as it
 * reads it, which leaves almost no such window.
 *
 * Never rejects: if conntrack is missing or not permitted, Docker removes the entries itself.
 */
export async function forgetClosed(address: string, signal: AbortSignal): Promise<void> {
  for (const state of closedStates)
    await runTool('conntrack', ['-D', '-p', 'tcp', '--reply-src', address, '--state', state], {
      signal,
    });
}

/** With more changed ports than this, all UDP flows to the address are deleted at once. */
const flushedPortsMax = 64;

/**
 * Deletes the tracked flows of UDP ports whose targets changed, because datagrams of a known flow bypass the new rules.
 * Returns false if conntrack is not installed.
 */
export async function flushUdp(
  addresses: readonly string[],
  ports: readonly number[],
  signal?: AbortSignal,
): Promise<boolean> {
  if (ports.length === 0) return true;
  const choices =
    ports.length > flushedPortsMax ? [[]] : ports.map((port) => ['--orig-port-dst', String(port)]);
  for (const address of addresses) {
    for (const choice of choices) {
      // Ignore exit code 1, which means that there was no such flow.
      const args = ['-D', '-p', 'udp', '--orig-dst', address, ...choice];
      if ((await runTool('conntrack', args, { signal })).isMissing) return false;
    }
  }
  return true;
}
