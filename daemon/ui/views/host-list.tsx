/** The host list, with offline hosts first and the rest sorted by name. */
import type { LiveHost } from '../../live/topics.ts';
import { store } from '../data/store.ts';
import { Filter } from '../parts/filter.tsx';
import { HostState } from '../parts/host-state.tsx';
import { machineOf } from '../parts/machine.ts';
import { matches } from '../parts/matches.ts';
import { Sign } from '../parts/sign.tsx';
import { toneOfHost } from '../parts/tone.ts';
import { at, route } from '../route.ts';

export function HostList() {
  const all = store.hosts.all();
  const wanted = route.value.query.get('find') ?? '';
  const shown = all.filter((host) => matches(wanted, wordsOf(host))).toSorted(byTrouble);
  return (
    <>
      <div class="over-list">
        <h1>Hosts</h1>
        <Filter label="Filter hosts" hint="name, status, role, address" />
        <a class="button main" href={at(['hosts', 'invite'])}>
          Invite host
        </a>
      </div>
      <ul class="rows card">
        {shown.map(({ id }) => (
          <HostRow key={id} id={id} />
        ))}
      </ul>
      {shown.length === 0 && <p class="muted">No host matches “{wanted}”.</p>}
      {all.length === 1 && <Alone />}
    </>
  );
}

function wordsOf({ name, state, roles, addresses, version, system }: LiveHost): readonly string[] {
  return [name, state, ...roles, ...addresses, version ?? '', system ?? ''];
}

function byTrouble(a: LiveHost, b: LiveHost): number {
  const isAway = ({ state }: LiveHost): number => Number(toneOfHost(state) === 'warn');
  return isAway(b) - isAway(a) || a.name.localeCompare(b.name, 'en', { numeric: true });
}

function HostRow({ id }: { readonly id: string }) {
  const host = store.hosts.row(id);
  if (host === undefined) return null;
  const { name, state, roles, instances, addresses, isSelf } = host;
  return (
    <li>
      <a class="row" href={at(['hosts', name])}>
        <Sign tone={toneOfHost(state)} />
        <span class="main-part">
          <b>{name}</b> <HostState host={host} />
          {isSelf && <span class="muted"> · this page comes from it</span>}
        </span>
        <span class="muted">{roles.length === 0 ? 'no role' : roles.join(', ')}</span>
        <span class="muted">{instances === 1 ? '1 instance' : `${instances} instances`}</span>
        <span class="muted">{machineOf(host).join(', ')}</span>
        <span class="muted mono">{addresses[0]}</span>
      </a>
    </li>
  );
}

function Alone() {
  return (
    <section class="card empty">
      <h2>This cluster has only one host</h2>
      <p>
        With a second host, stateless services can fail over. With three hosts, exclusive services
        such as databases can fail over too.
      </p>
      <p>
        <a class="button" href={at(['hosts', 'invite'])}>
          Invite host
        </a>{' '}
        or run <code>trellis invite</code>
      </p>
    </section>
  );
}
