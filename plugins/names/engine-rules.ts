/** Rules that the container engine made for itself. What is ours is put right at once; those only the engine can bring back. */
import type { ItemFailure } from '../api.ts';
import { runTool } from '../shared/tools.ts';

/** Into a chain of the engine, but not into the one that it keeps for operators. */
const jump = / -j DOCKER(?!-USER)/;

/** `rules`: of PREROUTING or FORWARD, as iptables prints them. */
export function hasEngineJump(rules: string): boolean {
  return jump.test(rules);
}

type Table = { readonly rules: readonly string[] };

/** Translation and permission: whoever flushes one table alone cuts containers off, too. */
export function hasEngineRules({ nat, filter }: Record<'nat' | 'filter', Table>): boolean {
  return [
    ['-A PREROUTING ', nat],
    ['-A FORWARD ', filter],
  ].every(([chain, table]) =>
    (table as Table).rules.some((rule) => rule.startsWith(chain as string) && hasEngineJump(rule)),
  );
}

/** Since release 29 an engine may be told to keep its rules in tables of its own. */
export async function hasOwnTables(signal?: AbortSignal): Promise<boolean> {
  const { stdout } = await runTool('nft', ['list', 'tables'], signal && { signal });
  return stdout.includes(' docker-bridges');
}

export const engineFlushed: ItemFailure = (() => {
  const reason =
    'somebody removed the rules of the container engine: ports that it publishes itself, and containers of other programs, are cut off';
  const todo = 'restart it: `systemctl restart docker`';
  return {
    item: 'engine-rules',
    code: 'CONFLICT',
    message: `${reason}; ${todo}`,
    details: { reason, todo },
    isTransient: false,
  };
})();
