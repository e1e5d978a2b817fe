/** Finds the process that listens on a port of this host, and describes it for users. */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { isIPv4 } from 'node:net';

export interface PortOwner {
  /** The display name, such as 'nginx (process 812)'. */
  readonly name: string;
  /** The container address that docker-proxy forwards the port to, or null if it is a different program. */
  readonly container: string | null;
  /** The process's command line. */
  readonly words: readonly string[];
}

/** Caches owners by socket, because finding one requires scanning the open files of all processes. */
const known = new Map<string, PortOwner>();
const knownMax = 1_000;

const unknown: PortOwner = { name: 'another program', container: null, words: [] };

/**
 * Returns the owner of a port. Processes of other users or PID namespaces are not visible, and are called 'another
 * program'.
 */
export async function ownerOf(protocol: 'tcp' | 'udp', port: number): Promise<PortOwner> {
  return (await listenerOn(port, protocol)) ?? unknown;
}

/** Returns the process that listens on a port, or null if there is none. */
export async function listenerOn(
  port: number,
  protocol: 'tcp' | 'udp' = 'tcp',
): Promise<PortOwner | null> {
  const sockets = new Set<string>();
  for (const family of ['', '6']) {
    const text = await readFile(`/proc/self/net/${protocol}${family}`, 'utf8').catch(emptyOnError);
    for (const one of listeningSockets(text, protocol))
      if (one.port === port) sockets.add(`socket:[${one.inode}]`);
    // The IPv6 socket beside an IPv4 one may be Trellis's own proxy, which is not the owner to report.
    if (sockets.size > 0) break;
  }
  if (sockets.size === 0) return null;
  const key = [...sockets].join();
  const before = known.get(key);
  if (before !== undefined) return before;
  const owner = await processWith(sockets);
  if (known.size >= knownMax) known.clear();
  known.set(key, owner);
  return owner;
}

async function processWith(sockets: ReadonlySet<string>): Promise<PortOwner> {
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const files = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const links = await Promise.all(
      files.map((file) => readlink(`/proc/${pid}/fd/${file}`).catch(emptyOnError)),
    );
    if (links.some((link) => sockets.has(link))) return await describe(pid);
  }
  return unknown;
}

/** Parses the listening sockets in a /proc/net/{tcp,udp}{,6} table. Addresses stay in the kernel's hex format. */
export function listeningSockets(
  text: string,
  protocol: 'tcp' | 'udp',
): { address: string; port: number; inode: string | undefined }[] {
  // The state is LISTEN for TCP, and unconnected for UDP.
  const state = protocol === 'tcp' ? '0A' : '07';
  return text.split('\n').flatMap((line) => {
    const fields = line.trim().split(/\s+/);
    const [address = '', port = ''] = fields[1]?.split(':') ?? [];
    if (fields[3] !== state) return [];
    return { address, port: Number.parseInt(port, 16), inode: fields[9] };
  });
}

async function describe(pid: string): Promise<PortOwner> {
  const name = (await readFile(`/proc/${pid}/comm`, 'utf8').catch(emptyOnError)).trim();
  const words = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(emptyOnError)).split('\0');
  const at = words.indexOf('-container-ip');
  const container = at < 0 ? '' : (words[at + 1] ?? '');
  if (isIPv4(container)) return { name: `the container at ${container}`, container, words };
  return { name: `${name || 'a program'} (process ${pid})`, container: null, words };
}

/** Ignores read errors, because processes may exit during the scan. */
function emptyOnError(): string {
  return '';
}
