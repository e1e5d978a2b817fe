/** Lists containers. This is the only container query that the engine still answers when a container is frozen. */
import type { ContainerInfo } from 'dockerode';
import type { Observed } from '../containers/diff.ts';
import type { Engine } from './engine.ts';
import { label } from '../labels.ts';
import { queryContainers } from './calls.ts';

/** Lists all of the engine's containers, including those not managed by Trellis. Rejects like `Engine.call`. */
export async function listContainers(engine: Engine): Promise<Observed[]> {
  return (await queryContainers(engine)).map(toObserved);
}

export function nameOf({ names, id }: Observed): string {
  return names[0] ?? id;
}

export function toObserved(info: ContainerInfo): Observed {
  const address = info.Labels[label.bind]?.split(' ')[0];
  // Network details may be missing from the list while the engine is starting.
  const listed = info.NetworkSettings?.Networks;
  const networks = Object.entries(listed ?? {});
  const endpoints = networks.map(([name, one]) => [name, one.EndpointID] as const);
  const addresses = networks.flatMap(([name, one]) => {
    const { IPv4Address } = (one.IPAMConfig ?? {}) as { IPv4Address?: string };
    const found = one.IPAddress || IPv4Address;
    return found ? [[name, found] as const] : [];
  });
  return {
    id: info.Id,
    names: info.Names.map((name) => name.replace(/^\//, '')),
    labels: info.Labels,
    state: info.State,
    volumes: (info.Mounts ?? []).flatMap(({ Type, Name, Destination }) =>
      Type === 'volume' && Name !== undefined ? [{ name: Name, path: Destination }] : [],
    ),
    writes: (info.Mounts ?? []).flatMap(({ Type, RW, Source }) =>
      Type === 'bind' && RW ? [Source] : [],
    ),
    ...(listed === undefined ? {} : { endpoints: Object.fromEntries(endpoints) }),
    addresses: Object.fromEntries(addresses),
    isAddressed: address !== undefined && networks.some(([, one]) => one.IPAddress === address),
  };
}
