/**
 * Pure functions that build the alerts for certificates that need attention. Only one host reports each certificate.
 */
import type { HostId } from '../../crdt/ids.ts';
import { listed } from '../../crdt/listed.ts';
import { certificateName, isOrdered } from '../../crdt/sites/certificate-id.ts';
import type { SiteSettings } from '../../crdt/sites/site.ts';
import type { HostFault } from '../alerts/host-fault.ts';
import { alertAtMs, endingAlertMs } from './schedule.ts';
import { isAsWanted } from './standing.ts';
import type { Standing } from './standing.ts';

interface Moment {
  readonly self: HostId;
  readonly nowMs: number;
  readonly settings: SiteSettings;
  isAlive(host: HostId): boolean;
}

/** The time allowed for an uploaded certificate to reach the load balancers before an alert is raised. */
const copyMsMax = 30_000;

export function certificateTroubles(
  standings: Iterable<Standing>,
  moment: Moment,
): readonly HostFault[] {
  return [...standings].flatMap((standing) => {
    const teller = standing.need?.hosts.find((host) => moment.isAlive(host));
    if (teller !== moment.self) return [];
    const words = (isOrdered(standing.id) ? orderWords : uploadWords)(standing, moment);
    return words === null
      ? []
      : [{ subject: `certificate ${certificateName(standing.id)}`, ...words }];
  });
}

type Words = Omit<HostFault, 'subject'> | null;

function orderWords({ id, best, last }: Standing, { nowMs }: Moment): Words {
  if (last === null || nowMs < alertAtMs(last, best)) return null;
  const name = certificateName(id);
  const what =
    best === null
      ? `${name} has no certificate`
      : `the certificate of ${name} ${endWords(best.untilMs, nowMs)}, and is not renewed`;
  const todo = {
    limited: `wait: the authority allows the next try at ${dateWords(last.nextMs)}`,
    waiting: `set its records as \`trellis site show ${name}\` says, or give it \`tls: off\``,
    blocked: 'look at `trellis env show`: an order needs a majority of the voters',
    failed: `mend that, then \`trellis cert renew ${name}\`; the next try by itself is at ${dateWords(last.nextMs)}`,
  }[last.state];
  return { text: `${what}: ${last.reason}`, todo };
}

function uploadWords({ id, best, need }: Standing, { nowMs, settings }: Moment): Words {
  const name = certificateName(id);
  const todo = `upload it: \`trellis cert put ${name} CHAIN KEY\``;
  const sites = listed(need?.sites ?? []);
  if (best === null || !isAsWanted(best, settings)) {
    const instead = best === null ? 'has no HTTPS' : 'goes on with another one of that name';
    const text = `no host that answers has certificate ${name}, so ${sites} ${instead}`;
    return { text, todo, holdMs: copyMsMax };
  }
  if (nowMs < endingAlertMs(best)) return null;
  return {
    text: `certificate ${name} of ${sites} ${endWords(best.untilMs, nowMs)}`,
    todo: `upload a new one: \`trellis cert put ${name} CHAIN KEY\``,
  };
}

function endWords(untilMs: number, nowMs: number): string {
  return `${untilMs <= nowMs ? 'has run out at' : 'runs out at'} ${dateWords(untilMs)}`;
}

export function dateWords(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
