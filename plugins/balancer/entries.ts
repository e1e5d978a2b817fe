/**
 * Commands that make haproxy send requests where instances are now, without a reload. Pure.
 *
 * haproxy keeps idle connections for later requests, and those lead to a replaced instance although new ones no longer do. Switching
 * an entry off closes them and lets running requests end. So when a host leads to other containers than before, its spare entry is
 * switched on and then the other one off: the swap. A connection that carries a long request outlasts it and is used again afterwards,
 * so the swap is repeated for as long as an instance is given to end its requests.
 */
import type { DesiredBalancer, DesiredPool, Candidate } from '../balancer-api.ts';
import { weightOf } from './backends.ts';
import { backendOf, checkerOf, entryOf, serverOf } from './labels.ts';
import type { Side } from './labels.ts';

export interface EntryState extends Pick<Candidate, 'serving' | 'leads'> {
  /** The entry that is on, or was last. */
  readonly side: Side;
  /** The next of the repeated swaps, and the moment after which there are no more; absent: none is to come. */
  readonly again?: { readonly atMs: number; readonly untilMs: number };
}

/** By pool and host. Of one that is missing nothing is known, and everything is said anew. */
export type Entries = ReadonlyMap<string, EntryState>;

export interface EntryCommands {
  /** All that switches on comes before all that switches off. */
  readonly commands: readonly string[];
  /** Connections to former holders; processes from before a reload may have some, too. */
  readonly endings: readonly string[];
  readonly entries: Entries;
}

const againMs = 2_000;

type Routes = Pick<DesiredBalancer, 'sites' | 'pools'>;

/** As a configuration that was just written has them. */
export function writtenEntries({ pools }: Routes): Entries {
  return new Map(
    pools.flatMap((pool) =>
      pool.candidates.map(
        (one) => [keyOf(pool, one), { serving: one.serving, leads: one.leads, side: 'a' }] as const,
      ),
    ),
  );
}

export function isSwapDue(entries: Entries, nowMs: number): boolean {
  return [...entries.values()].some(({ again }) => again !== undefined && again.atMs <= nowMs);
}

export function entryCommands(
  { sites, pools }: Routes,
  known: Entries,
  nowMs: number,
): EntryCommands {
  const sitesOf = Map.groupBy(sites, ({ pool }) => pool);
  const entries = new Map<string, EntryState>();
  const [on, off, endings]: [string[], string[], string[]] = [[], [], []];
  for (const pool of pools) {
    const backends = (sitesOf.get(pool.key) ?? []).map(({ name }) => backendOf(name));
    const isHeld = pool.candidates.some(({ serving }) => serving > 0);
    for (const candidate of pool.candidates) {
      const was = known.get(keyOf(pool, candidate));
      // Switching off ends the connections of exclusive work, which a moment without news of its holder must not do.
      const is = pool.isExclusive && !isHeld ? was : nextState(pool, candidate, was, nowMs);
      if (is === undefined) continue;
      entries.set(keyOf(pool, candidate), is);
      if (was?.serving === is.serving && was.side === is.side) continue;
      const each = (side: Side | 'z'): string[] =>
        backends.map((backend) => `${backend}/${entryOf(candidate, side)}`);
      const sides: readonly Side[] = pool.isExclusive ? ['a'] : ['a', 'b'];
      const idle = sides.filter((side) => is.serving === 0 || side !== is.side);
      off.push(...idle.flatMap(each).map((entry) => `set server ${entry} state maint`));
      if (is.serving === 0 && pool.isExclusive)
        endings.push(
          ...[...each('a'), ...each('z')].map((one) => `shutdown sessions server ${one}`),
        );
      if (is.serving === 0) continue;
      // The check would find out too, up to two seconds later.
      if (was?.serving === 0)
        on.push(`set server ${checkerOf(pool.key)}/${serverOf(candidate)} health up`);
      // Leaving `maint` closes no idle connection, and entering it does; `drain` between the two lets no request in.
      if (was !== undefined && was.side !== is.side)
        on.push(
          ...each(is.side).flatMap((one) => [
            `set server ${one} state drain`,
            `set server ${one} state maint`,
          ]),
        );
      for (const entry of each(is.side))
        on.push(`set server ${entry} weight ${weightOf(is)}`, `set server ${entry} state ready`);
    }
  }
  return { commands: [...on, ...off, ...endings], endings, entries };
}

function nextState(
  { isExclusive, drainMs }: DesiredPool,
  { serving, leads }: Candidate,
  was: EntryState | undefined,
  nowMs: number,
): EntryState {
  if (was === undefined || isExclusive) return { serving, leads, side: 'a' };
  if (serving === 0) return { serving, leads, side: was.side };
  const isNews = was.serving === 0 || was.leads !== leads;
  if (!isNews && (was.again === undefined || nowMs < was.again.atMs)) return { ...was, serving };
  const untilMs = isNews ? nowMs + drainMs : (was.again?.untilMs ?? 0);
  const again = nowMs < untilMs ? { again: { atMs: nowMs + againMs, untilMs } } : {};
  return { serving, leads, side: was.side === 'a' ? 'b' : 'a', ...again };
}

function keyOf({ key }: DesiredPool, { host }: Candidate): string {
  return `${key} ${host}`;
}
