/** Programs that listen on this host, and the ports of SSH among them. */
import { mustRun, run } from './machine.ts';
import type { Machine } from './machine.ts';
import { isPort, isProtocol } from './policy.ts';
import type { Listener } from './wall.ts';

const sshPrograms = new Set(['sshd', 'dropbear', 'tinysshd']);
const programCharsMax = 32;

/** Sorted by port; without those on loopback. Rejects TOOL_MISSING, COMMAND_FAILED. */
export async function listenersOf(machine: Machine): Promise<readonly Listener[]> {
  return listenersIn(await mustRun(machine, ['ss', '-H', '-l', '-n', '-t', '-u', '-p']));
}

/** Of what `ss -Hlntup` prints. Pure. */
export function listenersIn(text: string): readonly Listener[] {
  const found = new Map<string, Listener>();
  for (const line of text.split('\n')) {
    const [protocol, , , , local = ''] = line.trim().split(/\s+/);
    const port = Number(local.split(':').at(-1));
    if (!isProtocol(protocol) || !isPort(port) || isLoopback(local)) continue;
    // A program names itself: its name is shown on terminals.
    const name = /users:\(\("([^"]*)"/.exec(line)?.[1] ?? '';
    const program = name.replaceAll(/[^\w .:/+-]/g, '_').slice(0, programCharsMax);
    const key = `${protocol}/${port}`;
    if (!found.has(key) || sshPrograms.has(program)) found.set(key, { protocol, port, program });
  }
  return [...found.values()].toSorted((a, b) => a.port - b.port);
}

function isLoopback(local: string): boolean {
  return /^(127\.|\[::1\]|\[::ffff:127\.)|%lo:/.test(local);
}

/** Ports on which SSH listens or will after its next start. On newer Ubuntu systemd listens, and sshd's own word is not asked. */
export async function sshPortsOf(machine: Machine): Promise<readonly number[]> {
  const [configured, sockets, listeners] = await Promise.all([
    run(machine, ['sshd', '-T']),
    run(machine, ['systemctl', 'show', '--property=Listen', 'ssh.socket', 'sshd.socket']),
    listenersOf(machine),
  ]);
  const running = listeners.filter((one) => one.protocol === 'tcp' && sshPrograms.has(one.program));
  const all = [
    ...sshPortsIn(configured.stdout, sockets.stdout),
    ...running.map(({ port }) => port),
  ];
  return [...new Set(all)].toSorted((a, b) => a - b);
}

/** Of what `sshd -T` and `systemctl show --property=Listen` print. Pure. */
export function sshPortsIn(configured: string, sockets: string): readonly number[] {
  return [
    ...configured.matchAll(/^(?:port |listenaddress \S+:)(\d+)\b/gm),
    ...sockets.matchAll(/^Listen=(?:\S*:)?(\d+) \(Stream\)/gm),
  ]
    .map(([, port]) => Number(port))
    .filter(isPort);
}

/** Changes when a program begins or ends to listen on TCP; far cheaper than asking who. */
export async function listeningMark(machine: Machine): Promise<string> {
  const text = await mustRun(machine, ['ss', '-H', '-l', '-n', '-t']);
  const places = text.split('\n').map((line) => line.trim().split(/\s+/)[3] ?? '');
  return places.toSorted().join();
}
