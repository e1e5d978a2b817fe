/**
 * Checks for the programs that services need besides the container engine, and suggests the distribution's install
 * command for missing ones.
 */
import type { NodeApi } from '../../node-api.ts';
import { bad, good, warn, type CheckResult } from '../../health/check-result.ts';
import type { HostTools } from '../tools.ts';

/** What breaks when each program is missing. `nft` and `iptables` have their own checks, which run them. */
const uses = {
  conntrack: 'clients hang after a service moves to another host',
  rsync: 'storage cannot be replicated',
} as const;

/** Checks for the required programs. `node` is null if no daemon is running. */
export async function programsCheck(
  node: NodeApi | null,
  tools: Pick<HostTools, 'tryProgram' | 'installCommand'>,
): Promise<CheckResult> {
  const programs = Object.keys(uses) as (keyof typeof uses)[];
  const problems = await Promise.all(
    programs.map((program) => tools.tryProgram(program, ['--version'])),
  );
  const missing = programs.filter((_, index) => problems[index] !== null);
  if (missing.length === 0) return good(programs.join(', '));
  const detail = missing.map((program) => `${program} is missing: ${uses[program]}`).join('; ');
  const storage = [...(node?.envView().storage.values() ?? [])];
  const isNeeded = missing.includes('rsync') && storage.some(({ driver }) => driver === 'sync');
  return (isNeeded ? bad : warn)(detail, tools.installCommand(missing));
}
