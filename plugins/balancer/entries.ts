/**
 * Commands that make haproxy send requests where instances are now, without a reload. Pure.
 *
 * haproxy keeps idle connections for later requests, and those lead to a replaced instance although new ones no longer do. Switching
 * an entry off closes them and lets running requests end. So when a host leads to other containers than before, its spare entry is
 * switched on and then the first one off: the swap. The spare keeps no connection, so further changes need no swap. The first entry
 * comes back when the old instances are gone: until then a connection of it that carried a long request could be used again.
 */
import type { DesiredBalancer, DesiredPool, Candidate } from '../balancer-api.ts';
import { weightOf } from './backends.ts';
import { backendOf, checkerOf, entryOf, serverOf } from './labels.ts';
import type { Side } from './labels.ts';

export interface EntryState extends Pick<Candidate, 'serving' | 'leads'> {
  /** Until then the spare entry stands in; absent: the first one is on. */
  readonly spareUntilMs?: number;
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

/** Beyond its drain: an old instance is left alone for a moment first, and given time to stop afterwards. */
const endingMs = 15_000;

type Routes = Pick<DesiredBalancer, 'sites' | 'pools'>;

/** As a configuration that was just written has them. */
export function writtenEntries({ pools }: Routes): Entries {
  return new Map(
    pools.flatMap((pool) =>
      pool.candidates.map(
        (one) => [keyOf(pool, one), { serving: one.serving, leads: one.leads }] as const,
      ),
    ),
  );
}

export function isSwapDue(entries: Entries, nowMs: number): boolean {
  return [...entries.values()].some(({ spareUntilMs = Infinity }) => spareUntilMs <= nowMs);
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
      const chosen = sideOf(is);
      if (was?.serving === is.serving && sideOf(was) === chosen) continue;
      const each = (side: Side | 'z'): string[] =>
        backends.map((backend) => `${backend}/${entryOf(candidate, side)}`);
      const sides: readonly Side[] = pool.isExclusive ? ['a'] : ['a', 'b'];
      const idle = sides.filter((side) => is.serving === 0 || side !== chosen);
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
      if (was !== undefined && sideOf(was) === 'b' && chosen === 'a')
        on.push(
          ...each(chosen).flatMap((one) => [
            `set server ${one} state drain`,
            `set server ${one} state maint`,
          ]),
        );
      for (const entry of each(chosen))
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
  if (was === undefined || isExclusive) return { serving, leads };
  const isLeft = was.serving > 0 && (serving === 0 || was.leads !== leads);
  const spareUntilMs = isLeft ? nowMs + drainMs + endingMs : (was.spareUntilMs ?? nowMs);
  return nowMs < spareUntilMs ? { serving, leads, spareUntilMs } : { serving, leads };
}

function sideOf({ spareUntilMs }: EntryState): Side {
  return spareUntilMs === undefined ? 'a' : 'b';
}

function keyOf({ key }: DesiredPool, { host }: Candidate): string {
  return `${key} ${host}`;
}
