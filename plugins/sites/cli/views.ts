/** Formats the output of the `site`, `lb` and `cert` commands. */
import { formatDuration } from '../../../crdt/durations.ts';
import { listed, count } from '../../../crdt/listed.ts';
import {
  formatAccess,
  formatCertificateStatus,
  formatDnsStatus,
  formatRejectedResponse,
  takeOverAdvice,
} from '../operations/format.ts';
import type {
  BalancerRow,
  CertificatePutAnswer,
  CertificateRow,
  ManagedName,
  SiteAddAnswer,
  SiteDetails,
  SiteOnHost,
  SiteRow,
  TakeOverAnswer,
} from '../operations/site-answers.ts';
import { listView, pairs, stateLabel, recordTable } from '../../../daemon/commands/layout.ts';
import { wasNotAsked } from '../../../crdt/older-reasons.ts';
import { shellQuote } from '../../../crdt/text.ts';
import type { Style, ViewContext } from '../../../daemon/commands/terminal.ts';

export function sitePlanLines({
  headline,
  parts: steps,
  warnings = [],
}: SiteAddAnswer): readonly string[] {
  const explained = steps.filter(({ why }) => why !== '');
  const whoWidth = Math.max(0, ...steps.map(({ who }) => who.length));
  const whatWidth = Math.min(30, Math.max(0, ...explained.map(({ what }) => what.length)));
  return [
    headline,
    ...steps.map(({ who, what, why }) =>
      `  ${who.padEnd(whoWidth)}   ${what.padEnd(whatWidth)}   ${why}`.trimEnd(),
    ),
    ...warnings.map((warning) => `warning: ${warning}`),
  ];
}

export function sitePlan(answer: SiteAddAnswer): string {
  return [
    ...sitePlanLines(answer),
    answer.changed === 0 ? 'no changes needed' : 'nothing was changed',
  ].join('\n');
}

export const siteTable = listView<SiteRow>(
  'no sites; add one with `trellis site add --domain DOMAIN --image IMAGE`',
  (row, style) => ({
    SITE: row.name,
    SERVICE: targetOf(row),
    'LOAD BALANCERS': listed(row.balancers),
    STATE: stateOf(row.state, style),
    CERTIFICATE: row.certificate === null ? '-' : briefly(row.certificate, style),
    ACCESS: formatAccess(row),
    '': row.reason ?? row.certificate?.reason ?? '',
  }),
);

export const dnsTable = listView<ManagedName>(
  'Trellis sets no DNS records; that takes a site with a domain, and `trellis env set dns.records on`',
  (row, style) => ({
    NAME: row.name,
    STATE: stateOf(row.state, style),
    RECORDS: row.records.join(', '),
    'UPDATED BY': row.host ?? '-',
    '': row.state === 'foreign' ? `${row.reason}; ${takeOverAdvice(row.name)}` : row.reason,
  }),
);

export function takenOver({ plan }: TakeOverAnswer): string {
  return plan.length === 0
    ? 'no changes needed'
    : [...plan, 'Trellis now updates these records'].join('\n');
}

export const certificateTable = listView<CertificateRow>(
  'no certificates; each site with a domain gets one automatically, or upload your own with `trellis cert put`',
  (row, style) => ({
    CERTIFICATE: row.name,
    KIND: row.kind,
    STATE: stateOf(row.state, style),
    EXPIRES: minute(row.until),
    'NEXT RENEWAL': minute(row.next),
    HOSTS: listed(row.hosts),
    '': row.reason ?? (row.kind === 'acme' ? '' : `for ${listed(row.names)}`),
  }),
);

export function certificateUploaded(
  { certificate: row, warnings = [] }: CertificatePutAnswer,
  { style }: ViewContext,
): string {
  return [
    ...warnings.map((warning) => style.warn(`warning: ${warning}`)),
    `certificate ${row.name} covers ${listed(row.names)} and is valid until ${minute(row.until)}`,
    row.sites.length === 0
      ? `it is stored only on ${listed(row.hosts)} until a site uses it: run \`trellis site add SITE --tls ${row.name}\``
      : `it is now used by ${listed(row.sites)}`,
  ].join('\n');
}

export function certificateRenewed(row: CertificateRow): string {
  return `renewed the certificate for ${row.name} on ${listed(row.hosts)}; it is valid until ${minute(row.until)}`;
}

export function siteAdded(
  { site, names, warnings = [], hash, headline }: SiteAddAnswer,
  { style }: ViewContext,
): string {
  const lines = warnings.map((warning) => style.warn(`warning: ${warning}`));
  lines.push(hash === null ? `${headline}; no changes needed` : headline);
  if (site === null) return lines.join('\n');
  const more = `see: trellis site show ${shellQuote(site.name)}`;
  const { certificate } = site;
  const ready =
    certificate?.until === null
      ? 'refused until there is a certificate; for plain HTTP, add --tls off'
      : `responding on ${listed(site.balancers)}`;
  const served = site.state === 'serving' ? ready : `${site.reason}; ${more}`;
  // A wildcard is validated with a TXT record, and does not need its A record.
  const lacksRecord = !site.name.startsWith('*') && names.some(({ isRight }) => !isRight);
  const secured =
    certificate?.state === 'waiting' && lacksRecord
      ? `waiting for the DNS record, which is checked every minute; ${more}`
      : certificate === null
        ? ''
        : `${formatCertificateStatus(certificate, Date.now())}${certificate.state === 'valid' ? '' : `; ${more}`}`;
  const rows: (readonly [string, string])[] = [
    [site.name.startsWith(':') ? 'tcp' : 'http', served],
    ['https', secured],
    ...names
      .filter(({ isRight, managed }) => !isRight || managed !== undefined)
      .map((name) => ['dns', formatDnsStatus(name)] as const),
  ];
  return [...lines, pairs(rows, style)].join('\n');
}

