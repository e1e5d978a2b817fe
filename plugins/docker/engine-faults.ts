/** Detects container engines that respond but lack something that Trellis needs. No side effects. */
import type { EngineFault } from '../api.ts';
import type { EngineInfo } from './engine-client.ts';

export interface Product {
  /** The product name: 'Engine' for Docker, or 'Podman Engine'. */
  readonly name: string;
  readonly version: string;
}

export function engineFaults(
  { name, version }: Product,
  { FirewallBackend }: Pick<EngineInfo, 'FirewallBackend'>,
): readonly EngineFault[] {
  const faults: EngineFault[] = [];
  // These versions reject instance addresses, which are outside the range that the engine assigns automatically.
  if (name === 'Podman Engine' && Number.parseInt(version, 10) < 4)
    faults.push({
      text: `Podman ${version} refuses the addresses that containers are given`,
      todo: 'install Docker, or Podman 4.0 or newer with its own network backend, netavark',
    });
  else if (/^25\.0\.0(?!\d)/.test(version))
    faults.push({
      text: `release ${version} refuses the addresses that containers are given`,
      todo: 'install 25.0.1 or newer',
    });
  // This also matches `nftables+firewalld`. With that backend, the engine drops traffic that iptables rules allow.
  if (FirewallBackend?.Driver.startsWith('nftables') === true)
    faults.push({
      text: 'its firewall backend is nftables, which keeps other hosts from services here',
      todo: 'set `"firewall-backend": "iptables"` in /etc/docker/daemon.json and restart it',
    });
  return faults;
}
