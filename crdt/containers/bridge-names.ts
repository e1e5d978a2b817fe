/** Finds the names that can collide on a host's Trellis bridge, where Docker resolves every container's `hostname`. */
import type { ContainerSettings } from './container-settings.ts';
import { hasOwnAddress } from './shared-namespaces.ts';

/** Returns the names that a project's containers look up, and the hostnames that they publish, in lowercase. */
export function bridgeNamesOf(services: readonly ContainerSettings[]): {
  readonly names: readonly string[];
  readonly hostnames: readonly string[];
} {
  const names = services.flatMap(({ networks = {} }) => Object.values(networks).flat());
  const hostnames = services.flatMap((one) => (hasOwnAddress(one) ? (one.hostname ?? []) : []));
  return { names: distinctLowercase(names), hostnames: distinctLowercase(hostnames) };
}

function distinctLowercase(names: readonly string[]): readonly string[] {
  return [...new Set(names.map((name) => name.toLowerCase()))];
}
