/**
 * Generates iptables rules that balance new connections across targets. No side effects.
 *
 * With n targets, rule i (from 0) takes a new connection with probability 1/(n-i) and the last takes the rest, so each
 * gets 1/n. A container is not sent to itself if there is another target. That would need hairpin mode on its bridge
 * port, which a container loses if it restarts while the daemon is down.
 */
import type { DesiredView } from '../../api.ts';
import { sanitizeComment, itemOf, type UsableRoute } from './usable-routes.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import type { RoutePort } from '../../routes-api.ts';

export interface Target {
  readonly address: string;
  /** The destination as 'address:port', or as an address if the port is kept. */
  readonly to: string;
  readonly isLocal: boolean;
}

/** Returns all targets for connections to the virtual address, local containers first. */
export function targetsOf(port: RoutePort): Target[] {
  return [
    ...port.local.map((address) => localTarget(port, address)),
    ...port.remote.map((address) => ({ address, to: `${address}:${port.number}`, isLocal: false })),
  ];
}

export function inboundTargetsOf(port: RoutePort): Target[] {
  return inboundOf(port).map((address) => localTarget(port, address));
}

export function inboundOf(port: Pick<RoutePort, 'inbound' | 'local'>): readonly string[] {
  return port.inbound ?? port.local;
}

function localTarget({ container, inside = {} }: RoutePort, address: string): Target {
  const port = Object.hasOwn(inside, address) ? inside[address] : container;
  return { address, to: `${address}:${port}`, isLocal: true };
}

export interface Entrance {
  readonly chain: string;
  readonly port: number;
  /** The iptables destination match, such as '-d 10.0.0.1/32', or '' for any address. */
  readonly destination: string;
  /** Additional iptables matches, such as '-m addrtype --dst-type LOCAL'. */
  readonly match?: string;
}

export function balance(
  { chain, port, destination, match = '' }: Entrance,
  route: UsableRoute,
  targets: readonly Target[],
): string[] {
  const { protocol } = route.port;
  const comment = `-m comment --comment "${sanitizeComment(itemOf(route))}"`;
  return spread(
    chain,
    [destination, `-p ${protocol} -m ${protocol} --dport ${port}`, match, comment],
    targets,
  );
}

/** Balances the connections that have all of `matches`. */
export function spread(
  chain: string,
  matches: readonly string[],
  targets: readonly Target[],
): string[] {
  const rule = (source: string, share: string, to: string): string =>
    [`-A ${chain}`, source, ...matches, share, `-j DNAT --to-destination ${to}`]
      .filter((part) => part !== '')
      .join(' ');
  const isAlone = targets.length === 1;
  const rules = targets.map((target, i) => {
    const source = target.isLocal && !isAlone ? `! -s ${target.address}/32` : '';
    const left = targets.length - i;
    const share = left === 1 ? '' : `-m statistic --mode random --probability ${probability(left)}`;
    return rule(source, share, target.to);
  });
  const [first, last] = [targets[0], targets.at(-1)];
  // The last rule excludes connections from its own target, so send those to the first target.
  if (!isAlone && first && last?.isLocal) rules.push(rule(`-s ${last.address}/32`, '', first.to));
  return rules;
}

/** Returns targets that keep the port of a connection. */
export function samePort(addresses: readonly string[], isLocal: boolean): readonly Target[] {
  return addresses.map((address) => ({ address, to: address, isLocal }));
}

/** Formats 1/left as the kernel stores it (a multiple of 2^-31) and as iptables-save prints it. */
export function probability(left: number): string {
  const unit = 2 ** 31;
  return (Math.round(unit / left) / unit).toFixed(11);
}

/**
 * Builds the `leads` status field, which has a fingerprint of the target containers of each load-balanced port.
 * When one changes, load balancers drop their idle connections to the old containers. See `crdt/facts/names-fact.ts`.
 */
export function leadsOf({ routes, balanced }: DesiredView): Readonly<Record<string, string>> {
  const wanted = new Set(balanced);
  const leads = routes.flatMap(({ service, ports }) =>
    ports
      .filter((port) => wanted.has(`${service}/${port.name}`) && inboundOf(port).length > 0)
      .map((port) => [`${service}/${port.name}`, hash32(inboundOf(port).join()).toString(36)]),
  );
  return Object.fromEntries(leads) as Record<string, string>;
}
