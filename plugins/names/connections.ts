/**
 * Ends the TCP connections that lead to where an exclusive service has been and is not any more.
 *
 * A host without power says nothing, and whoever waits for an answer sends nothing that could meet the new rules: so the
 * kernel is told to forget the way, and the clients of this host, in whichever network namespace they live, are told that
 * their connection is over. Who has only begun to connect goes on, and reaches the new target with its next try.
 */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { runTool } from '../shared/tools.ts';

interface Client {
  readonly address: string;
  readonly port: string;
  /** The address and port that the client believes to be connected to. */
  readonly to: string;
}

/** In one call of a tool. */
const clientsMax = 100;

/**
 * `addresses`: at which clients reach the service; `number`: its port there; `target`: 'address:port' that is gone. Returns false
 * when conntrack is missing.
 */
export async function endConnections(
  addresses: readonly string[],
  number: string,
  target: string,
  signal: AbortSignal,
): Promise<boolean> {
  const [host = '', port = ''] = target.split(':');
  const end = ['--orig-port-dst', number, '--reply-src', host, '--reply-port-src', port];
  for (const address of addresses) {
    const which = ['-p', 'tcp', '--orig-dst', address, ...end];
    const { isMissing, stdout } = await runTool('conntrack', ['-L', ...which], { signal });
    if (isMissing) return false;
    // First: whoever is interrupted here finds them again.
    await tellClients(clientsIn(stdout), number, signal);
    signal.throwIfAborted();
    // Exit code 1: there was no such connection.
    await runTool('conntrack', ['-D', ...which], { signal });
  }
  return true;
}

/**
 * Of what conntrack prints: who is connected, by the first addresses of each line. Who has only begun to connect tries again by
 * itself, and is not looked for.
 */
export function clientsIn(text: string): readonly Client[] {
  return text.split('\n').flatMap((line) => {
    const address = /\bsrc=([\d.]+)/.exec(line)?.[1];
    const to = /\bdst=([\d.]+)/.exec(line)?.[1];
    const port = /\bsport=(\d+)/.exec(line)?.[1];
    if (!line.includes(' ESTABLISHED ')) return [];
    if (address === undefined || to === undefined || port === undefined) return [];
    return [{ address, port, to }];
  });
}

async function tellClients(
  clients: readonly Client[],
  number: string,
  signal: AbortSignal,
): Promise<void> {
  if (clients.length === 0) return;
  for (const pid of await onePidPerNetwork()) {
    const here = await addressesOf(pid);
    const own = clients.filter(({ address }) => here.includes(` ${address}\n`));
    for (let at = 0; at < own.length; at += clientsMax) {
      const sockets = own.slice(at, at + clientsMax).map(({ address, port, to }) => {
        const mapped = `( src [::ffff:${address}] and dst [::ffff:${to}] )`;
        return `( ( ( src ${address} and dst ${to} ) or ${mapped} ) and sport = :${port} )`;
      });
      const filter = `( ${sockets.join(' or ')} ) and dport = :${number}`;
      const ss = ['ss', '-K', '-H', '-t', '-n', 'state', 'established', filter];
      // A kernel that cannot do this leaves it to what the client sends next.
      await runTool('nsenter', [`--net=/proc/${pid}/ns/net`, ...ss], { signal });
    }
  }
}

/** Of every network namespace that has processes which can be seen from here. */
async function onePidPerNetwork(): Promise<readonly string[]> {
  const found = new Map<string, string>();
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const network = await readlink(`/proc/${pid}/ns/net`).catch(unseen);
    if (network !== '' && !found.has(network)) found.set(network, pid);
  }
  return [...found.values()];
}

/** The kernel's table of addresses and networks there, each address at the end of a line. */
function addressesOf(pid: string): Promise<string> {
  return readFile(`/proc/${pid}/net/fib_trie`, 'utf8').catch(unseen);
}

/** Processes end while they are looked at, with their namespaces, and some may not be looked at: nobody there is a client. */
function unseen(): string {
  return '';
}
