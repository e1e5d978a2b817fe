/**
 * Reads the kernel's TCP socket table for a container's network namespace, to find its listening ports and connected
 * clients.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createReadStream } from 'node:fs';
import { text as readAll } from 'node:stream/consumers';
import { splitLines } from '../logs/output-lines.ts';

/** Reading the start of the table is enough, because the kernel lists listening sockets first. */
const listBytesMax = 64 << 10;

export interface Listener {
  readonly port: number;
  /** True if the socket is bound to loopback and only reachable from inside the container. */
  readonly isLocal: boolean;
}

/**
 * Returns a container's listening sockets. Null if the process is not visible, no longer belongs to the container, or
 * has too many sockets.
 */
export function listenersOf(procDir: string, pid: number, containerId: string) {
  return readTables(join(procDir, String(pid)), containerId, async (path) => {
    const tcp = await readList(path);
    // This file does not exist on a kernel without IPv6.
    const tcp6 = await readList(`${path}6`).catch(() => '');
    return tcp === null || tcp6 === null ? null : [...listenersIn(tcp), ...listenersIn(tcp6)];
  });
}

async function readTables<T>(dir: string, containerId: string, read: (path: string) => Promise<T>) {
  try {
    const found = await read(join(dir, 'net/tcp'));
    // Check the cgroup last, to detect a PID that was reused in the meantime.
    return (await readFile(join(dir, 'cgroup'), 'utf8')).includes(containerId) ? found : null;
  } catch {
    // The engine runs on another machine, or the process has just exited.
    return null;
  }
}

/** Reads the start of a socket table. Returns null if the listening sockets may continue beyond the part that was read. */
async function readList(path: string): Promise<string | null> {
  const text = await readAll(createReadStream(path, { end: listBytesMax - 1 }));
  // Any other socket proves that all listening ones came before it.
  const hasAll =
    text.length < listBytesMax || entriesOf(text).some(({ state }) => state !== listening);
  return hasAll ? text : null;
}

const listening = '0A';

function* entriesOf(text: string): Generator<{ address: string; port: string; state: string }> {
  const entries = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) [0-9A-F]+:[0-9A-F]{4} ([0-9A-F]{2}) /gm;
  for (const [, address = '', port = '', state = ''] of text.matchAll(entries))
    yield { address, port, state };
}

export function listenersIn(text: string): readonly Listener[] {
  return [...entriesOf(text)]
    .filter(({ state }) => state === listening)
    .map(({ address, port }) => ({ port: Number.parseInt(port, 16), isLocal: isLocal(address) }));
}

/**
 * Whether a hex address from the socket table is a loopback address. Each group of four bytes is printed as a number in
 * host byte order, so the first octet comes last.
 */
function isLocal(address: string): boolean {
  if (address.length === 8) return address.endsWith('7F');
  const isMapped = address.startsWith('0000000000000000FFFF0000');
  return isMapped ? address.endsWith('7F') : address === '00000000000000000000000001000000';
}

/** TCP states in which data may still be sent: ESTABLISHED, SYN_RECV, FIN_WAIT1, CLOSE_WAIT, LAST_ACK and CLOSING. */
const busyStates: ReadonlySet<string> = new Set(['01', '03', '04', '08', '09', '0B']);

/** Whether any client is connected to one of a container's listening ports, or null if that cannot be determined. */
export function hasClients(procDir: string, pid: number, containerId: string) {
  const isBusy = async (path: string): Promise<boolean> =>
    (await hasClientIn(path)) || (await hasClientIn(`${path}6`).catch(() => false));
  return readTables(join(procDir, String(pid)), containerId, isBusy);
}

/** Stops reading at the first client, because a busy server's socket table can be megabytes long. */
async function hasClientIn(path: string): Promise<boolean> {
  const ports = new Set<string>();
  for await (const line of splitLines(createReadStream(path)))
    if (findsClient(line, ports)) return true;
  return false;
}

/**
 * Whether this chunk of the socket table contains a client connection. `ports` has the listening ports from earlier
 * chunks, and this chunk's are added to it.
 */
export function findsClient(text: string, ports: Set<string>): boolean {
  for (const { address, port, state } of entriesOf(text)) {
    if (state === listening) ports.add(port);
    else if (busyStates.has(state) && ports.has(port) && !isLocal(address)) return true;
  }
  return false;
}
