import type { LiveHost } from '../../answers/live.ts';
import { store } from '../data/store.ts';
import { Filter, filtered } from '../parts/filters.tsx';
import { statusLabel } from '../parts/tone.ts';
import { route, at } from '../route.ts';
import { byHealth, HostTable } from './host-table.tsx';
import { lazy } from '../parts/lazy.tsx';
import { ButtonLink } from '../parts/links.tsx';
import { PageHead } from '../parts/page.tsx';

const HostPage = lazy(() => import('./host-page.tsx'));
const InviteHost = lazy(() => import('./invite-host.tsx'));

export function Hosts() {
  const [, name] = route.value.path;
  if (name === undefined) return <HostList />;
  return name === 'invite' ? <InviteHost /> : <HostPage key={name} name={name} />;
}

/** The host list, with offline hosts first and the rest sorted by name. */
function HostList() {
  const all = store.hosts.all();
  const wanted = route.value.query.get('find') ?? '';
  const shown = filtered(all, searchTerms).toSorted(byHealth);
  return (
    <>
      <PageHead title="Hosts">
        <Filter label="Filter hosts" hint="name, status, role, address" />
        <ButtonLink href={at(['machines'])}>Add machines</ButtonLink>
        <a class="button main" href={at(['hosts', 'invite'])}>
          Invite host
        </a>
      </PageHead>
      {shown.length > 0 && (
        <section class="card">
          <HostTable hosts={shown} />
        </section>
      )}
      {shown.length === 0 && <p class="muted">No hosts match “{wanted}”.</p>}
      {all.length === 1 && <SingleHostHint />}
    </>
  );
}

function searchTerms(host: LiveHost): readonly string[] {
  const { name, state, roles, addresses, version, system } = host;
  return [name, state, statusLabel(state), ...roles, ...addresses, version ?? '', system ?? ''];
}

function SingleHostHint() {
  return (
    <section class="card empty">
      <h2>This cluster has only one host</h2>
      <p>
        With a second host, stateless services can fail over. With three hosts, exclusive services
        such as databases can fail over too.
      </p>
      <p>
        <ButtonLink href={at(['hosts', 'invite'])}>Invite host</ButtonLink> or run{' '}
        <code>trellis invite</code>
      </p>
    </section>
  );
}
