/**
 * Serves published ports over IPv6, which the forwarding rules cannot do because containers have only IPv4. Without
 * docker-proxy, and beyond `proxiesMax`, TCP is relayed like that from 127.0.0.1 (see `reserved-ports.ts`).
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { DesiredView, ItemFailure, PluginContext } from '../../api.ts';
import { conflict } from '../../shared/network-rules.ts';
import { listeningSockets } from '../../shared/port-owner.ts';
import { readTextOrEmpty } from '../../../daemon/base/system-calls.ts';
import { ipv6ListenersOf, parseIpv6Addresses, portKeyOf } from './ipv6-listeners.ts';
import type { Ipv6Listener } from './ipv6-listeners.ts';
import { proxyName, ProxyUnit } from './proxy-unit.ts';
import { ReservedPorts, type PortBinding } from './reserved-ports.ts';
import type { OpenPort } from './rule-inputs.ts';
import type { UsableRoute } from './usable-routes.ts';

/** Each proxy takes about 1 MB of memory. */
const proxiesMax = 512;

export class Ipv6Ports {
  readonly #stateDir: string;
  readonly #unit: ProxyUnit | null;
  readonly #inDaemon = new ReservedPorts();
  /** What the last reconcile saw, or null if it had no published ports. */
  #seen: { readonly addresses: string; readonly failed: readonly string[] } | null = null;

  constructor(context: Pick<PluginContext, 'stateDir' | 'timers'>, runDir: string | null) {
    this.#stateDir = join(context.stateDir, 'ipv6');
    this.#unit =
      runDir === null ? null : new ProxyUnit({ stateDir: this.#stateDir, runDir }, context.timers);
  }

  /** Whether Trellis itself listens on this port of one IPv6 address. */
  has(place: PortBinding): boolean {
    const isSame = (one: PortBinding): boolean =>
      portKeyOf(one) === portKeyOf(place) && [place.address, '::'].includes(one.address);
    return place.address.includes(':') && this.#listening().some(isSame);
  }

  /** Whether the host's addresses have changed, or a proxy has recovered, since the last reconcile. */
  isOutdated(): boolean {
    if (this.#seen === null) return false;
    const { addresses, failed } = this.#seen;
    if (addresses !== readAddresses().join()) return true;
    return failed.some((name) => this.#unit?.errorOf(name) === null);
  }

  /** Opens the ports in `open`, whose forwarding rules must be active, and closes those that are no longer published. */
  async keep(
    view: Pick<DesiredView, 'advertise' | 'virtualAddress'>,
    ports: { readonly routes: readonly UsableRoute[]; readonly open: readonly OpenPort[] },
    signal: AbortSignal,
  ): Promise<readonly ItemFailure[]> {
    if (!ports.routes.some(({ port }) => port.fixed !== undefined)) {
      await this.purge();
      return [];
    }
    const unit = this.#unit?.isAvailable === true ? this.#unit : null;
    const addresses = readAddresses();
    const host = { ...view, addresses, contested: this.#contested() };
    const listed = new Set(unit?.listed());
    const isListed = (one: Ipv6Listener): boolean => listed.has(proxyName(one));
    const open = ipv6ListenersOf(ports.open, host);
    const openKeys = new Set(open.map(portKeyOf));
    // A proxy stays while its service has no instance, because the same one may come back and its connections with it.
    const idle = ipv6ListenersOf(onEveryHost(ports.routes), host).filter(
      (one) => isListed(one) && !openKeys.has(portKeyOf(one)),
    );
    const all = [...open, ...idle].toSorted((a, b) => Number(isListed(b)) - Number(isListed(a)));
    const proxied = all.slice(0, unit === null ? 0 : proxiesMax);
    const own = all.slice(proxied.length).filter(({ protocol }) => protocol === 'tcp');
    const places = own.map((one) => ({ ...one, isAlone: true }) as const);
    this.#inDaemon.keepOnly(places);
    await unit?.keep(proxied.map(proxyName).toSorted(), signal);
    for (const one of places) await this.#inDaemon.hold(one, [{ to: one.target }]);
    const failed = proxied.filter((one) => unit?.errorOf(proxyName(one)) !== null);
    this.#seen = { addresses: addresses.join(), failed: failed.map(proxyName) };
    return [...new Map(failed.map((one) => [one.item, one])).values()].map((one) =>
      conflict(
        one.item,
        `port ${portKeyOf(one)} of ${one.item} is not open over IPv6 on this host: ${unit?.errorOf(proxyName(one))}`,
        `stop the program that \`ss -6lnptu sport = ${one.port}\` shows, or reinstall Docker if docker-proxy is missing`,
      ),
    );
  }

  /** Closes the daemon's own sockets. The proxies keep running. */
  stop(): void {
    this.#seen = null;
    this.#inDaemon.keepOnly([]);
  }

  async purge(): Promise<void> {
    this.stop();
    if (this.#unit?.isSetUp !== true) return;
    await this.#unit.keep([]);
    await this.#unit.remove();
    await rm(this.#stateDir, { recursive: true, force: true });
  }

  #listening(): readonly PortBinding[] {
    return [...(this.#unit?.listening() ?? []), ...this.#inDaemon.places];
  }

  /** Returns the ports that have more IPv6 sockets than Trellis has opened. */
  #contested(): ReadonlySet<string> {
    const own = Map.groupBy(this.#listening(), portKeyOf);
    const sockets = (['tcp', 'udp'] as const).flatMap((protocol) =>
      listeningSockets(readTextOrEmpty(`/proc/self/net/${protocol}6`), protocol).map(({ port }) =>
        portKeyOf({ protocol, port }),
      ),
    );
    return new Set(sockets.filter((key) => own.get(key)?.pop() === undefined));
  }
}

/** Returns the ports of running services that a host forwards wherever the service runs. */
function onEveryHost(routes: readonly UsableRoute[]): Pick<OpenPort, 'route' | 'fixed'>[] {
  return routes.flatMap((route) => {
    const { fixed, isStopped } = route.port;
    if (fixed === undefined || isStopped === true) return [];
    return fixed.reach === 'cluster' || isHostAddress(fixed.reach) ? { route, fixed } : [];
  });
}

/** The file does not exist on a kernel without IPv6. */
function readAddresses(): readonly string[] {
  return parseIpv6Addresses(readTextOrEmpty('/proc/self/net/if_inet6'));
}
