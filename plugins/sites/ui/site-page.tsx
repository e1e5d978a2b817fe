/** The page of one site, with its load balancers, request counts, certificates and DNS records. */
import {
  formatAccess,
  formatCertificateStatus,
  formatDnsStatus,
  formatRejectedResponse,
} from '../operations/format.ts';
import type { CertificateRow, NameInDns, SiteDetails } from '../operations/site-answers.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import { at, go } from '../../../daemon/ui/route.ts';
import { nowMs } from '../../../daemon/ui/data/clock.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, AdminAction } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Badge, MessageText, Reason, StatusIcon } from '../../../daemon/ui/parts/status.tsx';
import { Card, ListTable, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';
import { NameLink } from '../../../daemon/ui/parts/links.tsx';
import { statusLabel, type Tone } from '../../../daemon/ui/parts/tone.ts';

/** The polling interval. The live stream does not include sites. */
const pollIntervalMs = 3_000;

const tones: Readonly<Record<string, Tone>> = {
  serving: 'ok',
  valid: 'ok',
  ok: 'ok',
  foreign: 'warn',
  coming: 'busy',
  waiting: 'busy',
  partly: 'warn',
  failing: 'warn',
  down: 'bad',
  expired: 'bad',
  missing: 'bad',
};

const httpColumns = ['Host', 'Status', 'Details', 'Requests', '5xx responses', 'Active'];
const tcpColumns = ['Host', 'Status', 'Details', 'Connections', 'Active'];

interface PartProps {
  readonly site: SiteDetails;
  readonly tone: (state: string) => Tone;
}

export function SitePage({ name }: { readonly name: string }) {
  const { data: site, problem } = usePolled('site/show', { site: name }, pollIntervalMs);
  const tone = (state: string): Tone => (problem === null ? toneOf(state) : 'unknown');
  return (
    <>
      <PageHead title={name} of={{ data: site, problem }}>
        {site !== null && <ActionButton of={remove(site.name)}>Remove</ActionButton>}
      </PageHead>
      {site !== null && (
        <>
          <About site={site} tone={tone} />
          <Balancers site={site} tone={tone} />
          <Names site={site} tone={tone} />
        </>
      )}
    </>
  );
}

function About({ site, tone }: PartProps) {
  const { state, reason, todo, service, port, url, allow, aliases, failing } = site;
  const { protocol = 'http', users, stripPrefix } = site;
  return (
    <section class="card about" aria-label="Site details">
      <p>
        <Badge tone={tone(state)} label={statusLabel(state)} />{' '}
        {reason !== null && <MessageText text={`${reason}${todo === null ? '' : `; ${todo}`}`} />}
      </p>
      <p>
        {url !== null && (
          <>
            <a href={url} target="_blank" rel="noreferrer">
              {url}
            </a>{' '}
          </>
        )}
        {url === null ? 'Routes' : 'routes'} to{' '}
        {port === null ? service : <a href={at(['services', service])}>{service}</a>}
        {port !== null && ` on port ${port}`}
      </p>
      {site.access !== undefined && <p>Access: {formatAccess(site)}</p>}
      {site.ignoreDomainRules === true && <p>The access rules of the domain do not apply.</p>}
      <p>Allowed clients: {allow?.join(', ') ?? 'all'}</p>
      {aliases.length > 0 && <p>Redirects from: {aliases.join(', ')}</p>}
      {protocol !== 'http' && <p>Backend protocol: {protocol}</p>}
      {users !== undefined && <p>Password required; users: {users.join(', ')}</p>}
      {site.forwardAuth !== undefined && <p>Login required; checked by {site.forwardAuth}</p>}
      {site.near !== undefined && <p>Load balancers prefer hosts with the same {site.near}.</p>}
      {stripPrefix === true && <p>The path prefix is removed from requests.</p>}
      {failing.map(({ host, answer }) => (
        <p key={host}>
          <StatusIcon tone="warn" /> Health check failing on {host}: {answer}
        </p>
      ))}
      {site.rejected && (
        <p>
          <StatusIcon tone="warn" /> Status 502:{' '}
          {formatRejectedResponse(site.rejected, nowMs.value)}
        </p>
      )}
    </section>
  );
}

function Balancers({ site: { name, hosts }, tone }: PartProps) {
  const isTcp = name.startsWith(':');
  return (
    <Card id="balancers" title="Load balancers" class="about">
      <ListTable
        label="Load balancers"
        columns={isTcp ? tcpColumns : httpColumns}
        rows={hosts}
        by="host"
      >
        {({ host, state, reason, count }) => [
          <NameLink href={at(['hosts', host])}>{host}</NameLink>,
          <Badge tone={tone(state)} label={statusLabel(state)} />,
          reason !== null && <Reason text={reason} />,
          count?.requests.toLocaleString(),
          ...(isTcp ? [] : [count?.errors.toLocaleString()]),
          count?.open,
        ]}
      </ListTable>
      <p class="muted">The counters are reset when a load balancer restarts.</p>
    </Card>
  );
}

function Names({ site: { certificates, names }, tone }: PartProps) {
  if (certificates.length + names.length === 0) return null;
  return (
    <Card id="names" title="DNS and certificates" class="about">
      <Table label="DNS" rows={names} by="name">
        {(one) => ({
          Domain: <b>{one.name}</b>,
          Status: <DnsBadge of={one} tone={tone} />,
          Details: <MessageText text={formatDnsStatus(one)} />,
          ...(one.managed && {
            Actions: one.managed.state === 'foreign' && <AdminAction {...takeOver(one.name)} />,
          }),
        })}
      </Table>
      <Table label="Certificates" rows={certificates} by="name">
        {(row) => ({
          Certificate: <b>{row.name}</b>,
          Status: <Badge tone={tone(row.state)} label={statusLabel(row.state)} />,
          Details: <MessageText text={capitalize(formatCertificateStatus(row, nowMs.value))} />,
          Actions: row.kind === 'acme' && row.state !== 'valid' && (
            <ActionButton of={renew(row)}>Request now</ActionButton>
          ),
        })}
      </Table>
    </Card>
  );
}

function DnsBadge({ of, tone }: Pick<PartProps, 'tone'> & { readonly of: NameInDns }) {
  const state = of.managed?.state ?? (of.isRight ? 'ok' : null);
  if (state === null) return <Badge tone="warn" label="Check DNS" />;
  return <Badge tone={tone(state)} label={state === 'ok' ? 'OK' : statusLabel(state)} />;
}

function takeOver(domain: string): Action {
  return {
    title: `Take over the DNS records of ${domain}`,
    call: 'site/take-over',
    params: { domain },
    about: [
      'Trellis will then update these records. The previous records cannot be restored with undo.',
    ],
    isToldInLines: true,
    word: 'Take over',
    done: `Trellis now updates the DNS records of ${domain}`,
  };
}

function remove(site: string): Action {
  return {
    title: `Remove site ${site}`,
    call: 'site/rm',
    params: { site },
    word: 'Remove site',
    done: `Removed ${site}`,
    onDone: () => go(at(['sites'])),
  };
}

function renew({ name }: CertificateRow): Action {
  return {
    title: `Request a certificate for ${name}`,
    call: 'cert/renew',
    params: { name },
    about: [
      'Certificate authorities limit failed validations and issue only a few certificates per domain each week.',
    ],
    hasNoPlan: true,
    word: 'Request certificate',
    done: `Issued a new certificate for ${name}`,
  };
}

export function toneOf(state: string): Tone {
  return tones[state] ?? 'unknown';
}
