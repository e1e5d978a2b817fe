/**
 * Keeps forks away from their host and from production. An internal network alone would let them reach every program
 * that listens on the host, such as the load balancer. The rules are in the mangle table, which comes before the
 * filter rules of Docker, ufw and Trellis.
 */
import { isIPv4 } from 'node:net';
import { linkLocalNetwork } from '../../../crdt/addresses/service-address.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { mustRunTool, runTool } from '../../../daemon/system/tools.ts';

export interface Bridge {
  readonly name: string;
  readonly allowsOutgoing: boolean;
}

/** Containers of Trellis and Docker, and the private network. */
const ownInterfaces = ['tr-+', 'br-+', 'docker0', 'trellis-+'];

function chainsOf(host: HostId): readonly (readonly [hook: string, chain: string])[] {
  return ['INPUT', 'FORWARD'].map((hook) => [hook, `TRELLIS-FORK-${hook[0]}-${host.slice(0, 6)}`]);
}

/** Returns the input for `iptables-restore --noflush`. `members` are the addresses of the cluster's hosts. */
export function isolationRules(
  host: HostId,
  bridges: readonly Bridge[],
  members: readonly string[],
): string {
  const [input, forward] = chainsOf(host).map(([, chain]) => chain);
  const forbidden = [
    '-m conntrack --ctstate DNAT',
    ...ownInterfaces.map((name) => `-o ${name}`),
    ...[linkLocalNetwork, ...members.filter((one) => isIPv4(one))].map(
      (address) => `-d ${address}`,
    ),
  ];
  const rules = bridges.flatMap(({ name, allowsOutgoing }) => [
    // The host itself connects for health checks and sites.
    `-A ${input} -i ${name} -m conntrack ! --ctstate ESTABLISHED,RELATED -j DROP`,
    `-A ${forward} -i ${name} -o ${name} -j RETURN`,
    ...(allowsOutgoing ? forbidden : ['']).map(
      (match) => `-A ${forward} -i ${name} ${match} -j DROP`,
    ),
  ]);
  return ['*mangle', `:${input} - [0:0]`, `:${forward} - [0:0]`, ...rules, 'COMMIT', ''].join('\n');
}

const jumpTo = (chain: string): readonly string[] => ['-i', 'tr-fork+', '-j', chain];

/** Idempotent. Docker gives the containers of these networks no IPv6 address. */
export async function isolate(host: HostId, rules: string): Promise<void> {
  await mustRunTool('iptables-restore', ['--noflush', '-w'], { input: rules });
  for (const [hook, chain] of chainsOf(host))
    if (
      (await runTool('iptables', ['-w', '-t', 'mangle', '-C', hook, ...jumpTo(chain)])).code !== 0
    )
      await mustRunTool('iptables', ['-w', '-t', 'mangle', '-I', hook, ...jumpTo(chain)]);
}

/** The rules may be missing already, as after a reboot. */
export async function removeIsolation(host: HostId): Promise<void> {
  for (const [hook, chain] of chainsOf(host))
    for (const words of [
      ['-D', hook, ...jumpTo(chain)],
      ['-F', chain],
      ['-X', chain],
    ])
      await runTool('iptables', ['-w', '-t', 'mangle', ...words]);
}
