/**
 * Summarizes services that share a network but may run on different hosts. Keep the imports light, because the CLI and
 * the web UI load this file too.
 */
import { listed } from '../../../crdt/listed.ts';
import type { ApartServices } from './apply-answers.ts';

export interface SplitNetworkGroup {
  /** The service names, such as 'db, web and worker'. */
  readonly services: string;
  /** The network names, such as 'network back' or 'networks back and front'. */
  readonly networks: string;
}

/** Merges pairs of services into one group for each set of services that share the same networks. */
export function splitNetworkGroups(apart: readonly ApartServices[]): readonly SplitNetworkGroup[] {
  const byNetwork = new Map<string, Set<string>>();
  for (const { network, service, other } of apart) {
    const services = byNetwork.get(network) ?? new Set();
    byNetwork.set(network, services.add(service).add(other));
  }
  const groups = new Map<string, { services: readonly string[]; networks: string[] }>();
  for (const [network, found] of byNetwork) {
    const services = [...found].toSorted();
    const group = groups.get(services.join()) ?? { services, networks: [] };
    group.networks.push(network);
    groups.set(services.join(), group);
  }
  return [...groups.values()].map(({ services, networks }) => ({
    services: listed(services, namedMax),
    networks: `${networks.length === 1 ? 'network' : 'networks'} ${listed(networks, namedMax)}`,
  }));
}

const namedMax = 5;
