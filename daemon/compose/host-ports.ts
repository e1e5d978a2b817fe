/** Finds the ports that a Compose project occupies on its host. */
import {
  hasImagePorts,
  imageClaim,
  loopbackKey,
  type Claimant,
} from '../../crdt/addresses/host-claims.ts';
import { isHostAddress } from '../../crdt/addresses/host-address.ts';
import type { ProjectGround } from '../answers/project.ts';
import type { Desired } from './file-input.ts';

/** Lists the ports and other host resources that a project cannot share with other services, as `HostClaim` keys. */
export function hostPorts(
  { services = {} }: Desired,
  { declared = {} }: ProjectGround,
): readonly string[] {
  const all = Object.values(services) as unknown as readonly (Omit<Claimant, 'ports'> & Ported)[];
  return all.flatMap((service) => {
    const isOnHost = service.networkMode === 'host';
    const atAll = (port: string): string[] => (isOnHost ? [port, loopbackKey(port)] : [port]);
    const requested = (service.ports ?? []).flatMap(({ host, protocol = 'tcp', reach }) => {
      if (host === undefined || isHostAddress(reach)) return [];
      const port = `${host}/${protocol}`;
      return reach === 'loopback' && !isOnHost ? [loopbackKey(port)] : atAll(port);
    });
    const guessed = hasImagePorts(service) ? (declared[service.image] ?? []) : [];
    return [...requested, ...guessed.flatMap(atAll), ...[imageClaim(service) ?? []].flat()];
  });
}

/** Lists the images of host-network services whose ports are only known from the image. */
export function imagesOnHost({ services = {} }: Desired): readonly string[] {
  const all = Object.values(services) as unknown as readonly Claimant[];
  return [...new Set(all.filter(hasImagePorts).map(({ image }) => image))];
}

interface Ported {
  readonly ports?: readonly {
    readonly host?: number;
    readonly protocol?: 'tcp' | 'udp';
    readonly reach?: string;
  }[];
}
