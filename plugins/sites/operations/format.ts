/** Describes the details of a site. Use only type imports, because the CLI and the web UI load this file too. */
import type { RejectedResponse } from '../schema/balancer-fact.ts';
import type { CertificateRow, ManagedName, NameInDns, SiteRow, SiteRule } from './site-answers.ts';

const ruleTitles: Readonly<Record<SiteRule['rule'], string>> = {
  allow: 'allow list',
  basicAuth: 'password',
  forwardAuth: 'login',
  include: 'haproxy rules',
};

/** Returns a text such as 'allow list, password (from example.com)', or '' if the host does not report the rules. */
export function formatAccess({ access }: SiteRow): string {
  if (access === undefined) return '';
  const rules = access.map(({ rule, from }) => ruleTitles[rule] + (from ? ` (from ${from})` : ''));
  return rules.length === 0 ? 'open' : rules.join(', ');
}

export function formatCertificateStatus(
  { state, reason, issuer, from, until, next }: CertificateRow,
  nowMs: number,
): string {
  const span = (iso: string): string => formatSpan(Math.abs(Date.parse(iso) - nowMs));
  const again = next === null || Date.parse(next) <= nowMs ? '' : `; next attempt in ${span(next)}`;
  if (from === null || until === null)
    return `none${state === 'missing' ? '' : ' yet'}: ${reason}${again}`;
  const life = state === 'expired' ? `expired ${span(until)} ago` : `expires in ${span(until)}`;
  const held = `${life}, issued ${span(from)} ago${issuer === null || issuer === '' ? '' : ` by ${issuer}`}`;
  if (reason !== null)
    return `${held}; ${state === 'missing' ? '' : 'renewal pending: '}${reason}${again}`;
  if (next === null) return held;
  return `${held}; ${Date.parse(next) <= nowMs ? 'renewal in progress' : `renews in ${span(next)}`}`;
}

function formatSpan(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.floor(seconds / 3_600)} h`
    : `${Math.floor(seconds / 86_400)} days`;
}

export function takeOverAdvice(name: string): string {
  const word = name.startsWith('*') ? `'${name}'` : name;
  return `an admin can replace them with \`trellis site take-over ${word}\``;
}

export function formatManagedName({ name, state, records, reason }: ManagedName): string {
  const list = records.join(', ');
  if (state === 'ok') return `Trellis keeps the records of ${name} up to date: ${list}`;
  if (state === 'failing') return `Trellis cannot update the records of ${name}: ${reason}`;
  if (state === 'foreign')
    return `Trellis leaves ${name}${list && ` (${list})`} alone, because ${reason}; ${takeOverAdvice(name)}`;
  return `Trellis will set the records of ${name}${reason && `, but ${reason}`}`;
}

export function formatDnsStatus({ name, leadsTo, isRight, records, managed }: NameInDns): string {
  if (managed !== undefined) return formatManagedName(managed);
  if (isRight) return `${name} resolves to ${leadsTo?.join(', ')}`;
  const now =
    leadsTo === null
      ? `No DNS server responded for ${name}`
      : leadsTo.length === 0
        ? `${name} does not resolve yet`
        : `${name} resolves to ${leadsTo.join(', ')}, which is not a known address of its load balancers`;
  if (records.length === 0) return now;
  const behind = records.filter(({ isPrivate }) => isPrivate).map(({ host }) => host);
  const more =
    behind.length === 0
      ? ''
      : `; for clients on the internet, use the public address of ${behind.join(', ')} instead`;
  return `${now}. Set these DNS records: ${records.map(({ type, value }) => `${type} ${value}`).join(', ')}${more}`;
}

export function formatRejectedResponse({ atMs, reason }: RejectedResponse, nowMs: number): string {
  return `a response was rejected ${formatSpan(Math.max(0, nowMs - atMs))} ago because ${reason}`;
}
