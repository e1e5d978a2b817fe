/** Pure functions that build the alerts for certificates that need attention. Only one host reports each certificate. */
import type { HostId } from '../../../crdt/ids.ts';
import { listed } from '../../../crdt/listed.ts';
import { certificateName, isOrdered } from '../schema/certificate-id.ts';
import type { SiteSettings } from '../schema/site.ts';
import type { Symptom } from '../../../daemon/base/problem.ts';
import { alertAtMs, expiryAlertMs } from './schedule.ts';
import { matchesSettings, type CertificateStatus } from './status.ts';

interface AlertContext {
  readonly self: HostId;
  readonly nowMs: number;
  readonly settings: SiteSettings;
  isAlive(host: HostId): boolean;
}

/** The time allowed for an uploaded certificate to reach the load balancers before an alert is raised. */
const copyMsMax = 30_000;

export function certificateProblems(
  statuses: Iterable<CertificateStatus>,
  context: AlertContext,
): readonly Symptom[] {
  return [...statuses].flatMap((status) => {
    const reporter = status.need?.hosts.find((host) => context.isAlive(host));
    if (reporter !== context.self) return [];
    const describe = isOrdered(status.id) ? describeOrderProblem : describeUploadProblem;
    const words = describe(status, context);
    return words === null
      ? []
      : [{ subject: `certificate ${certificateName(status.id)}`, ...words }];
  });
}

type AlertText = Omit<Symptom, 'subject'> | null;

function describeOrderProblem(
  { id, best, last }: CertificateStatus,
  { nowMs }: AlertContext,
): AlertText {
  if (last === null || nowMs < alertAtMs(last, best)) return null;
  const name = certificateName(id);
  const what =
    best === null
      ? `${name} has no certificate`
      : `the certificate for ${name} ${formatExpiry(best.untilMs, nowMs)} and could not be renewed`;
  const todo = {
    limited: `wait until ${formatUtcMinute(last.nextMs)}, when the certificate authority allows the next attempt`,
    waiting: `create the DNS records shown by \`trellis site show ${name}\`, or set \`tls: off\` for the site`,
    blocked: 'check `trellis env show`: ordering a certificate requires a quorum',
    failed: `fix the problem, then run \`trellis cert renew ${name}\`; the next automatic attempt is at ${formatUtcMinute(last.nextMs)}`,
  }[last.state];
  return { text: `${what}: ${last.reason}`, todo };
}

function describeUploadProblem(
  { id, best, need }: CertificateStatus,
  { nowMs, settings }: AlertContext,
): AlertText {
  const name = certificateName(id);
  const todo = `upload it with \`trellis cert put ${name} CHAIN KEY\``;
  const sites = listed(need?.sites ?? []);
  if (best === null || !matchesSettings(best, settings)) {
    const instead =
      best === null
        ? 'cannot serve HTTPS'
        : 'will keep using a different certificate with that name';
    const text = `no reachable host has certificate ${name}, so ${sites} ${instead}`;
    return { text, todo, holdMs: copyMsMax };
  }
  if (nowMs < expiryAlertMs(best)) return null;
  return {
    text: `certificate ${name}, used by ${sites}, ${formatExpiry(best.untilMs, nowMs)}`,
    todo: `upload a new one with \`trellis cert put ${name} CHAIN KEY\``,
  };
}

function formatExpiry(untilMs: number, nowMs: number): string {
  return `${untilMs <= nowMs ? 'expired on' : 'expires on'} ${formatUtcMinute(untilMs)}`;
}

export function formatUtcMinute(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
