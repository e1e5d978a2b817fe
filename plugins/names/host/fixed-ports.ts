/**
 * Resolves conflicts between the ports that services publish and other programs on this host.
 *
 * A forwarding rule would silently steal traffic from a program that listens on the port, so a port that is in use is
 * left to that program. A port that is forwarded to a service is reserved so that no other program can open it. If a
 * program opens it while the daemon is down, the service keeps the port, and the program is reported.
 */
import type { ItemFailure } from '../../api.ts';
import { isHere } from '../../shared/addresses.ts';
import { bindingOf, isOnLoopback, openKey } from './fixed-rules.ts';
import type { Ipv6Ports } from './ipv6-ports.ts';
import { withoutConflicts, ReservedPorts, type PortBinding } from './reserved-ports.ts';
import { contains } from './host-network.ts';
import { ownerOf, type PortOwner } from '../../shared/port-owner.ts';
import type { Bridge, OpenPort } from './rule-inputs.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { itemOf } from './usable-routes.ts';
import { conflict, hasNetAdmin } from '../../shared/network-rules.ts';
import type { FixedPort, PortForwarding } from '../../routes-api.ts';
import { isWritable } from '../../../daemon/base/system-calls.ts';

export interface PortContext {
  readonly hostName: string;
  readonly advertise: string;
  readonly bridges: readonly Bridge[];
  /** The keys of ports that were already forwarded to services. */
  readonly served: ReadonlySet<string>;
  /** Returns the address that the engine's own rules forward a port to, or null if there is none. */
  engineTarget(key: string): string | null;
}

export interface PortCheck {
  /** The ports that may be forwarded. */
  readonly open: readonly OpenPort[];
  readonly failures: readonly ItemFailure[];
}

export class FixedPorts implements Pick<PortForwarding, 'canForward' | 'takenBy'> {
  readonly reserved = new ReservedPorts();
  readonly ipv6: Ipv6Ports;
  /** The ports that other programs were using at the last check. */
  readonly #taken = new Map<string, PortBinding>();
  /** Addresses that ports are configured on but that this host does not currently have. */
  #awaited: readonly string[] = [];
  /** Whether the daemon may change the host's network (CAP_NET_ADMIN). */
  readonly hasRight = hasNetAdmin();
  readonly hasRules: boolean;
  readonly isLoopbackLed: boolean;

  private constructor(hasRules: boolean, ipv6: Ipv6Ports) {
    this.ipv6 = ipv6;
    this.hasRules = hasRules;
    // In a container, the sysctls of interfaces are read-only.
    this.isLoopbackLed = hasRules && isWritable('/proc/sys/net/ipv4/conf/lo/route_localnet');
  }

  static async create(program: string, ipv6: Ipv6Ports): Promise<FixedPorts> {
    // A daemon in a container may have NET_ADMIN but no nat table.
    const args = ['-t', 'nat', '-S', 'PREROUTING'];
    return new FixedPorts(hasNetAdmin() && (await runTool(program, args)).code === 0, ipv6);
  }

  canForward(port: FixedPort, advertise: string): boolean {
    return isOnLoopback(port, advertise) ? this.isLoopbackLed : this.hasRules;
  }

  async takenBy(
    port: FixedPort,
    { protocol, advertise }: { protocol: 'tcp' | 'udp'; advertise: string },
  ): Promise<string | null> {
    const place = bindingOf(port, protocol, advertise);
    if (await this.#isFree(place)) return null;
    this.#taken.set(openKey(port, protocol), place);
    return (await ownerOf(protocol, port.number)).name;
  }

  async look(ports: readonly OpenPort[], context: PortContext): Promise<PortCheck> {
    const open: OpenPort[] = [];
    const failures: ItemFailure[] = [];
    const isOurs = ({ container }: PortOwner, key: string): boolean => {
      const address = container ?? context.engineTarget(key);
      return address !== null && context.bridges.some(({ subnet }) => contains(subnet, address));
    };
    for (const port of ports) {
      const { route, fixed, key } = port;
      const { protocol } = route.port;
      const place = bindingOf(fixed, protocol, context.advertise);
      const isOpen = await this.#isFree(place);
      const owner = isOpen ? null : await ownerOf(protocol, fixed.number);
      // Forward the port if it is free, or if Docker holds it for a Trellis container. An earlier release, or a Docker
      // daemon that was killed, may have left it published.
      if (owner === null || isOurs(owner, key)) {
        open.push(port);
        continue;
      }
      this.#taken.set(key, place);
      const isServed = context.served.has(key);
      if (isServed) open.push(port);
      failures.push(portConflict(port, { owner: owner.name, isServed, host: context.hostName }));
    }
    return { open, failures };
  }

  /**
   * Whether a port that could not be opened may be available now, because another program has released it or its
   * address has appeared on this host.
   */
  async isAnyFreed(): Promise<boolean> {
    if (this.#awaited.some(isHere)) return true;
    const before = this.#taken.size;
    for (const [key, place] of this.#taken) if (await this.#isFree(place)) this.#taken.delete(key);
    return this.#taken.size < before;
  }

  /**
   * Reserves the published ports by listening on them. Call this after the forwarding rules are active, or a client
   * could connect to the placeholder socket instead of the service.
   */
  async hold(ports: readonly OpenPort[], advertise: string): Promise<void> {
    const places = withoutConflicts(
      ports.flatMap(({ route, fixed, targets }) => {
        const place = bindingOf(fixed, route.port.protocol, advertise);
        return place.address.includes(':') ? [] : { place, targets };
      }),
    );
    this.reserved.keepOnly(places.map(({ place }) => place));
    this.#awaited = places.flatMap(({ place }) =>
      place.isAlone === true && !isHere(place.address) ? [place.address] : [],
    );
    // If another program takes the port first, the next check finds it.
    for (const { place, targets } of places) await this.reserved.hold(place, targets);
  }

  /** Whether a forwarded port could not be reserved, as when Docker still publishes it, and then also over IPv6. */
  isLeftToOther({ route, fixed }: OpenPort, advertise: string): boolean {
    const place = bindingOf(fixed, route.port.protocol, advertise);
    return !place.address.includes(':') && !this.reserved.has(place);
  }

  async #isFree(place: PortBinding): Promise<boolean> {
    return this.ipv6.has(place) || (await this.reserved.isFree(place));
  }
}

/**
 * Builds a port conflict failure. It is not marked as transient, so no command waits for it; the plugin polls the port
 * and notices when it becomes free.
 */
function portConflict(
  { route, fixed, key, targets }: OpenPort,
  { owner, isServed, host }: { owner: string; isServed: boolean; host: string },
): ItemFailure {
  const item = itemOf(route);
  if (!isServed && targets.some(({ isLocal }) => isLocal)) {
    const message = `port ${key} is in use by ${owner}: ${item} is not reachable on it`;
    const details = { port: fixed.number, host, owner, isDisputed: true };
    return { item, code: 'PORT_TAKEN', message, details, isTransient: false };
  }
  // Report this as a problem of the host, not of the service, because the service runs on other hosts or is still
  // reachable.
  const reason = isServed
    ? `port ${key} is forwarded to ${item}, so ${owner}, which also listens on it, is unreachable`
    : `port ${key} is in use by ${owner}: ${item} is reachable on other hosts but not on this one`;
  const failure = conflict(
    item,
    reason,
    'stop that program, or move one of them to a different port',
  );
  return { ...failure, details: { ...failure.details, isDisputed: !isServed } };
}
