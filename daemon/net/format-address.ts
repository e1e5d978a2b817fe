/** Formats an address and port. IPv6 addresses need brackets in URLs and a different protocol name in multiaddrs. */

/** Formats 'ADDRESS:PORT' for use in URLs and command-line options. */
export function addressPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Formats a TCP address as a libp2p multiaddr. */
export function tcpMultiaddr(address: string, port: number): string {
  return `/${address.includes(':') ? 'ip6' : 'ip4'}/${address}/tcp/${port}`;
}
