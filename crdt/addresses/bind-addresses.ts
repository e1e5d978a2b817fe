/** Determines whether two ports with the same number listen on overlapping addresses of a host. */
import { bracketed, isHostAddress, type HostAddress } from './host-address.ts';
import type { PortReach, Service, ServicePort } from '../objects.ts';

export type BindAddress = 'any' | 'loopback' | HostAddress;

export function bindAddressOf(reach: PortReach | 'host' | undefined): BindAddress {
  return reach === 'loopback' || isHostAddress(reach) ? reach : 'any';
}

/**
 * Whether two bind addresses overlap. A port bound to one address does not conflict with the same port on another
 * address.
 */
export function addressesOverlap(a: BindAddress, b: BindAddress): boolean {
  return a === b || !(isHostAddress(a) || isHostAddress(b)) || a === 'any' || b === 'any';
}

/** Formats a port as '8080/tcp', or as '192.168.1.5:8080/tcp' if it is bound to an address. */
export function portText(
  { publish }: Pick<Service, 'publish'>,
  { name, host, protocol }: Required<Pick<ServicePort, 'name' | 'host' | 'protocol'>>,
): string {
  const reach = publish?.[name];
  return `${isHostAddress(reach) ? `${bracketed(reach)}:` : ''}${host}/${protocol}`;
}
