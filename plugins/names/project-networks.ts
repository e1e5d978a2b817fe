/**
 * Rules for the networks of Compose projects after a firewall reload has flushed the engine's own. Bridged traffic passes
 * through FORWARD, so a drop policy there cuts a project's containers off from each other. Pure.
 */
import { hasEngineJump } from './engine-rules.ts';

/**
 * The bridges that the engine has no rules for. `bridges` null: the engine has not listed its networks since this daemon started,
 * and the bridges that `chain` has rules for stand in. `rules`: of the filter table.
 */
export function bridgesWithoutRules(
  bridges: readonly string[] | null,
  { rules, chain }: { readonly rules: readonly string[]; readonly chain: string },
): string[] {
  const ours = new RegExp(`^-A ${chain} -i (br-[0-9a-f]+) -o \\1 -j ACCEPT$`);
  const all = bridges ?? rules.flatMap((rule) => ours.exec(rule)?.[1] ?? []);
  const isEntered = rules.some((rule) => rule.startsWith('-A FORWARD ') && hasEngineJump(rule));
  const hasRules = (bridge: string): boolean =>
    rules.some((rule) => !rule.startsWith('-A TRELLIS-') && rule.includes(` -i ${bridge} `));
  return all.filter((bridge) => !isEntered || !hasRules(bridge)).toSorted();
}

/** As for any internal network of the engine: its members reach each other, and nothing is routed in or out. */
export function projectNetworkRules(chain: string, bridge: string): string[] {
  return [
    `-A ${chain} -i ${bridge} -o ${bridge} -j ACCEPT`,
    `-A ${chain} -i ${bridge} -j DROP`,
    `-A ${chain} -o ${bridge} -j DROP`,
  ];
}
