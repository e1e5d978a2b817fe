/**
 * Backends: one for each site, and one for each pool that checks its hosts. Pure.
 *
 * A host has three entries, all with its address and the number of the service. The daemon switches `a` and `b` on and off, see
 * `entries.ts`. Nobody touches `z`, the reserve: when no chosen entry works, requests go to every host that passes the check. So what
 * was switched off does no harm when no daemon is left to switch it on again.
 */
import { placeOfSite } from '../../crdt/sites/site-name.ts';
import type { Candidate, DesiredPool, DesiredSite } from '../balancer-api.ts';
import { aclLines, client } from './frontends.ts';
import { backendOf, checkerOf, entryOf, serverOf } from './labels.ts';

const dayMs = 86_400_000;
const checkMsMin = 2_000;
const weightMax = 256;

export function checkerLines({
  key,
  number,
  isExclusive,
  check,
  candidates,
}: DesiredPool): string[] {
  // Two failures in a row: one lost packet must not end all connections to a database.
  const pace = isExclusive
    ? 'inter 500ms fastinter 100ms fall 2 rise 1'
    : 'inter 2s fastinter 500ms fall 3 rise 1';
  return [
    `backend ${checkerOf(key)} from trellis`,
    ...(check === null
      ? []
      : [
          'option httpchk',
          `http-check send meth GET uri ${check.path} ver HTTP/1.1 hdr Host %[bc_dst]:${number} hdr User-Agent trellis-health`,
          `timeout check ${Math.max(checkMsMin, check.timeoutMs)}ms`,
        ]),
    ...candidates.map((one) => `server ${serverOf(one)} ${placeOf(one, number)} check ${pace}`),
  ];
}

/** `isOn` false: all entries are off, so that the text says nothing of where instances are. */
export function backendLines(site: DesiredSite, pool: DesiredPool | null, isOn: boolean): string[] {
  const isTcp = placeOfSite(site.name).kind === 'tcp';
  const hasCookie = site.isSticky && !isTcp;
  return [
    `backend ${backendOf(site.name)} from trellis`,
    ...(isTcp ? tcpLines(site) : httpLines(site)),
    ...site.include,
    ...(pool?.candidates ?? []).flatMap((candidate) =>
      entryLines(isOn ? candidate : { ...candidate, serving: 0 }, pool!, { isTcp, hasCookie }),
    ),
  ];
}

function httpLines({ allow, isSticky, timeoutMs }: DesiredSite): readonly string[] {
  return [
    `timeout server ${timeoutMs}ms`,
    ...(timeoutMs > dayMs ? [`timeout tunnel ${timeoutMs}ms`] : []),
    ...(allow === null
      ? []
      : [
          ...aclLines(`trellis_allowed var(${client}) -m ip`, allow),
          'http-request deny unless trellis_allowed',
        ]),
    // A request that may have had an effect is never sent twice.
    'retry-on conn-failure empty-response',
    'http-request disable-l7-retry if !METH_GET',
    ...(isSticky ? ['cookie trellis-host insert indirect nocache httponly'] : []),
  ];
}

function tcpLines({ isSticky, timeoutMs }: DesiredSite): readonly string[] {
  return [
    'mode tcp',
    `timeout tunnel ${Math.max(dayMs, timeoutMs)}ms`,
    ...(isSticky ? ['balance source', 'hash-type consistent'] : ['balance leastconn']),
  ];
}

function entryLines(
  candidate: Candidate,
  pool: DesiredPool,
  { isTcp, hasCookie }: { readonly isTcp: boolean; readonly hasCookie: boolean },
): string[] {
  const ending = pool.isExclusive ? ' on-marked-down shutdown-sessions' : '';
  const common = [
    placeOf(candidate, pool.number),
    `track ${checkerOf(pool.key)}/${serverOf(candidate)}`,
  ].join(' ');
  // The reserve has no cookie: haproxy would send its visitors there also while the host is switched off.
  const chosen = `${common}${ending} weight ${weightOf(candidate)}${hasCookie ? ` cookie ${candidate.host.slice(0, 8)}` : ''}`;
  return [
    `server ${entryOf(candidate, 'a')} ${chosen}${candidate.serving > 0 ? '' : ' disabled'}`,
    ...(pool.isExclusive
      ? []
      : [`server ${entryOf(candidate, 'b')} ${chosen} pool-max-conn 0 disabled`]),
    // A new haproxy counts every host as well until its first check: a visitor who waits for one then is to get an answer.
    `server ${entryOf(candidate, 'z')} ${common}${isTcp ? ending : ''} backup`,
  ];
}

export function weightOf({ serving }: Pick<Candidate, 'serving'>): number {
  return Math.min(weightMax, Math.max(1, serving));
}

function placeOf({ address }: Candidate, number: number): string {
  return `${address.includes(':') ? `[${address}]` : address}:${number}`;
}
