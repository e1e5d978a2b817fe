/** Figures of a running haproxy: how hosts pass its checks, and how many requests each site has had. */
import { balancerListMax } from '../../crdt/facts/balancer-fact.ts';
import type { BalancerFact } from '../../crdt/facts/balancer-fact.ts';
import type { DesiredPool, DesiredSite } from '../balancer-api.ts';
import type { Control, StatRow } from './control.ts';
import { backendOf, checkerOf, serverOf } from './labels.ts';

export interface SiteCount {
  readonly site: string;
  /** At a TCP port: connections. */
  readonly requests: number;
  /** Answers from 500 on, of the service or of the balancer. */
  readonly errors: number;
  /** Under way now. */
  readonly open: number;
}

export async function checksOf(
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
        down.push({ pool, host, answer: answerOf(row) });
  }
  return { empty: empty.slice(0, balancerListMax), down: down.slice(0, balancerListMax) };
}

/** Before its first check a host is up too, on credit. */
function hasPassed(row: StatRow | undefined): boolean {
  return (
    row?.['status']?.startsWith('UP') === true && row['check_status']?.includes('INI') !== true
  );
}

function answerOf(row: StatRow): string {
  const status = row['check_status']?.replace('* ', '') ?? '';
  // haproxy forgets the code while the next check runs.
  if (status === 'L7STS')
    return Number(row['check_code']) > 0 ? `status ${row['check_code']}` : 'a bad status';
  if (status === 'L4CON') return 'the connection is refused';
  return status.endsWith('TOUT')
    ? 'no answer in time'
    : (row['check_desc'] ?? status).toLowerCase();
}

export function backendStats(control: Control): Promise<readonly StatRow[]> {
  return control.stats(['-1 2 -1']);
}

/** A reload begins to count anew, so what was counted before it is kept here. */
export class Counts {
  #before = new Map<string, SiteCount>();

  /** Since haproxy was started; since its last reload, if that was before this daemon's start. */
  async of(control: Control, sites: readonly DesiredSite[]): Promise<readonly SiteCount[]> {
    const rows = new Map((await backendStats(control)).map((row) => [row['pxname'], row]));
    return sites.map(({ name: site }) => {
      const number = (field: string): number => Number(rows.get(backendOf(site))?.[field] ?? 0);
      const { requests = 0, errors = 0 } = this.#before.get(site) ?? {};
      return {
        site,
        requests: requests + number('stot'),
        errors: errors + number('hrsp_5xx'),
        open: number('scur'),
      };
    });
  }

  carryOver(counts: readonly SiteCount[]): void {
    this.#before = new Map(counts.map((count) => [count.site, count]));
  }
}
