/**
 * Generates the runtime commands that make haproxy route requests to the current instances without a reload. No side
 * effects.
 *
 * haproxy reuses idle connections, which may still lead to a replaced instance. Disabling a server entry closes them
 * and lets running requests finish. So when a host starts forwarding to different containers, its spare entry is
 * enabled and then its main entry is disabled (a swap). The spare entry keeps no idle connections, so further changes
 * need no swap. The main entry is enabled again once the old instances are gone; before that, a connection that served
 * a long request could be reused.
 */
import type { DesiredBalancer, DesiredPool, Candidate } from '../schema/desired.ts';
import { weightOf } from './backends.ts';
import { backendOf, checkerOf, entryOf, serverOf, type Side } from './labels.ts';

export interface EntryState extends Pick<Candidate, 'serving' | 'leads'> {
  /**
   * The time until which the host's spare haproxy server entry is used instead of its main entry. Omitted while the
   * main entry is enabled.
   */
  readonly spareUntilMs?: number;
}

/**
 * The last known state of haproxy's server entries, by backend pool and host. If a key is missing, the state is
 * unknown, so all commands for that entry are sent again.
 */
export type Entries = ReadonlyMap<string, EntryState>;

export interface EntryCommands {
  /** The commands to send. Those that enable entries come before those that disable entries. */
  readonly commands: readonly string[];
  /**
   * Commands that close connections to the host that previously ran an exclusive service. Old haproxy workers may have
   * such connections too.
   */
  readonly endings: readonly string[];
  readonly entries: Entries;
}

/**
 * Extra time beyond the drain period, because an old instance gets a short delay before draining and time to stop
 * afterward.
 */
const endingMs = 15_000;

type Routes = Pick<DesiredBalancer, 'sites' | 'pools'>;

/** Returns the state of the server entries in a newly written configuration. */
export function writtenEntries({ pools }: Routes): Entries {
  const entries = new Map<string, EntryState>();
  for (const pool of pools)
    for (const one of pool.candidates)
      entries.set(keyOf(pool, one), { serving: one.serving, leads: one.leads });
  return entries;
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
      // While it is briefly unknown which host runs an exclusive service, keep its server entries as they are, because
      // disabling one would close the service's connections.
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
        for (const entry of [...each('a'), ...each('z')])
          endings.push(`shutdown sessions server ${entry}`);
      if (is.serving === 0) continue;
      // Mark the host as up now instead of waiting up to two seconds for the health check.
      if (was?.serving === 0)
        on.push(`set server ${checkerOf(pool.key)}/${serverOf(candidate)} health up`);
      // haproxy closes idle connections when an entry enters `maint`, not when it leaves it. Passing through `drain`
      // re-enters `maint` without admitting requests.
      if (was !== undefined && sideOf(was) === 'b' && chosen === 'a')
        for (const entry of each(chosen))
          on.push(`set server ${entry} state drain`, `set server ${entry} state maint`);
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
