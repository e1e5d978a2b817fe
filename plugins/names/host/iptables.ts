/**
 * Applies a RuleSet to the kernel's iptables. It changes rules only if they differ, with one transaction per table.
 *
 * The output of iptables-save for a rule varies between versions and between the nft and legacy backends. So after each
 * change, the output for the Trellis chains is remembered. The same desired rules with the same output mean that
 * nothing needs to change, and any tampering, flush or reboot shows as a difference.
 */
import { createHash } from 'node:crypto';
import { PluginError } from '../../api.ts';
import { restoreText, type Chains, type Jump, type RuleSet } from './rules.ts';
import { mustRunTool } from '../../../daemon/system/tools.ts';
import { hasEngineJump } from './engine-rules.ts';

/** Fingerprints of the applied rules, which persist across daemon restarts. */
export interface AppliedRules {
  /** A hash of the desired rules. */
  readonly desired: string;
  /** A hash of the iptables-save output for the Trellis chains after they were applied. */
  readonly printed: string;
}

/** How many seconds to wait for another program that holds the iptables lock. */
const lockWaitSeconds = '5';

/**
 * Applies the rules if they differ from the current `tables`. `program` is 'iptables', 'iptables-nft' or
 * 'iptables-legacy'. Throws a PluginError on failure.
 */
export async function applyRules(
  program: string,
  rules: RuleSet,
  { last, tables }: { readonly last: AppliedRules | null; readonly tables: Tables },
  signal?: AbortSignal,
): Promise<{ readonly applied: AppliedRules; readonly hasChanged: boolean }> {
  const desired = hashOf(rules.nat, rules.filter);
  const edits = jumpEdits(rules.jumps, tables);
  const isSame =
    edits.nat.length + edits.filter.length === 0 &&
    last?.desired === desired &&
    last.printed === hashOfSavedRules(rules.chains, tables);
  if (isSame) return { applied: last, hasChanged: false };
  const needed = [rules.chains.nat, rules.chains.post, ...rules.more];
  const write = async (now: Tables): Promise<Tables> => {
    const previous = ownChains(rules.chains, now.nat).filter((chain) => !needed.includes(chain));
    const text = restoreText(rules, jumpEdits(rules.jumps, now), previous);
    // One shell runs both commands, because spawning processes is expensive.
    const script = '"$0-restore" --noflush -w "$1" && exec "$0-save"';
    const options = { input: text, name: `${program}-restore`, signal };
    return parseTables(await mustRunTool('sh', ['-c', script, program, lockWaitSeconds], options));
  };
  const after = await editTables(program, write, tables, signal);
  return { applied: { desired, printed: hashOfSavedRules(rules.chains, after) }, hasChanged: true };
}

/**
 * Runs an edit, and retries it once with freshly read tables. The engine edits the same chains when it starts or
 * changes a network, so a rule to delete may already be gone, in which case nothing was written.
 */
async function editTables<T>(
  program: string,
  write: (now: Tables) => Promise<T>,
  tables: Tables | null,
  signal?: AbortSignal,
): Promise<T> {
  try {
    return await write(tables ?? (await readTables(program, signal)));
  } catch (error) {
    const isRefused = error instanceof PluginError && error.code === 'COMMAND_FAILED';
    if (!isRefused || signal?.aborted === true) throw error;
    return await write(await readTables(program, signal));
  }
}

/** Removes only the Trellis jumps and chains, and returns whether there were any. Throws a PluginError on failure. */
export async function purgeRules(
  program: string,
  chains: Chains,
  signal?: AbortSignal,
): Promise<boolean> {
  const purge = async (now: Tables): Promise<boolean> => {
    const input = purgeText(now, chains);
    if (input === '') return false;
    const args = ['--noflush', '-w', lockWaitSeconds];
    await mustRunTool(`${program}-restore`, args, { input, signal });
    return true;
  };
  return await editTables(program, purge, null, signal);
}

function purgeText(tables: Tables, chains: Chains): string {
  const parts = (['filter', 'nat'] as const).map((name) => {
    const table = tables[name];
    const ours = ownChains(chains, table);
    // Rules inside the Trellis chains are removed with the chains.
    const jumps = table.rules.filter(
      (rule) =>
        ours.some((chain) => rule.endsWith(` -j ${chain}`)) &&
        !ours.some((chain) => rule.startsWith(`-A ${chain} `)),
    );
    const lines = [
      ...ours.map((chain) => `:${chain} - [0:0]`),
      ...jumps.map((rule) => rule.replace('-A ', '-D ')),
      ...ours.map((chain) => `-X ${chain}`),
    ];
    return lines.length === 0 ? '' : [`*${name}`, ...lines, 'COMMIT', ''].join('\n');
  });
  return parts.join('');
}

