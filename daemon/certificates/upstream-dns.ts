/** Local DNS stubs, such as systemd-resolved and dnsmasq, answer from /etc/hosts, where Trellis lists every site. */
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';

/** The host's own configuration, then the files in which stubs list their upstream servers. */
const resolverFiles = [
  '/etc/resolv.conf',
  '/run/systemd/resolve/resolv.conf',
  '/run/NetworkManager/no-stub-resolv.conf',
  '/run/dnsmasq/resolv.conf',
];

/** The name servers behind any local stub. Empty if none are known. */
export function upstreamServers(files: readonly string[] = resolverFiles): readonly string[] {
  for (const file of files.filter((path) => existsSync(path))) {
    const servers = [...readFileSync(file, 'utf8').matchAll(/^\s*nameserver\s+(\S+)/gm)]
      .map(([, server = '']) => server)
      .filter((server) => isIP(server) !== 0 && !/^127\.|^::1$|%/.test(server));
    if (servers.length > 0) return servers;
  }
  return [];
}
