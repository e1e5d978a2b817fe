/**
 * Determines which host ports Docker must publish because Trellis cannot forward them with its own iptables rules. The
 * `trellis.bind` label records a container's address and those ports. No side effects.
 *
 * Adding or removing a host address never recreates a container, because that would lose everything written outside its
 * mounts. Forwarding rules route new addresses to existing containers, and where that is not possible, the operator is
 * notified.
 */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { PortReach, ServicePort } from '../../../crdt/objects.ts';
import { hasOwnAddress } from '../../../crdt/containers/shared-namespaces.ts';
import type { DesiredInstance } from '../../api.ts';
import type { FixedPort, PortForwarding } from '../../routes-api.ts';

export interface Publishing {
  /** The address at which other cluster members reach this host. */
  readonly advertise: string;
  /** The port forwarding provider, or null if Trellis has no forwarding rules here. */
  readonly forwarding: PortForwarding | null;
  /**
   * Whether this host has an address. The engine cannot start a container that publishes a port on a missing address.
   * Defaults to true for all addresses.
   */
  readonly isHere?: (address: string) => boolean;
}

export interface PublishedPort {
  /** The container port in Docker's notation, such as '80/tcp'. */
  readonly key: string;
  readonly hostIp: string;
  readonly hostPort: number;
}

export function published(instance: DesiredInstance, publishing: Publishing): PublishedPort[] {
  const { advertise, forwarding, isHere = () => true } = publishing;
  return fixedPortsOf(instance).flatMap(({ port, fixed }) =>
    forwarding?.canForward(fixed, advertise) === true ||
    (isHostAddress(fixed.reach) && !isHere(fixed.reach))
      ? []
      : [{ key: keyOf(port), hostIp: addressOf(fixed, advertise), hostPort: fixed.number }],
  );
}

export function fixedPortsOf(instance: DesiredInstance): { port: ServicePort; fixed: FixedPort }[] {
  const { ports, publish, settings } = instance;
  // A container on the host's network needs no forwarding, and one without an address cannot be forwarded to.
  if (!hasOwnAddress(settings)) return [];
  return ports.flatMap((port) => {
    const reach: PortReach | 'host' = publish?.[port.name] ?? 'host';
    const { host, expose } = port;
    if (host === undefined) return [];
    return [{ port, fixed: { number: host, reach, isPublic: expose === 'public' } }];
  });
}

/**
 * Builds the value of the `trellis.bind` label: the container's IP address, followed by the ports that Docker publishes
 * for it.
 */
export function bindOf(
  instance: DesiredInstance,
  { address, ...publishing }: Publishing & { address: string },
): string {
  const ports = published(instance, publishing);
  const texts = ports.map(({ hostIp, hostPort, key }) => `${hostIp}:${hostPort}>${key}`);
  return [address, ...texts.toSorted()].join(' ');
}

/**
 * Compares a container's actual address and published ports (`had`, its `trellis.bind` label) with the desired ones.
 * Returns why the container must be recreated, or null if it can be kept.
 */
export function bindMismatch(
  had: string | undefined,
  { bind, instance }: { readonly bind: string; readonly instance: DesiredInstance },
): string | null {
  const [address, ...ports] = (had ?? '').split(' ');
  if (address !== bind.split(' ')[0]) return 'its address changed';
  const isWider = fixedPortsOf(instance).some(({ port, fixed }) => {
    const end = `:${fixed.number}>${keyOf(port)}`;
    const ips = ports.flatMap((text) => (text.endsWith(end) ? [text.slice(0, -end.length)] : []));
    const { reach, isPublic } = fixed;
    const only = reach === 'loopback' ? '127.0.0.1' : isHostAddress(reach) ? reach : null;
    return ips.some((ip) => (only === null ? ip === '0.0.0.0' && !isPublic : ip !== only));
  });
  return isWider ? 'its ports are exposed more widely than configured' : null;
}

/**
 * Returns the ports that Docker should publish for a container but does not, because the container was created for a
 * different host address.
 */
export function unpublished(had: string | undefined, bind: string): string[] {
  const ports = new Set((had ?? '').split(' '));
  const [, ...wanted] = bind.split(' ');
  return wanted.filter((port) => !ports.has(port));
}

function addressOf({ reach, isPublic }: FixedPort, advertise: string): string {
  if (isHostAddress(reach)) return reach;
  if (reach === 'loopback') return '127.0.0.1';
  return isPublic ? '0.0.0.0' : advertise;
}

function keyOf({ container, protocol }: ServicePort): string {
  return `${container}/${protocol}`;
}
