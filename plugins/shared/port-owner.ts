/** Finds the program that listens on a port of this host, as people know it. */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { isIPv4 } from 'node:net';

export interface PortOwner {
  /** E.g. 'nginx (process 812)'. */
  readonly name: string;
  /** Where an engine leads what comes to it; null: it is no engine's. */
  readonly container: string | null;
}

interface Listener extends PortOwner {
  /** Command line of the process. */
  readonly words: readonly string[];
}

/** By the sockets: to find the process takes a look at all files of all processes, and is done once. */
const known = new Map<string, Listener>();
const knownMax = 1_000;

const unknown: Listener = { name: 'another program', container: null, words: [] };

/** Programs of other users and of other process namespaces are not seen: then it is 'another program'. */
export async function ownerOf(protocol: 'tcp' | 'udp', port: number): Promise<PortOwner> {
  const { name, container } = (await listenerOn(port, protocol)) ?? unknown;
  return { name, container };
}

/** Null: nobody listens there. */
export async function listenerOn(
  port: number,
  protocol: 'tcp' | 'udp' = 'tcp',
): Promise<Listener | null> {
  const sockets = new Set<string>();
  for (const family of ['', '6']) {
    const text = await readFile(`/proc/self/net/${protocol}${family}`, 'utf8').catch(unseen);
    for (const inode of socketsOn(text, protocol, port)) sockets.add(`socket:[${inode}]`);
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

async function processWith(sockets: ReadonlySet<string>): Promise<Listener> {
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const files = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const links = await Promise.all(
      files.map((file) => readlink(`/proc/${pid}/fd/${file}`).catch(unseen)),
    );
    if (links.some((link) => sockets.has(link))) return await describe(pid);
  }
  return unknown;
}

/** Inodes of the sockets in a /proc/net/{tcp,udp}{,6} table that wait on a port. Pure. */
export function socketsOn(text: string, protocol: 'tcp' | 'udp', port: number): string[] {
  const state = protocol === 'tcp' ? '0A' : '07';
  const end = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return text.split('\n').flatMap((line) => {
    const fields = line.trim().split(/\s+/);
    const [, local = '', , actual] = fields;
    const inode = fields[9];
    return actual === state && local.endsWith(end) && inode !== undefined ? [inode] : [];
  });
}

async function describe(pid: string): Promise<Listener> {
  const name = (await readFile(`/proc/${pid}/comm`, 'utf8').catch(unseen)).trim();
  const words = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(unseen)).split('\0');
  const at = words.indexOf('-container-ip');
  const container = at < 0 ? '' : (words[at + 1] ?? '');
  if (isIPv4(container)) return { name: `the container at ${container}`, container, words };
  return { name: `${name || 'a program'} (process ${pid})`, container: null, words };
}

/** Processes end while they are looked at. */
function unseen(): string {
  return '';
}
