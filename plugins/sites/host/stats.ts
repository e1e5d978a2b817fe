/** Reads statistics from a running haproxy: health check results per host and request counts per site. */
import { balancerListMax, type BalancerFact, type RequestCount } from '../schema/balancer-fact.ts';
import type { DesiredPool, DesiredSite, DesiredBalancer } from '../schema/desired.ts';
import type { Control, StatRow } from './control.ts';
import { backendOf, checkerOf, serverOf } from './labels.ts';

export type SiteCount = RequestCount & { readonly site: string };

export async function readCheckResults(
  control: Control,
  pools: readonly DesiredPool[],
): Promise<Pick<BalancerFact, 'empty' | 'down'>> {
  const rows = await control.stats(pools.map(({ key }) => `${checkerOf(key)} 4 -1`));
  const byName = new Map(rows.map((row) => [`${row['pxname']}/${row['svname']}`, row]));
  const empty: string[] = [];
  const down: BalancerFact['down'][number][] = [];
  for (const { key: pool, candidates } of pools) {
    const checked = candidates.map((one) => ({
      ...one,
      row: byName.get(`${checkerOf(pool)}/${serverOf(one)}`),
    }));
    if (!checked.some(({ row }) => hasPassed(row))) empty.push(pool);
    for (const { name: host, serving, row } of checked)
      if (serving > 0 && row?.['status']?.startsWith('DOWN') === true)
        down.push({ pool, host, answer: describeCheckFailure(row) });
  }
  return { empty: empty.slice(0, balancerListMax), down: down.slice(0, balancerListMax) };
}

/** Whether a host has really passed a health check. haproxy also reports a host as up before its first check. */
function hasPassed(row: StatRow | undefined): boolean {
  return (
    row?.['status']?.startsWith('UP') === true && row['check_status']?.includes('INI') !== true
  );
}

function describeCheckFailure(row: StatRow): string {
  const status = row['check_status']?.replace('* ', '') ?? '';
  // haproxy clears the status code while the next check is running.
  if (status === 'L7STS')
    return Number(row['check_code']) > 0
      ? `status ${row['check_code']}`
      : 'an unexpected HTTP status';
  if (status === 'L4CON') return 'connection refused';
  return status.endsWith('TOUT') ? 'timed out' : (row['check_desc'] ?? status).toLowerCase();
}

export function backendStats(control: Control): Promise<readonly StatRow[]> {
  return control.stats(['-1 2 -1']);
}

/**
 * Returns each site's request counts since haproxy started. Counts from before a reload are included only if this
 * daemon process performed the reload.
 */
export async function readCounts(
  control: Control,
  sites: readonly DesiredSite[],
  beforeReload: readonly SiteCount[],
): Promise<readonly SiteCount[]> {
  const before = new Map(beforeReload.map((count) => [count.site, count]));
  const rows = new Map((await backendStats(control)).map((row) => [row['pxname'], row]));
  return sites.map(({ name: site }) => {
    const number = (field: string): number => Number(rows.get(backendOf(site))?.[field] ?? 0);
    const { requests = 0, errors = 0 } = before.get(site) ?? {};
    return {
      site,
      requests: requests + number('stot'),
      errors: errors + number('hrsp_5xx'),
      open: number('scur'),
    };
  });
}

/** A site counts as failing after this many consecutive 5xx responses. */
const streakMin = 3;
/** An error streak expires after this long without errors, because an idle site may have been fixed in the meantime. */
const forgetMs = 600_000;

interface Streak {
  /**
   * Identifies the haproxy worker and the site's instances. When it changes, the count of consecutive errors is reset,
   * because earlier errors no longer apply.
   */
  readonly epoch: string;
  readonly errors: number;
  readonly others: number;
  readonly length: number;
  readonly lastErrorMs: number;
}

interface Sample {
  readonly pid: number;
  readonly rows: readonly StatRow[];
  /** Pools without a healthy host, which are reported separately. */
  readonly empty: readonly string[];
  readonly nowMs: number;
}

/** Detects sites whose recent responses were all errors even though their service passes its health check. */
export class ErrorStreaks {
  #streaks: ReadonlyMap<string, Streak> = new Map();

  /** Records a sample and returns the names of the failing sites. */
  update(
    { sites, pools }: Pick<DesiredBalancer, 'sites' | 'pools'>,
    { pid, rows, empty, nowMs }: Sample,
  ): readonly string[] {
    const byName = new Map(rows.map((row) => [row['pxname'], row]));
    const instances = new Map(
      pools.map(({ key, candidates }) => [key, candidates.map(({ leads }) => leads).join()]),
    );
    const next = new Map<string, Streak>();
    for (const { name, pool } of sites) {
      if (pool === null || empty.includes(pool)) continue;
      const count = (digit: number): number =>
        Number(byName.get(backendOf(name))?.[`hrsp_${digit}xx`] ?? 0);
      const [errors, others] = [count(5), count(1) + count(2) + count(3) + count(4)];
      const now = { epoch: `${pid} ${instances.get(pool)}`, errors, others };
      const was = this.#streaks.get(name);
      const isContinued = was?.epoch === now.epoch && was.others === others;
      const lastErrorMs = was?.errors === errors ? was.lastErrorMs : nowMs;
      const length =
        isContinued && nowMs - lastErrorMs < forgetMs ? was.length + errors - was.errors : 0;
      next.set(name, { ...now, length, lastErrorMs });
    }
    this.#streaks = next;
    return [...next]
      .flatMap(([name, { length }]) => (length >= streakMin ? name : []))
      .slice(0, balancerListMax);
  }
}
