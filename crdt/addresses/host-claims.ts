/**
 * Computes the ports and similar resources that a service uses exclusively on its host.
 *
 * A port on 127.0.0.1 or on one specific address is distinct from the same port on all addresses, because packet filter
 * rules route each to its own service. With host networking they are the same port, because the process itself listens
 * on all addresses.
 */
import { narrowPortsLevel } from '../levels.ts';
import type { ImageEntry } from '../model.ts';
import type { Service, ServicePort } from '../objects.ts';
import type { PlanHost } from '../plan.ts';
import { portText } from './bind-addresses.ts';

export interface Claimant {
  readonly image: string;
  readonly ports?: readonly (Pick<ServicePort, 'host'> & Partial<Pick<ServicePort, 'protocol'>>)[];
  readonly networkMode?: string;
}

/** A resource, such as a port, that only one service on a host can use. */
export interface HostClaim {
  /** A port such as '8080/tcp' or '127.0.0.1:8080/tcp', or 'host/IMAGE' for an image that uses host networking. */
  readonly key: string;
  /**
   * Whether the claim is inferred instead of configured: the image declares the port, or another service uses the same
   * image.
   */
  readonly isGuessed: boolean;
  /** Whether the port is published on every host, regardless of where the service runs. */
  readonly isEverywhere: boolean;
}

export interface Claimed extends HostClaim {
  readonly service: Service;
}

export type ClaimsOf = (service: Service) => readonly HostClaim[];

/**
 * Whether a service uses host networking without listing any ports. It is then assumed to use the ports that its image
 * declares, if those are known.
 */
export function hasImagePorts({ networkMode, ports = [] }: Claimant): boolean {
  return networkMode === 'host' && ports.length === 0;
}

/**
 * Returns the claim that keeps two host-network services with the same image apart, because they would use the same
 * ports even if none are listed. Returns null for other network modes.
 */
export function imageClaim({ networkMode, image }: Claimant): string | null {
  return networkMode === 'host' ? `host/${image}` : null;
}

/** Returns the claim key for a port such as '8080/tcp' on the loopback address. */
export function loopbackKey(port: string): string {
  return `127.0.0.1:${port}`;
}

/**
 * Whether any host runs an older release that reserves a port number for one service on all of a host's addresses, and
 * in the entire environment if the port is published on every host.
 */
export function areNarrowPortsUnknown(hosts: readonly Pick<PlanHost, 'level'>[]): boolean {
  return hosts.some(({ level = narrowPortsLevel }) => level < narrowPortsLevel);
}

/**
 * Returns a function that lists the host resources a service claims. `images` and `hosts` come from the plan's inputs,
 * so every host computes the same claims.
 */
export function claimsWith(
  images: readonly Pick<ImageEntry, 'reference' | 'ports'>[] = [],
  hosts: readonly Pick<PlanHost, 'level'>[] = [],
): ClaimsOf {
  const declared = new Map(images.map(({ reference, ports = [] }) => [reference, ports]));
  const isWide = areNarrowPortsUnknown(hosts);
  const known = new Map<Service, readonly HostClaim[]>();
  return (service) => {
    if (service.networkMode !== 'host' && service.ports.every(({ host }) => host === undefined))
      return [];
    const before = known.get(service);
    if (before !== undefined) return before;
    const isOnHost = service.networkMode === 'host';
    const atAll = (port: string): string[] =>
      isOnHost && !isWide ? [port, loopbackKey(port)] : [port];
    const configured = service.ports.flatMap(({ host, ...port }): HostClaim[] => {
      if (host === undefined) return [];
      const reach = service.publish?.[port.name];
      const text = portText(service, { ...port, host });
      const isNarrow = reach === 'loopback' && !isOnHost && !isWide;
      const keys = isNarrow ? [loopbackKey(text)] : atAll(text);
      return keys.map((key) => ({ key, isGuessed: false, isEverywhere: reach === 'cluster' }));
    });
    const own = imageClaim(service);
    const guessed = [
      ...(hasImagePorts(service) ? (declared.get(service.image) ?? []).flatMap(atAll) : []),
      ...(own === null ? [] : [own]),
    ];
    const claims = [
      ...configured,
      ...guessed.map((key) => ({ key, isGuessed: true, isEverywhere: false })),
    ];
    known.set(service, claims);
    return claims;
  };
}

/**
 * Whether two services that claim the same resource may still share a host. Many images declare more ports than they
 * use, so an inferred claim is ignored between services that follow the same storage, which were designed for one host.
 * It is also ignored against a port published on every host, which would otherwise leave no eligible host.
 */
export function mayShare(claim: Claimed, other: Claimed): boolean {
  if (!claim.isGuessed && !other.isGuessed) return false;
  return claim.isEverywhere || other.isEverywhere || areOneProject(claim.service, other.service);
}

/**
 * Whether two services might conflict over a port in a way that cannot be known in advance. They are placed on
 * different hosts if possible.
 */
export function mightConflict(claim: Claimed, other: Claimed): boolean {
  return (claim.isGuessed || other.isGuessed) && !areOneProject(claim.service, other.service);
}

function areOneProject({ follows }: Service, other: Service): boolean {
  return follows !== undefined && follows === other.follows;
}

/**
 * Explains why a service cannot get a resource that the service `holder` uses on a host. The result follows the host
 * name in a message.
 */
export function describeClaimConflict({ key, isGuessed }: HostClaim, holder: string): string {
  if (key.startsWith('host/')) return `runs ${holder} on the host network with the same image`;
  const [port] = key.split('/');
  return isGuessed
    ? `already runs ${holder} on port ${port}, which the image exposes: use \`expose\` to list the ports that are actually used`
    : `port ${port} is taken by ${holder}`;
}
