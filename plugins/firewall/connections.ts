/** Connections that the kernel tracks, and how those are ended that new rules forbid: the table's first rule would let them live. */
import { mustRun, run } from './machine.ts';
import type { Machine } from './machine.ts';
import { addressOf, isIpv6 } from './networks.ts';
import type { Attempt } from './verdict.ts';

export interface Connection extends Attempt {
  /** Port at which it arrived, after translation. */
  readonly answeredAt: number;
  /** False: it is over, and only remembered. */
  readonly isOpen: boolean;
}

/** With more ports all connections are read once, instead of those of each. */
const portsMax = 4;
/** Clients whose connections one round ends; two processes for each. */
export const endedMax = 100;

/** Answered connections, one for each client and port. `ports` null: all. Rejects TOOL_MISSING, COMMAND_FAILED. */
export async function connectionsOf(
  machine: Machine,
  ports: readonly Pick<Attempt, 'protocol' | 'port'>[] | null,
): Promise<readonly Connection[]> {
  const filters =
    ports === null || ports.length > portsMax
      ? [[]]
      : ports.map(({ protocol, port }) => ['-p', protocol, '--orig-port-dst', String(port)]);
  const texts: string[] = [];
  for (const filter of filters)
    for (const family of ['ipv4', 'ipv6'])
      texts.push(await mustRun(machine, ['conntrack', '-L', '-f', family, ...filter]));
  return connectionsIn(texts.join('\n'));
}

const linePattern =
  /^(tcp|udp) +\d+ \d+ (?:([A-Z_\d]+) )?src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) (?:packets=\d+ bytes=\d+ )?src=\S+ dst=\S+ sport=(\d+)/gm;

/** Of what `conntrack -L` prints. Pure. */
export function connectionsIn(text: string): readonly Connection[] {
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

export async function endConnection(machine: Machine, connection: Attempt): Promise<void> {
  const { protocol, source, destination, port } = connection;
  const bracketed = (address: string): string => (isIpv6(address) ? `[${address}]` : address);
  // A program of the host that speaks first would have the connection taken up again. Without ss, the client's next packet ends it.
  if (protocol === 'tcp')
    await run(machine, [
      'ss',
      '-K',
      '-H',
      '-t',
      '-n',
      'dst',
      bracketed(source),
      'src',
      `${bracketed(destination)}:${port}`,
    ]);
  const which = ['--orig-src', source, '--orig-dst', destination, '--orig-port-dst', String(port)];
  // Exit code 1: it has ended by itself meanwhile.
  await run(machine, ['conntrack', '-D', '-p', protocol, ...which]);
}
