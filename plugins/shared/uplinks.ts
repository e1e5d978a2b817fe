/** Finds the network interfaces through which a host reaches other machines. */
import type { CommandResult } from '../../daemon/system/launcher.ts';

export type RunIp = (args: readonly string[]) => Promise<CommandResult>;

/**
 * Returns the interfaces of the IPv4 and IPv6 default routes. Empty if there is no default route or `ip` is not
 * installed.
 */
export async function defaultRouteInterfaces(ip: RunIp): Promise<readonly string[]> {
  const names = new Set<string>();
  for (const family of ['-4', '-6']) {
    const { stdout } = await ip([family, 'route', 'show', 'default']);
    for (const [, name = ''] of stdout.matchAll(/ dev (\S+)/g)) names.add(name);
  }
  names.delete('lo');
  return [...names];
}

/** Returns the smallest MTU of the interfaces to the internet and to other cluster members, or null if it is unknown. */
export async function uplinkMtu(ip: RunIp, advertise: string): Promise<number | null> {
  const names = new Set(await defaultRouteInterfaces(ip));
  if (advertise !== '') {
    const { stdout } = await ip(['-o', 'address', 'show', 'to', advertise]);
    for (const [, name = ''] of stdout.matchAll(/^\d+: (\S+)/gm)) names.add(name);
  }
  const { stdout } = await ip(['-o', 'link', 'show']);
  const mtus = [...stdout.matchAll(/^\d+: ([^\s:@]+).*? mtu (\d+)/gm)].flatMap(
    ([, name = '', mtu]) => (names.has(name) ? [Number(mtu)] : []),
  );
  return mtus.length === 0 ? null : Math.min(...mtus);
}
