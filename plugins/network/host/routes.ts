/** Finds the networks of a host that the private network must not overlap. */
import { aliasNetwork, overlaps, prefixLengthOf } from '../../../crdt/addresses/tunnel-address.ts';
import { mustRunTool } from '../../../daemon/system/tools.ts';

/** Marks the routes of the private network. */
export const routeProtocol = 214;

/** Tailscale drops packets from this range on other interfaces, although it adds routes only for single addresses. */
const tailscaleRange = '100.64.0.0/10';

const otherRanges = [
  '10.212.0.0/16',
  '10.215.0.0/16',
  '10.87.0.0/16',
  '198.19.0.0/16',
  '100.96.0.0/16',
  '192.168.208.0/20',
];

/** Lists the host's other routes in all tables. Routes wider than /8 stand for a default route. */
export async function hostRoutes(): Promise<readonly string[]> {
  const text = await mustRunTool('ip', ['-4', '-o', 'route', 'show', 'table', 'all']);
  return text
    .split('\n')
    .filter((line) => !line.includes(` proto ${routeProtocol} `) && !line.includes(' dev trellis-'))
    .flatMap((line) => /^(?:local )?([\d./]+) /.exec(line)?.[1] ?? [])
    .filter((route) => prefixLengthOf(route) >= 8)
    .concat(text.includes(' dev tailscale') ? tailscaleRange : []);
}

/** Describes the first conflict between a range and the routes of these hosts, or returns null. */
export function rangeConflict(
  range: string,
  hosts: readonly { readonly host: string; readonly routes: readonly string[] }[],
): { readonly reason: string; readonly todo: string } | null {
  const all = hosts.flatMap(({ host, routes }) => routes.map((route) => ({ host, route })));
  const clashWith = (network: string) => all.find(({ route }) => overlaps(network, route));
  const used = [range, aliasNetwork].find(clashWith);
  if (used === undefined) return null;
  const { host, route } = clashWith(used)!;
  const free = otherRanges.find((one) => clashWith(one) === undefined) ?? 'RANGE';
  return {
    reason: `the range ${used} overlaps the network ${route} of ${host}`,
    todo:
      used === range
        ? `choose a free range: \`trellis env set network.range ${free}\``
        : 'remove that route, or run `trellis env set network.encrypt off`',
  };
}