export interface Table {
  readonly chains: ReadonlySet<string>;
  /** The table's rules in order, each as '-A CHAIN …'. */
  readonly rules: readonly string[];
}

export type Tables = Readonly<Record<'nat' | 'filter', Table>>;

/** Reads all iptables tables with one command, because spawning a process briefly blocks the daemon. */
export async function readTables(program: string, signal?: AbortSignal): Promise<Tables> {
  return parseTables(await mustRunTool(`${program}-save`, [], { signal }));
}

/** Parses the output of `iptables-save`. A table that is missing from it has no rules. */
export function parseTables(text: string): Tables {
  const parts = new Map(
    text.split(/^\*/m).map((part) => [part.slice(0, part.indexOf('\n')).trim(), part]),
  );
  return { nat: parseTable(parts.get('nat') ?? ''), filter: parseTable(parts.get('filter') ?? '') };
}

export function parseTable(text: string): Table {
  const rules = (text.match(/^-A .*/gm) ?? []).map((rule) => rule.trimEnd());
  return { chains: new Set(text.match(/(?<=^:)\S+/gm)), rules };
}

/**
 * Computes the edits that add missing jumps, remove duplicates and fix the order in FORWARD: first DOCKER-USER, where
 * an administrator may block a port, then the Trellis chain, then Docker's network isolation. Docker 20.10 with
 * live-restore sometimes puts its isolation rules first; its jump to DOCKER-USER is then moved back to the documented
 * position.
 */
export function jumpEdits(
  jumps: readonly Jump[],
  tables: Tables,
): { nat: string[]; filter: string[] } {
  const edits = { nat: [] as string[], filter: [] as string[] };
  for (const { table, from, to } of jumps) {
    const isEngineChain = from === 'DOCKER-USER';
    if (isEngineChain && !tables[table].chains.has(from)) continue;
    const rules = tables[table].rules.filter((rule) => rule.startsWith(`-A ${from} `));
    const count = rules.filter((rule) => rule === `-A ${from} -j ${to}`).length;
    for (let extra = 1; extra < count; extra++) edits[table].push(`-D ${from} -j ${to}`);
    if (from === 'FORWARD') {
      edits[table].push(...forwardEdits(rules, to));
      continue;
    }
    // In DOCKER-USER, insert after the administrator's rules and before the final RETURN. In other chains, insert
    // first.
    const isEndedByReturn = rules.at(-1) === `-A ${from} -j RETURN`;
    const place = isEngineChain ? rules.length + (isEndedByReturn ? 0 : 1) : 1;
    if (count === 0) edits[table].push(`-I ${from} ${place} -j ${to}`);
  }
  return edits;
}

function forwardEdits(rules: readonly string[], to: string): string[] {
  const ours = rules.indexOf(`-A FORWARD -j ${to}`);
  const user = rules.indexOf('-A FORWARD -j DOCKER-USER');
  const isolation = rules.findIndex(hasEngineJump);
  const isAfterIsolation = (index: number): boolean => isolation >= 0 && index > isolation;
  const removal = ours < 0 ? [] : [`-D FORWARD -j ${to}`];
  if (user < 0) {
    if (ours >= 0 && !isAfterIsolation(ours)) return [];
    return [...removal, `-I FORWARD 1 -j ${to}`];
  }
  const first = isAfterIsolation(user)
    ? ['-D FORWARD -j DOCKER-USER', '-I FORWARD 1 -j DOCKER-USER']
    : [];
  // DOCKER-USER also jumps to the Trellis chain, so any position after it works.
  if (ours > user || (ours >= 0 && first.length > 0)) return first;
  const before = ours >= 0 && ours < user ? 1 : 0;
  const place = first.length > 0 ? 2 : user + 2 - before;
  return [...first, ...removal, `-I FORWARD ${place} -j ${to}`];
}

function hashOfSavedRules(chains: Chains, { nat, filter }: Tables): string {
  const mine = (table: Table): string[] => {
    const ours = new Set(ownChains(chains, table));
    return table.rules.filter((rule) => ours.has(rule.split(' ', 2)[1] ?? ''));
  };
  return hashOf(mine(nat), mine(filter));
}

function ownChains(chains: Chains, table: Table): string[] {
  const end = chains.nat.slice(chains.nat.lastIndexOf('-'));
  return [...table.chains].filter((chain) => chain.startsWith('TRELLIS-') && chain.endsWith(end));
}

function hashOf(...lists: (readonly string[])[]): string {
  return createHash('sha256').update(JSON.stringify(lists)).digest('hex').slice(0, 32);
}
