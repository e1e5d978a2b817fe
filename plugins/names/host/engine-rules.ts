/**
 * Inspects the container engine's own iptables rules, which a firewall reload can flush. Only the engine can restore
 * them, so Trellis adds equivalent rules for the networks of Compose projects: bridged traffic passes through FORWARD,
 * where a drop policy would disconnect a project's containers from each other.
 */
import { runTool } from '../../../daemon/system/tools.ts';
import type { Bridge } from './rule-inputs.ts';
import { conflict } from '../../shared/network-rules.ts';

/** Matches a jump to one of Docker's chains, except DOCKER-USER, which is for administrators. */
const jump = / -j DOCKER(?!-USER)/;

/** Whether the rules of PREROUTING or FORWARD, as iptables prints them, jump to a Docker chain. */
export function hasEngineJump(rules: string): boolean {
  return jump.test(rules);
}

type Table = { readonly rules: readonly string[] };

/** Whether Docker's rules are in both the nat and the filter table. Flushing either one disconnects containers. */
export function hasEngineRules({ nat, filter }: Record<'nat' | 'filter', Table>): boolean {
  return jumpsToEngine('PREROUTING', nat.rules) && jumpsToEngine('FORWARD', filter.rules);
}

function jumpsToEngine(chain: string, rules: readonly string[]): boolean {
  return rules.some((rule) => rule.startsWith(`-A ${chain} `) && hasEngineJump(rule));
}

/** Whether a non-Trellis rule lets traffic out of the bridge. Normally the engine's rule does, unless it was flushed. */
export function hasForeignRule(bridge: string, rules: readonly string[]): boolean {
  return rules.some((rule) => !rule.startsWith('-A TRELLIS-') && rule.includes(` -i ${bridge} `));
}

/** Whether Docker keeps its rules in its own nftables tables, which is an option since Docker 29. */
export async function hasOwnTables(signal?: AbortSignal): Promise<boolean> {
  const { stdout } = await runTool('nft', ['list', 'tables'], { signal });
  return stdout.includes(' docker-bridges');
}

export const engineFlushed = conflict(
  'engine-rules',
  "the container engine's iptables rules were removed: ports that it publishes and containers not managed by Trellis are unreachable",
  'restart it with `systemctl restart docker`',
);

/**
 * Finds Docker's internal networks in the filter table's `rules`. Docker drops their outgoing traffic, but the Trellis
 * rules come first and would accept it.
 */
export function internalNetworks(rules: readonly string[]): Pick<Bridge, 'name' | 'subnet'>[] {
  return rules.flatMap((rule) => {
    const [, subnet = '', name] = / ! -d (\S+) -i (\S+) -j DROP$/.exec(rule) ?? [];
    return name === undefined || rule.startsWith('-A TRELLIS-') ? [] : [{ name, subnet }];
  });
}

/**
 * Returns the bridges for which Docker has no rules in the filter table. If `bridges` is null because Docker has not
 * listed its networks yet, checks the bridges that the Trellis chain already has rules for.
 */
export function bridgesWithoutRules(
  bridges: readonly string[] | null,
  { rules, chain }: { readonly rules: readonly string[]; readonly chain: string },
): string[] {
  const ours = new RegExp(`^-A ${chain} -i (br-[0-9a-f]+) -o \\1 -j ACCEPT$`);
  const all = bridges ?? rules.flatMap((rule) => ours.exec(rule)?.[1] ?? []);
  const isEntered = jumpsToEngine('FORWARD', rules);
  return all.filter((bridge) => !isEntered || !hasForeignRule(bridge, rules)).toSorted();
}

/** Returns the same rules as for a Docker internal network: members reach each other, and nothing is routed in or out. */
export function projectNetworkRules(chain: string, bridge: string): string[] {
  return [
    `-A ${chain} -i ${bridge} -o ${bridge} -j ACCEPT`,
    `-A ${chain} -i ${bridge} -j DROP`,
    `-A ${chain} -o ${bridge} -j DROP`,
  ];
}
