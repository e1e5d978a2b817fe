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
      : `the certificate for ${name} ${endWords(best.untilMs, nowMs)} and could not be renewed`;
  const todo = {
    limited: `wait until ${dateWords(last.nextMs)}, when the certificate authority allows the next attempt`,
    waiting: `create the DNS records shown by \`trellis site show ${name}\`, or set \`tls: off\` for the site`,
    blocked: 'check `trellis env show`: ordering a certificate requires a quorum',
    failed: `fix the problem, then run \`trellis cert renew ${name}\`; the next automatic attempt is at ${dateWords(last.nextMs)}`,
  }[last.state];
  return { text: `${what}: ${last.reason}`, todo };
}

function uploadWords({ id, best, need }: Standing, { nowMs, settings }: Moment): Words {
  const name = certificateName(id);
  const todo = `upload it with \`trellis cert put ${name} CHAIN KEY\``;
  const sites = listed(need?.sites ?? []);
  if (best === null || !isAsWanted(best, settings)) {
    const instead =
      best === null
        ? 'cannot serve HTTPS'
        : 'will keep using a different certificate with that name';
    const text = `no reachable host has certificate ${name}, so ${sites} ${instead}`;
    return { text, todo, holdMs: copyMsMax };
  }
  if (nowMs < endingAlertMs(best)) return null;
  return {
    text: `certificate ${name}, used by ${sites}, ${endWords(best.untilMs, nowMs)}`,
    todo: `upload a new one with \`trellis cert put ${name} CHAIN KEY\``,
  };
}

function endWords(untilMs: number, nowMs: number): string {
  return `${untilMs <= nowMs ? 'expired on' : 'expires on'} ${dateWords(untilMs)}`;
}

export function dateWords(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
