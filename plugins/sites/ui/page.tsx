/** The site list, with each site's status, service, load balancers and certificate. */
import { formatCertificateStatus } from '../operations/format-certificate.ts';
import type { SiteRow } from '../operations/site-answers.ts';
import { at, nowMs, route, useSites } from '../../../daemon/sdk/ui-data.ts';
import {
  Badge,
  ListTable,
  Empty,
  Filter,
  filtered,
  NameLink,
  PageHead,
  Reason,
  statusLabel,
} from '../../../daemon/sdk/ui-parts.ts';
import { AddSite } from './add-site.tsx';
import { SitePage, toneOf } from './site-page.tsx';

const shownMax = 200;
export const columns = ['Site', 'Status', 'Details', 'Service', 'Load balancers', 'Certificate'];

export default function Sites() {
  const { path, query } = route.value;
  const site = query.get('site');
  if (path[1] === 'new') return <AddSite />;
  return site === null ? <List /> : <SitePage key={site} name={site} />;
}

function List() {
  const sites = useSites();
  const rows = sites.data;
  const found = filtered(rows, (row) => [row.name, row.service, ...row.balancers]);
  return (
    <>
      <PageHead title="Sites" of={sites}>
        {rows !== null && rows.length > 0 && (
          <Filter label="Filter sites" hint="name, service, host" />
        )}
        <a class="button main" href={at(['sites', 'new'])}>
          Add site
        </a>
      </PageHead>
      {rows?.length === 0 && (
        <Empty title="No sites yet">
          Enter a domain and a service or image. Trellis sets up load balancing and a TLS
          certificate automatically.
        </Empty>
      )}
      {found.length > 0 && (
        <ListTable label="Sites" columns={columns} isCard rows={found.slice(0, shownMax)} by="name">
          {(row) => siteCells(row, sites.problem === null)}
        </ListTable>
      )}
      {found.length > shownMax && (
        <p class="muted">{found.length - shownMax} more not shown. Use the filter to find them.</p>
      )}
      {rows !== null && rows.length > 0 && found.length === 0 && (
        <p class="muted">No sites match the filter.</p>
      )}
    </>
  );
}

export function siteCells(row: SiteRow, isKnown: boolean) {
  const { name, service, state, reason, todo, balancers, certificate } = row;
  const badge = (of: string) => (
    <Badge tone={isKnown ? toneOf(of) : 'unknown'} label={statusLabel(of)} />
  );
  return [
    <NameLink href={at(['sites'], { site: name })}>{name}</NameLink>,
    badge(state),
    reason !== null && <Reason text={reason} todo={todo} />,
    row.port === null ? service : <a href={at(['services', service])}>{service}</a>,
    balancers.join(', ') || 'None',
    certificate === null ? (
      'None'
    ) : (
      <>
        {badge(certificate.state)}
        <small>{formatCertificateStatus(certificate, nowMs.value)}</small>
      </>
    ),
  ];
}
