/**
 * Computes the ports and similar resources that a service uses exclusively on its host.
 *
 * A port on 127.0.0.1 or on one specific address is distinct from the same port on all addresses, because packet filter
 * rules route each to its own service. With host networking they are the same port, because the process itself listens
 * on all addresses.
 */
import { narrowPortsLevel } from '../levels.ts';
import type { Service, ServicePort, ImageEntry } from '../objects.ts';
import type { PlanHost } from '../plan.ts';
import { portText } from './bind-addresses.ts';
import { isContainer } from '../containers/host-services.ts';
import { imageOf } from '../stored-images.ts';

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
   * Whether the service is only assumed to need the resource, from its image's name or EXPOSE list, instead of being
   * configured to use it.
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
export function hasImagePorts({ networkMode, image, ports = [] }: Claimant): boolean {
  return networkMode === 'host' && ports.length === 0 && isContainer({ image });
}

/**
 * Returns a key that prevents two host-network services with the same image from running on one host, where they would
 * listen on the same ports. Returns null for other network modes.
 */
export function imageClaim({ networkMode, image }: Claimant): string | null {
  return networkMode === 'host' ? `host/${image}` : null;
}

/** Returns the key that reserves a loopback port for one service: '8080/tcp' becomes '127.0.0.1:8080/tcp'. */
export function loopbackKey(port: string): string {
  return `127.0.0.1:${port}`;
}

/**
 * Whether any host runs an older release with stricter port conflict rules. Such a release does not let two services
 * use one port number on different addresses of a host, or anywhere in the environment if one of them publishes it on
 * every host.
 */
export function areNarrowPortsUnknown(hosts: readonly Pick<PlanHost, 'level'>[]): boolean {
  return hosts.some(({ level = narrowPortsLevel }) => level < narrowPortsLevel);
}

/**
 * Returns a function that lists the ports and other host resources that a service needs for itself. Every host passes
 * the same `images` and `hosts`, taken from the scheduler's inputs, and so gets the same result.
 */
export function claimsWith(
  images: readonly Pick<ImageEntry, 'reference' | 'project' | 'notFor' | 'ports'>[] = [],
  hosts: readonly Pick<PlanHost, 'level'>[] = [],
): ClaimsOf {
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
      ...(hasImagePorts(service) ? (imageOf(service, images)?.ports ?? []).flatMap(atAll) : []),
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
 * Whether two services that appear to need the same port may still run on one host. Many images expose more ports than
 * they use, so a conflict that is only inferred from an image is ignored in two cases: the services run with the same
 * storage and so were designed for one host, or one of them publishes the port on every host, which would leave no host
 * for the other.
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
 * Explains that a port or other host resource is unavailable because the service `holder` uses it. The caller puts the
 * host name in front of the text.
 */
export function describeClaimConflict({ key, isGuessed }: HostClaim, holder: string): string {
  if (key.startsWith('host/')) return `runs ${holder} on the host network with the same image`;
  const [port] = key.split('/');
  return isGuessed
    ? `already runs ${holder} on port ${port}, which the image exposes: use \`expose\` to list the ports that are actually used`
    : `port ${port} is taken by ${holder}`;
}
