/**
 * Brings the kernel's tables to a RuleSet: reads what is there, changes only when it differs, one transaction per table.
 *
 * What iptables-save prints for a rule differs between versions and between the nft and legacy back ends. So after each
 * change what it prints for our chains is remembered; later the same desired rules with the same print mean "nothing to
 * do", and any tampering, flush or reboot shows as a difference.
 */
import { createHash } from 'node:crypto';
import { PluginError } from '../api.ts';
import { restoreText, type Chains, type Jump, type RuleSet } from './rules.ts';
import { mustRunTool } from '../shared/tools.ts';

/** Remembered over daemon restarts. */
export interface AppliedRules {
  /** Hash of the desired rules. */
  readonly desired: string;
  /** Hash of what iptables-save printed for our chains afterwards. */
  readonly printed: string;
}

/** Seconds to wait for another program that holds the tables' lock. */
const lockWaitSeconds = '5';

export interface ApplyResult {
  readonly applied: AppliedRules;
  readonly hasChanged: boolean;
}

/**
 * `program` is 'iptables', or 'iptables-nft' or 'iptables-legacy' where one must be chosen; `tables`: as they are now. Throws
 * PluginError.
 */
export async function applyRules(
  program: string,
  rules: RuleSet,
  { last, tables }: { readonly last: AppliedRules | null; readonly tables: Tables },
  signal?: AbortSignal,
): Promise<ApplyResult> {
  const desired = hashOf(rules.nat, rules.filter);
  const edits = jumpEdits(rules.jumps, tables);
  const isSame =
    edits.nat.length === 0 &&
    edits.filter.length === 0 &&
    last?.desired === desired &&
    last.printed === printOf(rules.chains, tables);
  if (isSame) return { applied: last, hasChanged: false };
  const needed = [rules.chains.nat, rules.chains.post, ...rules.more];
  const write = (now: Tables): Promise<Tables> => {
    const former = ownChains(rules.chains, now.nat).filter((chain) => !needed.includes(chain));
    const text = restoreText(rules, jumpEdits(rules.jumps, now), former);
    return restoreAndRead(program, text, signal);
  };
  const after = await editTables(program, write, { tables, ...(signal && { signal }) });
  return { applied: { desired, printed: printOf(rules.chains, after) }, hasChanged: true };
}

/**
 * An engine that makes or removes a network, or starts, edits the same chains: a rule that is to go by what was read a moment ago may be
 * gone. Then nothing was written, and it is read and written once more before it counts as a failure.
 */
async function editTables<T>(
  program: string,
  write: (now: Tables) => Promise<T>,
  { tables, signal }: { readonly tables?: Tables; readonly signal?: AbortSignal },
): Promise<T> {
  try {
    return await write(tables ?? (await readTables(program, signal)));
  } catch (error) {
    const isRefused = error instanceof PluginError && error.code === 'COMMAND_FAILED';
    if (!isRefused || signal?.aborted === true) throw error;
    return await write(await readTables(program, signal));
  }
}

/** Removes our jumps and chains and nothing else. Returns whether there was anything. Throws PluginError. */
export async function purgeRules(
  program: string,
  chains: Chains,
  signal?: AbortSignal,
): Promise<boolean> {
  const purge = (now: Tables): Promise<boolean> => purgeFrom(now, { program, chains, signal });
  return await editTables(program, purge, signal === undefined ? {} : { signal });
}

