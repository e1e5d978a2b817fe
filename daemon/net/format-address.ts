/** Formats an address and port. IPv6 addresses need brackets in URLs and a different protocol name in multiaddrs. */

export function addressPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

export function tcpMultiaddr(address: string, port: number): string {
  return `/${address.includes(':') ? 'ip6' : 'ip4'}/${address}/tcp/${port}`;
}
