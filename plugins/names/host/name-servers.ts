/**
 * Tracks changes of the host's DNS servers. The engine only passes them to a container when it starts. If the host
 * later uses different ones, for example on a new network, containers' queries to the old servers are redirected to the
 * current ones.
 */
import { bootIdPath } from '../../../crdt/facts/boot-id.ts';
import { isIpv4, isLoopback } from './usable-routes.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';

export interface NameServers {
  /**
   * The ID of the host boot during which the previous DNS servers were in use. After a reboot they are forgotten,
   * because all containers start with the current servers.
   */
  readonly bootId: string;
  readonly now: readonly string[];
  /** The previous DNS servers, newest first. */
  readonly former: readonly string[];
}

const previousMax = 8;
/** The DNS servers that Docker uses if the host has none that a container can reach. */
const engineDefaults = ['8.8.8.8', '8.8.4.4'];

/** Reads the host's current DNS servers and updates `before`. Returns the same object if nothing changed. */
export async function refreshNameServers(before: NameServers | null): Promise<NameServers> {
  const bootId = ((await readText(bootIdPath(process.env))) ?? '').trim();
  return nextNameServers(before, { bootId, now: await readNameServers() });
}

export function nextNameServers(
  before: NameServers | null,
  { bootId, now }: Pick<NameServers, 'bootId' | 'now'>,
): NameServers {
  if (before === null) return { bootId, now, former: [] };
  const isSame = before.now.join() === now.join();
  if (isSame && before.bootId === bootId) return before;
  const previous = before.now.length === 0 ? engineDefaults : before.now;
  const all = [...(isSame ? [] : previous), ...(before.bootId === bootId ? before.former : [])];
  const former = [...new Set(all)].filter((server) => !now.includes(server)).slice(0, previousMax);
  return { bootId, now, former };
}

/** Reads the host's IPv4 DNS servers the way Docker does, without loopback addresses. */
async function readNameServers(): Promise<readonly string[]> {
  const own = serversIn((await readText('/etc/resolv.conf')) ?? '');
  const isStub = own.length > 0 && own.every(isLoopback);
  const all = isStub ? serversIn((await readText('/run/systemd/resolve/resolv.conf')) ?? '') : own;
  return all.filter((server) => !isLoopback(server));
}

export function serversIn(text: string): readonly string[] {
  return (text.match(/(?<=^[ \t]*nameserver[ \t]+)\S+/gm) ?? []).filter(isIpv4);
}