async function purgeFrom(
  tables: Tables,
  {
    program,
    chains,
    signal,
  }: {
    readonly program: string;
    readonly chains: Chains;
    readonly signal: AbortSignal | undefined;
  },
): Promise<boolean> {
  const parts = (['filter', 'nat'] as const).map((name) => {
    const table = tables[name];
    const ours = ownChains(chains, table);
    // Rules inside our own chains go with the chains.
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
  const text = parts.join('');
  if (text === '') return false;
  await restore(program, text, signal);
  return true;
}

export interface Table {
  readonly chains: ReadonlySet<string>;
  /** '-A CHAIN …', in order. */
  readonly rules: readonly string[];
}

export interface Tables {
  readonly nat: Table;
  readonly filter: Table;
}

/** Of all tables at once: to start a program keeps a large process from everything else for a while. */
export async function readTables(program: string, signal?: AbortSignal): Promise<Tables> {
  return parseTables(await mustRunTool(`${program}-save`, [], signal && { signal }));
}

/** Reads the output of `iptables-save`; a table that is not in it has no rules. */
export function parseTables(text: string): Tables {
  const parts = new Map(
    text.split(/^\*/m).map((part) => [part.slice(0, part.indexOf('\n')).trim(), part]),
  );
  return { nat: parseTable(parts.get('nat') ?? ''), filter: parseTable(parts.get('filter') ?? '') };
}

export function parseTable(text: string): Table {
  const chains = new Set<string>();
  const rules: string[] = [];
  for (const line of text.split('\n')) {
    if (line.startsWith(':')) chains.add(line.slice(1, line.indexOf(' ')));
    else if (line.startsWith('-A ')) rules.push(line.trimEnd());
  }
  return { chains, rules };
}

/**
 * Adds missing jumps, takes doubled ones out, and sees to the order in FORWARD: first what the operator wrote into DOCKER-USER, which
 * may close a port, then ours, then the walls between networks. An engine (20.10 at a start with live-restore) sometimes puts its
 * walls first, and then its jump into DOCKER-USER is put where the engine says that it is. Pure.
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
    // In the engine's chain: behind what the operator put there, ahead of the final return. Elsewhere: first.
    const isEndedByReturn = rules.at(-1) === `-A ${from} -j RETURN`;
    const place = isEngineChain ? rules.length + (isEndedByReturn ? 0 : 1) : 1;
    if (count === 0) edits[table].push(`-I ${from} ${place} -j ${to}`);
  }
  return edits;
}

function forwardEdits(rules: readonly string[], to: string): string[] {
  const ours = rules.indexOf(`-A FORWARD -j ${to}`);
  const user = rules.indexOf('-A FORWARD -j DOCKER-USER');
  const wall = rules.findIndex((rule) => / -j DOCKER(?!-USER)/.test(rule));
  const isWalled = (index: number): boolean => wall >= 0 && index > wall;
  const removal = ours < 0 ? [] : [`-D FORWARD -j ${to}`];
  if (user < 0) {
    if (ours >= 0 && !isWalled(ours)) return [];
    return [...removal, `-I FORWARD 1 -j ${to}`];
  }
  const first = isWalled(user) ? ['-D FORWARD -j DOCKER-USER', '-I FORWARD 1 -j DOCKER-USER'] : [];
  // DOCKER-USER has our jump too: behind it any place will do.
  if (ours > user || (ours >= 0 && first.length > 0)) return first;
  const before = ours >= 0 && ours < user ? 1 : 0;
  const place = first.length > 0 ? 2 : user + 2 - before;
  return [...first, ...removal, `-I FORWARD ${place} -j ${to}`];
}

async function restore(program: string, text: string, signal?: AbortSignal): Promise<void> {
  await mustRunTool(`${program}-restore`, ['--noflush', '-w', lockWaitSeconds], {
    input: text,
    ...(signal && { signal }),
  });
}

/** Both programs in one go, for the same reason. */
async function restoreAndRead(
  program: string,
  text: string,
  signal?: AbortSignal,
): Promise<Tables> {
  const script = '"$0-restore" --noflush -w "$1" && exec "$0-save"';
  const args = ['-c', script, program, lockWaitSeconds];
  const options = { input: text, name: `${program}-restore`, ...(signal && { signal }) };
  return parseTables(await mustRunTool('sh', args, options));
}

function printOf(chains: Chains, { nat, filter }: Tables): string {
  const mine = (table: Table): string[] => {
    const ours = new Set(ownChains(chains, table));
    return table.rules.filter((rule) => ours.has(rule.split(' ', 2)[1] ?? ''));
  };
  return hashOf(mine(nat), mine(filter));
}

/** By their names, which end like those of this host's other chains. */
function ownChains(chains: Chains, table: Table): string[] {
  const end = chains.nat.slice(chains.nat.lastIndexOf('-'));
  return [...table.chains].filter((chain) => chain.startsWith('TRELLIS-') && chain.endsWith(end));
}

function hashOf(...lists: (readonly string[])[]): string {
  return createHash('sha256').update(JSON.stringify(lists)).digest('hex').slice(0, 32);
}
