/** Finds the processes that listen on this host, and which ports SSH uses. */
import { mustRun, run, type Machine } from './machine.ts';
import { isProtocol } from './policy.ts';
import type { Listener } from './allowlist.ts';
import { isPort } from '../../shared/network-rules.ts';

const sshPrograms = new Set(['sshd', 'dropbear', 'tinysshd']);
const programCharsMax = 32;

/** Lists non-loopback listeners, sorted by port. Rejects with TOOL_MISSING or COMMAND_FAILED. */
export async function listenersOf(machine: Machine): Promise<readonly Listener[]> {
  const text = await mustRun(machine, ['ss', '-H', '-l', '-n', '-t', '-u', '-p']);
  const found = new Map<string, Listener>();
  for (const line of text.split('\n')) {
    const [protocol, , , , local = ''] = line.trim().split(/\s+/);
    const port = Number(local.split(':').at(-1));
    if (!isProtocol(protocol) || !isPort(port) || isLoopback(local)) continue;
    // Sanitize the name, because a process chooses it freely and it is printed to terminals.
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

/**
 * Returns the ports that SSH listens on now or will after its next start. On newer Ubuntu releases systemd owns the
 * socket, so sshd's configuration is not enough.
 */
export async function sshPortsOf(machine: Machine): Promise<readonly number[]> {
  const [configured, sockets, listeners] = await Promise.all([
    run(machine, ['sshd', '-T']),
    run(machine, ['systemctl', 'show', '--property=Listen', 'ssh.socket', 'sshd.socket']),
    listenersOf(machine),
  ]);
  const running = listeners.filter((one) => one.protocol === 'tcp' && sshPrograms.has(one.program));
  const declared = [
    ...configured.stdout.matchAll(/^(?:port |listenaddress \S+:)(\d+)\b/gm),
    ...sockets.stdout.matchAll(/^Listen=(?:\S*:)?(\d+) \(Stream\)/gm),
  ].map(([, port]) => Number(port));
  const all = [...declared.filter(isPort), ...running.map(({ port }) => port)];
  return [...new Set(all)].toSorted((a, b) => a - b);
}

/** Returns a fingerprint of the listening TCP sockets. This is much cheaper than finding out which processes own them. */
export async function listeningMark(machine: Machine): Promise<string> {
  const text = await mustRun(machine, ['ss', '-H', '-l', '-n', '-t']);
  const places = text.split('\n').map((line) => line.trim().split(/\s+/)[3] ?? '');
  return places.toSorted().join();
}
