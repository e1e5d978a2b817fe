/** The site list, with each site's status, service, load balancers and certificate. */
import { formatAccess, formatCertificateStatus } from '../operations/format.ts';
import type { SiteRow } from '../operations/site-answers.ts';
import { AddSite } from './add-site.tsx';
import { SitePage, toneOf } from './site-page.tsx';
import { at, route } from '../../../daemon/ui/route.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import { nowMs } from '../../../daemon/ui/data/clock.ts';
import { useSites } from '../../../daemon/ui/projects/summary.tsx';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { Empty, PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Filter, filtered } from '../../../daemon/ui/parts/filters.tsx';
import { NameLink } from '../../../daemon/ui/parts/links.tsx';
import { statusLabel } from '../../../daemon/ui/parts/tone.ts';

const shownMax = 200;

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
      <Table label="Sites" isCard rows={found.slice(0, shownMax)} by="name">
        {(row) => siteCells(row, sites.problem === null)}
      </Table>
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
  return {
    Site: <NameLink href={at(['sites'], { site: name })}>{name}</NameLink>,
    Status: badge(state),
    Details: reason !== null && <Reason text={reason} todo={todo} />,
    Service: row.port === null ? service : <a href={at(['services', service])}>{service}</a>,
    Access: capitalize(formatAccess(row)),
    'Load balancers': balancers.join(', ') || 'None',
    Certificate:
      certificate === null
        ? 'None'
        : withNote(badge(certificate.state), formatCertificateStatus(certificate, nowMs.value)),
  };
}
