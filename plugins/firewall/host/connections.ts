/**
 * Lists tracked connections and closes those that new rules forbid. The table's first rule would otherwise keep
 * accepting established connections.
 */
import { mustRun, run, type Machine } from './machine.ts';
import { addressOf } from './networks.ts';
import type { Attempt } from './verdict.ts';
import { bracketed, type HostAddress } from '../../../crdt/addresses/host-address.ts';
import type { Port } from './policy.ts';

export interface Connection extends Attempt {
  /** The destination port after address translation. */
  readonly answeredAt: number;
  /** False if the connection has closed and is only still tracked. */
  readonly isOpen: boolean;
}

/** With more ports than this, all connections are listed at once instead of per port. */
const portsMax = 4;
/** The maximum number of clients to disconnect at a time, because each one requires running two commands. */
export const closedMax = 100;
/** A line of `conntrack -L`. */
const linePattern =
  /^(tcp|udp) +\d+ \d+ (?:([A-Z_\d]+) )?src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) (?:packets=\d+ bytes=\d+ )?src=\S+ dst=\S+ sport=(\d+)/gm;

/**
 * Lists the connections that got a reply, one per client and port. If `ports` is null, covers all ports. Rejects with
 * TOOL_MISSING or COMMAND_FAILED.
 */
export async function connectionsOf(
  machine: Machine,
  ports: readonly Port[] | null,
): Promise<readonly Connection[]> {
  const filters =
    ports === null || ports.length > portsMax
      ? [[]]
      : ports.map(({ protocol, port }) => ['-p', protocol, '--orig-port-dst', String(port)]);
  const texts: string[] = [];
  for (const filter of filters)
    for (const family of ['ipv4', 'ipv6'])
      texts.push(await mustRun(machine, ['conntrack', '-L', '-f', family, ...filter]));
  const text = texts.join('\n');
  const found = new Map<string, Connection>();
  for (const [, protocol, state, from = '', to = '', port, at] of text.matchAll(linePattern)) {
    const key = `${protocol} ${from} ${to} ${port}`;
    if (found.get(key)?.isOpen === true) continue;
    const [source, destination] = [addressOf(from), addressOf(to)];
    if (source === null || destination === null) continue;
    found.set(key, {
      protocol: protocol === 'udp' ? 'udp' : 'tcp',
      source,
      destination,
      port: Number(port),
      answeredAt: Number(at),
      isOpen: state !== 'TIME_WAIT' && state !== 'CLOSE',
    });
  }
  return [...found.values()];
}

export async function closeConnection(machine: Machine, connection: Attempt): Promise<void> {
  const { protocol, source, destination, port } = connection;
  // Kill the socket as well as the conntrack entry. Otherwise the local process could send a packet first, which would
  // make the kernel track and accept the connection again. If `ss` is missing, the connection is only cut by the
  // client's next packet.
  const [from, to] = [bracketed(source as HostAddress), bracketed(destination as HostAddress)];
  const socket = ['dst', from, 'src', `${to}:${port}`];
  if (protocol === 'tcp') await run(machine, ['ss', '-K', '-H', '-t', '-n', ...socket]);
  const which = ['--orig-src', source, '--orig-dst', destination, '--orig-port-dst', String(port)];
  // Ignore exit code 1, which means that the connection has already closed.
  await run(machine, ['conntrack', '-D', '-p', protocol, ...which]);
}