export function siteDetails(site: SiteDetails, { style }: ViewContext): string {
  const named = (row: CertificateRow): string =>
    site.certificates.length > 1 || row.kind === 'uploaded' ? `${row.name}: ` : '';
  const rows: (readonly [string, string])[] = [
    ['site', site.url ?? site.name],
    ['state', `${stateOf(site.state, style)}${site.reason === null ? '' : `: ${site.reason}`}`],
    ['next step', site.todo ?? ''],
    ['service', targetOf(site)],
    ...site.failing.map(
      ({ host, answer }) => ['health check', `failing on ${host}: ${answer}`] as const,
    ),
    ['status 502', site.rejected ? formatRejectedResponse(site.rejected, Date.now()) : ''],
    ['aliases', site.aliases.join(', ')],
    ['access', formatAccess(site)],
    ['domain rules', site.ignoreDomainRules === true ? 'ignored' : ''],
    ['allowed clients', site.allow?.join(', ') ?? 'any'],
    ['users', site.users?.join(', ') ?? ''],
    ['authentication', site.forwardAuth ?? ''],
    ['protocol', site.protocol === 'http' ? '' : (site.protocol ?? '')],
    ['near', site.near ?? ''],
    ['prefix', site.stripPrefix === true ? 'removed from requests' : ''],
    ['sticky', site.sticky ? 'yes' : ''],
    ['timeout', site.name.startsWith(':') ? '' : formatDuration(site.timeoutMs)],
    ...site.certificates.map(
      (row) => ['certificate', named(row) + formatCertificateStatus(row, Date.now())] as const,
    ),
    ...site.names.map((name) => ['dns', formatDnsStatus(name)] as const),
    ['source', site.source === 'command' ? '' : site.source],
  ];
  const figure = ({ count: counted }: SiteOnHost, field: 'requests' | 'errors' | 'open'): string =>
    counted === null ? '?' : counted[field].toLocaleString('en');
  const requestsTitle = site.name.startsWith(':') ? 'CONNECTIONS' : 'REQUESTS';
  const hosts = site.hosts.map((host) => ({
    'LOAD BALANCER': host.host,
    STATE: stateOf(host.state, style),
    [requestsTitle]: figure(host, 'requests'),
    '5XX': figure(host, 'errors'),
    OPEN: figure(host, 'open'),
    '': host.reason ?? '',
  }));
  const isUnasked = site.unheard.some(wasNotAsked);
  return [
    pairs(rows, style),
    recordTable(hosts, style),
    isUnasked ? 'run `trellis login` to include request counts from other hosts' : '',
  ]
    .filter((part) => part !== '')
    .join('\n');
}

export function balancerTable(rows: readonly BalancerRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no load balancers are running; add a site with `trellis site add`';
  const cells = rows.map((row) => {
    const sites = row.sites.length > 3 ? count(row.sites.length, 'site') : row.sites.join(', ');
    return {
      HOST: row.host,
      ADDRESS: row.address ?? '',
      STATE: stateOf(row.state, style),
      HAPROXY: row.version?.split('-')[0] ?? '',
      PORTS: row.ports.join(','),
      SITES: [sites, row.adopted].filter(Boolean).join(' + '),
    };
  });
  const notes = rows.flatMap(({ host, state, reason, troubles: problems }) =>
    (state === 'unheard'
      ? ['the daemon is unreachable; HAProxy keeps running if the host is still up']
      : [...(reason === null ? [] : [reason]), ...problems]
    ).map((words) => `${host}: ${words}`),
  );
  return [recordTable(cells, style).trimEnd(), ...notes.map((note) => style.warn(note))].join('\n');
}

function targetOf({ service, port }: SiteRow): string {
  return port === null ? service : `${service}:${port}`;
}

function briefly({ state, until }: CertificateRow, style: Style): string {
  return state === 'valid' ? `until ${until?.slice(0, 10)}` : stateOf(state, style);
}

function stateOf(word: string, style: Style): string {
  if (['serving', 'running', 'valid', 'ok'].includes(word)) return style.good(word);
  return ['down', 'failed', 'failing', 'expired', 'missing'].includes(word)
    ? style.bad(word)
    : style.warn(stateLabel(word));
}

function minute(iso: string | null): string {
  return iso === null ? '-' : `${iso.slice(0, 16).replace('T', ' ')}Z`;
}
